import Glibc
import NexaObjectStore
import NexaReplication
import NexaStorage
import NexaSystem
import NexaWAL
import Synchronization

/// The files of a checkpoint as a read-only file system, so that the engine's code can read a
/// backup, or a node's checkpoint, in place.
final class StoreView: FileSystem {
    typealias Opener = @Sendable (CheckpointManifest.File) throws(StorageError) -> any ReadableFile

    /// Where the files appear.
    static let layout = StoreLayout(directory: "backup")

    /// By path.
    private let files: [String: CheckpointManifest.File]
    private let locate: @Sendable (CheckpointManifest.File) -> String
    private let opener: Opener
    fileprivate let readCount = Atomic<UInt64>(0)

    /// - Parameter locate: says where a file really is, for messages.
    init(
        _ files: [CheckpointManifest.File], locate: @escaping @Sendable (CheckpointManifest.File) -> String,
        open: @escaping Opener
    ) {
        self.files = Dictionary(files.map { (Self.layout.path(ofFile: $0.name), $0) }) { first, _ in first }
        self.locate = locate
        opener = open
    }

    convenience init(_ files: [CheckpointManifest.File], in store: any ObjectStore) {
        self.init(
            files, locate: { store.location(of: BackupObject($0).key) },
            open: { file throws(StorageError) in try store.open(BackupObject(file).key) })
    }

    convenience init(_ manifest: BackupManifest, in repository: BackupRepository) {
        self.init(manifest.checkpoint.files, in: repository.store)
    }

    var readByteCount: UInt64 { readCount.load(ordering: .relaxed) }

    /// Runs code that reads the files, and names the real place of one that is damaged.
    func reading<R>(_ body: () throws(StorageError) -> R) throws(BackupError) -> R {
        do throws(StorageError) {
            return try body()
        } catch .corruption(let corruption) {
            throw BackupError(reading: .corruption(corruption), files[corruption.file].map(locate) ?? corruption.file)
        } catch .io(_, let path, ENOENT) where files.values.contains(where: { locate($0) == path }) {
            throw .damaged("\(path) is missing")
        } catch {
            throw .storage(error)
        }
    }

    /// The store's manifest, which must agree with `checkpoint`.
    func state(of checkpoint: CheckpointManifest) throws(StorageError) -> ManifestState {
        let state: ManifestState? = try ManifestReader.read(directory: Self.layout.directory, fileSystem: self)?.state
        if let state, checkpoint.contradiction(of: state) == nil { return state }
        let path: String = files.keys.first { ManifestFileName.manifestID(Path.name(of: $0)) != nil } ?? Self.layout.directory
        throw .corruption(Corruption(file: path, offset: 0, reason: checkpoint.contradiction(of: state) ?? "", remedy: ""))
    }

    func open(_ path: String, _ mode: OpenMode) throws(StorageError) -> any File {
        guard mode == .read else { throw Self.refuse(path) }
        guard let file = files[path] else { throw .io(operation: "open", path: path, errno: ENOENT) }
        return ObjectFile(path: path, object: try opener(file), view: self)
    }

    func byteCount(of path: String) throws(StorageError) -> UInt64 {
        let file: any File = try open(path, .read)
        defer { file.closeOrLog() }
        return try file.byteCount()
    }

    func list(_ directory: String) throws(StorageError) -> [String] {
        files.keys.filter { Path.directory(of: $0) == directory }.map { Path.name(of: $0) }.sorted()
    }

    func exists(_ path: String) -> Bool { files[path] != nil }
    func identity(of path: String) throws(StorageError) -> FileIdentity { throw Self.refuse(path) }
    func rename(_ from: String, to: String) throws(StorageError) { throw Self.refuse(from) }
    func remove(_ path: String) throws(StorageError) { throw Self.refuse(path) }
    func removeDirectory(_ path: String) throws(StorageError) { throw Self.refuse(path) }
    func link(_ existing: String, to: String) throws(StorageError) { throw Self.refuse(to) }
    func createDirectory(_ path: String) throws(StorageError) { throw Self.refuse(path) }
    func syncDirectory(_ path: String) throws(StorageError) { throw Self.refuse(path) }
    func lockFile(_ path: String) throws(StorageError) -> any FileLock { throw Self.refuse(path) }
    func freeByteCount(_ directory: String) -> UInt64 { 0 }

    fileprivate static func refuse(_ path: String) -> StorageError { .writesRefused(reason: "\(path) belongs to a backup") }
}

private final class ObjectFile: File {
    let path: String
    private let object: any ReadableFile
    private let view: StoreView

    init(path: String, object: any ReadableFile, view: StoreView) { (self.path, self.object, self.view) = (path, object, view) }

    func read(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(StorageError) -> Int {
        let count: Int = try object.read(into: buffer, at: offset)
        view.readCount.add(UInt64(count), ordering: .relaxed)
        return count
    }

    func byteCount() throws(StorageError) -> UInt64 { try object.byteCount() }
    func close() throws(StorageError) { try object.close() }
    func write(_ bytes: UnsafeRawBufferPointer, at offset: UInt64) throws(StorageError) { throw StoreView.refuse(path) }
    func sync() throws(StorageError) { throw StoreView.refuse(path) }
    func preallocate(_ byteCount: UInt64) throws(StorageError) { throw StoreView.refuse(path) }
}

extension BackupManifest {
    /// How the manifest of the store in `directory` differs from this one; nil if both name the same tables at the same
    /// position of the same history.
    func contradiction(in directory: String, _ fileSystem: any FileSystem) throws(StorageError) -> String? {
        checkpoint.contradiction(of: try ManifestReader.read(directory: directory, fileSystem: fileSystem)?.state)
    }
}

extension CheckpointManifest {
    fileprivate func contradiction(of found: ManifestState?) -> String? {
        guard let found else { return "there is no manifest of a store" }
        let tables = Set(
            found.files.values.map {
                File(name: StoreLayout.tableName($0.number), byteCount: $0.byteCount, digest: $0.digest)
            })
        guard found.storeUUID == storeUUID, found.flushedLSN == point.lsn,
            (found.epochs.last?.epoch ?? 1) == point.epoch,
            let history = EpochHistory(found.epochs), history == EpochHistory(epochs)
        else { return "the store's manifest and the backup's have different LSNs" }
        guard tables == Set(files.filter { StoreLayout.tableNumber($0.name) != nil }) else {
            return "the store's manifest names other files than the backup's"
        }
        return nil
    }
}
