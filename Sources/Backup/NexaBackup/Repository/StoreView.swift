import Glibc
import NexaObjectStore
import NexaReplication
import NexaStorage
import NexaSystem

/// Objects as a read-only file system, so that the engine's code can read a backup in place.
final class StoreView: FileSystem {
    /// Where the files of a backup appear.
    static let layout = StoreLayout(directory: "backup")

    private let store: any ObjectStore
    /// The key behind each path.
    private let keys: [String: String]

    init(_ store: any ObjectStore, keys: [String: String]) {
        self.store = store
        self.keys = keys
    }

    convenience init(_ manifest: BackupManifest, in repository: BackupRepository) {
        var keys: [String: String] = [:]
        for file in manifest.checkpoint.files { keys[Self.layout.path(ofFile: file.name)] = BackupObject(file).key }
        self.init(repository.store, keys: keys)
    }

    func open(_ path: String, _ mode: OpenMode) throws(StorageError) -> any File {
        guard mode == .read else { throw Self.refuse(path) }
        guard let key = keys[path] else { throw .io(operation: "open", path: path, errno: ENOENT) }
        return ObjectFile(path: path, object: try store.open(key))
    }

    func byteCount(of path: String) throws(StorageError) -> UInt64 {
        guard let key = keys[path], let byteCount = try store.byteCount(of: key) else {
            throw .io(operation: "stat", path: path, errno: ENOENT)
        }
        return byteCount
    }

    func list(_ directory: String) throws(StorageError) -> [String] {
        keys.keys.filter { Path.directory(of: $0) == directory }.map { Path.name(of: $0) }.sorted()
    }

    func exists(_ path: String) -> Bool { keys[path] != nil }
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

    init(path: String, object: any ReadableFile) {
        self.path = path
        self.object = object
    }

    func read(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(StorageError) -> Int {
        try object.read(into: buffer, at: offset)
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
        guard let found = try ManifestReader.read(directory: directory, fileSystem: fileSystem)?.state else {
            return "there is no manifest of a store"
        }
        let tables = Set(
            found.files.values.map {
                CheckpointManifest.File(name: StoreLayout.tableName($0.number), byteCount: $0.byteCount, digest: $0.digest)
            })
        guard found.storeUUID == checkpoint.storeUUID, found.flushedLSN == checkpoint.point.lsn,
            (found.epochs.last?.epoch ?? 1) == checkpoint.point.epoch,
            let history = EpochHistory(found.epochs), history == EpochHistory(checkpoint.epochs)
        else { return "the store's manifest and the backup's have different LSNs" }
        guard tables == Set(checkpoint.files.filter { StoreLayout.tableNumber($0.name) != nil }) else {
            return "the store's manifest names other files than the backup's"
        }
        return nil
    }
}
