import NexaObjectStore
import NexaStorage
import NexaSystem
import NexaWAL
import Synchronization

/// Copies the files of a backup into a data directory and reads each back. Several are in flight,
/// so that downloads, syncs and checks overlap.
final class FileCopy: Sendable {
    private static let threadCount: Int = 4
    private static let pieceByteCount: Int = 1 << 20

    private let store: any ObjectStore
    private let layout: StoreLayout
    private let fileSystem: any FileSystem
    private let copiedByteCount: Atomic<UInt64> = Atomic(0)
    private let isStopped: Atomic<Bool> = Atomic(false)

    init(from store: any ObjectStore, to layout: StoreLayout, _ fileSystem: any FileSystem) {
        self.store = store
        self.layout = layout
        self.fileSystem = fileSystem
    }

    /// - Parameter poll: called with the bytes copied so far; may throw to end the copy.
    func run(_ all: [CheckpointManifest.File], poll: (UInt64) throws(BackupError) -> Void) throws(BackupError) {
        // The file that names the current manifest is copied last.
        let markers: [CheckpointManifest.File] = all.filter { ManifestFileName.marker($0.name) != nil }
        let files: [CheckpointManifest.File] = all.filter { !markers.contains($0) }
        let copies: Prefetcher<Void> = Prefetcher(count: files.count, threadCount: Self.threadCount, window: files.count) {
            [self] index throws(BackupError) in try copy(files[index])
        }
        defer {
            isStopped.store(true, ordering: .relaxed)
            copies.stop()
        }
        for _ in files { try copies.next { () throws(BackupError) in try poll(copiedByteCount.load(ordering: .relaxed)) } }
        for marker in markers { try copy(marker) }
        try poll(copiedByteCount.load(ordering: .relaxed))
    }

    private func copy(_ file: CheckpointManifest.File) throws(BackupError) {
        let object = BackupObject(file)
        let (from, to): (String, String) = (store.location(of: object.key), layout.path(ofFile: file.name))
        let mismatch: String?
        do throws(StorageError) {
            try copy(object.key, to: to)
            mismatch = try object.mismatch(at: to, fileSystem, isCopy: true)
        } catch .corruption(let corruption) {
            mismatch = corruption.reason
        } catch {
            throw .storage(error)
        }
        if let mismatch { throw .damaged("\(from) is damaged: \(mismatch)") }
    }

    private func copy(_ key: String, to path: String) throws(StorageError) {
        let source: any ReadableFile = try store.open(key)
        defer { source.closeOrLog() }
        let target: any File = try fileSystem.open(path, .createNew)
        defer { target.closeOrLog() }
        let buffer: UnsafeMutableRawBufferPointer = .allocate(byteCount: Self.pieceByteCount, alignment: 16)
        defer { buffer.deallocate() }
        var offset: UInt64 = 0
        while case let count = try source.read(into: buffer, at: offset), count > 0 {
            if isStopped.load(ordering: .relaxed) { throw .closed }
            try target.write(UnsafeRawBufferPointer(rebasing: buffer[..<count]), at: offset)
            offset += UInt64(count)
            copiedByteCount.add(UInt64(count), ordering: .relaxed)
        }
        try target.sync()
        try target.close()
    }
}
