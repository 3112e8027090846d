import NexaBackup
import NexaObjectStore
import NexaSystem

/// The repository as a long-running node uses it. Confined to one thread.
struct NodeRepository {
    /// A directory may be on the data's disk, which it must not fill.
    private static let reservedByteCount: UInt64 = 512 << 20

    private let store: any ObjectStore
    private var hasExisted: Bool = false

    init(_ store: any ObjectStore) { self.store = store }

    /// Creates the repository only the first time: one that disappears is probably an unmounted disk.
    mutating func open() throws(BackupError) -> BackupRepository {
        let repository: BackupRepository =
            hasExisted ? try BackupRepository.open(store) : try BackupRepository.openOrCreate(store)
        hasExisted = true
        return repository
    }

    func requireSpace() throws(BackupError) {
        guard !ObjectStores.isRemote(store.location) else { return }
        let free: UInt64 = try BackupError.storing { () throws(StorageError) in
            try PosixFileSystem().freeByteCount(store.location)
        }
        guard (1..<Self.reservedByteCount).contains(free) else { return }
        throw .refused("less than \(Self.reservedByteCount >> 20) MiB are free in \(store.location)")
    }
}
