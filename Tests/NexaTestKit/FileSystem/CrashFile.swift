import Glibc
import NexaSystem

/// An open file of a `CrashFileSystem`. `@unchecked Sendable`: the file system's lock guards the node and the flag.
final class CrashFile: File, @unchecked Sendable {
    let path: String
    private let node: CrashNode
    private let lock: NexaLock
    private let isWritable: Bool
    private let isCached: Bool
    private var isClosed = false

    init(path: String, node: CrashNode, lock: NexaLock, isWritable: Bool, isCached: Bool) {
        self.isCached = isCached
        self.path = path
        self.node = node
        self.lock = lock
        self.isWritable = isWritable
    }

    func read(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(StorageError) -> Int {
        try locked { () throws(StorageError) in node.read(into: buffer, at: Int(offset)) }
    }

    func readCached(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) -> Bool {
        isCached && (try? read(into: buffer, at: offset)) == buffer.count
    }

    func write(_ bytes: UnsafeRawBufferPointer, at offset: UInt64) throws(StorageError) {
        try locked { () throws(StorageError) in
            guard isWritable else { throw .io(operation: "pwrite", path: path, errno: EBADF) }
            node.write(bytes, at: Int(offset))
        }
    }

    func writeBack(_ range: Range<UInt64>) throws(StorageError) {
        try locked { () throws(StorageError) in try takeWriteBackError("sync_file_range") }
    }

    func sync() throws(StorageError) {
        try locked { () throws(StorageError) in
            try takeWriteBackError("fdatasync")
            node.sync()
        }
    }

    func failWriteBack(errno number: Int32) { lock.withLock { node.failWriteBack(errno: number) } }

    private func takeWriteBackError(_ operation: String) throws(StorageError) {
        if let number = node.writeBackError.take() { throw .io(operation: operation, path: path, errno: number) }
    }

    /// Simulates a failed sync on Linux (see `CrashNode.failSync`); the caller throws the error.
    func failSync(seed: UInt64) {
        lock.withLock {
            var generator = SeededGenerator(seed: seed)
            node.failSync(&generator)
        }
    }

    func preallocate(_ byteCount: UInt64) throws(StorageError) {
        try locked { () throws(StorageError) in
            guard isWritable else { throw .io(operation: "fallocate", path: path, errno: EBADF) }
            node.extend(to: Int(byteCount))
        }
    }

    func truncate(to byteCount: UInt64) throws(StorageError) {
        try locked { () throws(StorageError) in
            guard isWritable else { throw .io(operation: "ftruncate", path: path, errno: EBADF) }
            node.truncate(to: Int(byteCount))
        }
    }

    func byteCount() throws(StorageError) -> UInt64 {
        try locked { () throws(StorageError) in UInt64(node.byteCount) }
    }

    func close() {
        lock.withLock { isClosed = true }
    }

    private func locked<R>(_ body: () throws(StorageError) -> R) throws(StorageError) -> R {
        try lock.withLock { () throws(StorageError) in
            guard !isClosed else { throw .closed }
            return try body()
        }
    }
}
