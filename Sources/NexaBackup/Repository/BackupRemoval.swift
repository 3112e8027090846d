// Removes backups, then the objects that no backup needs and the WAL that no backup can use. The
// manifests go first, durably: an interrupted run leaves only garbage, which the next run removes.

import NexaObjectStore
import NexaReplication
import NexaSystem

package enum BackupRemoval {
    package struct Outcome: Sendable {
        package var removed: [BackupName]
        /// Files of backups and WAL segments.
        package var objectCount: Int
        package var byteCount: UInt64
    }

    package static func delete(_ names: [BackupName], of repository: BackupRepository) throws(BackupError) -> Outcome {
        let lock: any FileLock = try repository.lock()
        defer { lock.release() }
        let known: Set<BackupName> = Set(try repository.names())
        for name in names where !known.contains(name) {
            throw .missing("there is no backup \(name) in \(repository.location)")
        }
        return try remove(Set(names).sorted(), of: repository)
    }

    /// Removes all but the newest `count` backups. Refuses to if a manifest cannot be read, because
    /// the age of that backup is unknown, and if the newest backup lacks files, because the older
    /// ones may be the only complete ones.
    package static func keep(_ count: Int, of repository: BackupRepository) throws(BackupError) -> Outcome {
        let lock: any FileLock = try repository.lock()
        defer { lock.release() }
        let (manifests, damage): ([BackupManifest], [String]) = try repository.manifests()
        if let first = damage.first { throw .damaged("\(first). Delete that backup by its name first") }
        if manifests.count > count, let newest = manifests.last {
            try repository.requireObjects(of: newest, otherwise: "nothing was removed")
        }
        return try remove(manifests.dropLast(count).map(\.name), of: repository)
    }

    /// Removes what no moment after `cutoff` needs. The caller holds the repository's lock.
    /// - Parameter own: the history of the calling node.
    package static func expire(
        before cutoff: Int64, own: EpochHistory, of repository: BackupRepository
    ) throws(BackupError) -> Outcome {
        let inventory: Inventory = try Inventory(repository)
        if let first = inventory.damage.first { throw .damaged("\(first); nothing has expired") }
        let retention: Retention = Retention(inventory, cutoff: cutoff, own: own)
        for anchor in retention.anchors { try repository.requireObjects(of: anchor, otherwise: "nothing has expired") }
        return try remove(retention.expiredBackups, of: repository, retention)
    }

    /// Without `retention`, the WAL is kept from the oldest remaining backup on.
    private static func remove(
        _ names: [BackupName], of repository: BackupRepository, _ retention: Retention? = nil
    ) throws(BackupError) -> Outcome {
        let store: any ObjectStore = repository.store
        try BackupError.storing { () throws(StorageError) in
            try store.remove(names.map(repository.key))
            try store.sync(names.map(repository.key))
        }
        // It is unknown what an unreadable manifest needs, so everything stays.
        let inventory: Inventory = try Inventory(repository)
        guard inventory.damage.isEmpty else { return Outcome(removed: names, objectCount: 0, byteCount: 0) }
        let needed: Set<String> = Set(inventory.backups.flatMap(\.objects).map(\.key))
        let kept: Retention = retention ?? Retention(keepingBackupsOf: inventory)
        let garbage: [StoredObject] =
            try repository.list("objects").filter { BackupObject.isKey($0.key) && !needed.contains($0.key) }
            + inventory.logObjects.filter { kept.isExpired(logKey: $0.key) }
        try BackupError.storing { () throws(StorageError) in
            try store.remove(garbage.map(\.key))
            let staging: Staging = try store.staging()
            for name in try staging.fileSystem.list(staging.directory) {
                try staging.fileSystem.remove(Path.join(staging.directory, name))
            }
        }
        return Outcome(removed: names, objectCount: garbage.count, byteCount: garbage.reduce(0) { $0 &+ $1.byteCount })
    }
}
