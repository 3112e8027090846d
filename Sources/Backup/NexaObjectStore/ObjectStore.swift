import NexaSystem

/// An entry of a listing.
package struct StoredObject: Equatable, Sendable {
    package var key: String
    package var byteCount: UInt64

    package init(key: String, byteCount: UInt64) {
        self.key = key
        self.byteCount = byteCount
    }
}

/// Whole objects under keys such as `log/x.wal`: what a backup repository needs from its storage.
///
/// A write is atomic: readers see the previous object or the complete new one. A failure is always
/// an error, never an absent object or a shorter listing. All calls block and are thread-safe.
package protocol ObjectStore: AnyObject, Sendable {
    /// The directory or URL, for messages. Contains no secret.
    var location: String { get }
    /// The objects whose keys start with `folder` and a slash, at any depth, sorted by key. The
    /// empty folder is the whole store. With `after`, only keys that sort after it.
    func list(_ folder: String, after: String?) throws(StorageError) -> [StoredObject]
    /// Nil if there is no such object.
    func byteCount(of key: String) throws(StorageError) -> UInt64?
    /// A missing object is `.io` with ENOENT, here or at the first read. Sequential reads are fast.
    func open(_ key: String) throws(StorageError) -> any ReadableFile
    /// Creates or replaces an object durably.
    func put(_ key: String, _ bytes: UnsafeRawBufferPointer) throws(StorageError)
    /// Creates or replaces an object with the content of a synced file in `staging`, and removes
    /// that file. Durable after `sync`.
    func put(_ key: String, moving path: String) throws(StorageError)
    /// Ignores keys that do not exist. Durable after `sync`.
    func remove(_ keys: [String]) throws(StorageError)
    /// Makes earlier moves and removals of these keys durable.
    func sync(_ keys: [String]) throws(StorageError)
    /// The writer's lock; throws `.locked` if it is held. It is released when its process dies. While
    /// a lock that this store handed out is lost but not released, `put(_:moving:)` and `remove` throw.
    func lock() throws(StorageError) -> any FileLock
    /// Creates and returns a private local directory for unfinished objects. Only the holder of the
    /// lock may use it.
    func staging() throws(StorageError) -> Staging
    /// Makes calls in flight, and all later ones, throw `.closed` soon.
    func cancel()
}

/// A local directory in which objects are assembled.
package struct Staging: Sendable {
    package var directory: String
    package var fileSystem: any FileSystem

    package init(directory: String, fileSystem: any FileSystem) {
        self.directory = directory
        self.fileSystem = fileSystem
    }
}

extension ObjectStore {
    /// The path or URL of an object, for messages.
    package func location(of key: String) -> String { Path.join(location, key) }

    package func list(_ folder: String) throws(StorageError) -> [StoredObject] { try list(folder, after: nil) }

    package func put(_ key: String, _ bytes: [UInt8]) throws(StorageError) {
        try bytes.withUnsafeBytes { buffer in Result { () throws(StorageError) in try put(key, buffer) } }.get()
    }

    /// The whole of an object that is known to be small.
    package func readAll(_ key: String, byteCountMax: Int) throws(StorageError) -> [UInt8] {
        let file: any ReadableFile = try open(key)
        defer { file.closeOrLog() }
        let byteCount: UInt64 = try file.byteCount()
        guard byteCount <= UInt64(byteCountMax) else {
            throw .tooLarge(what: location(of: key), byteCount: Int(clamping: byteCount), limit: byteCountMax)
        }
        return try file.readBytes(Int(byteCount), at: 0)
    }
}

extension ReadableFile {
    /// Returns `count` bytes from `offset`, or fewer at the end of the file.
    package func readBytes(_ count: Int, at offset: UInt64) throws(StorageError) -> [UInt8] {
        var bytes: [UInt8] = [UInt8](repeating: 0, count: count)
        let result: Result<Int, StorageError> = bytes.withUnsafeMutableBytes { buffer in
            Result { () throws(StorageError) in try read(into: buffer, at: offset) }
        }
        bytes.removeLast(count - (try result.get()))
        return bytes
    }
}
