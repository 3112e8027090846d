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

    /// A timeline that was archived this shortly before a backup is taken to be in use.
    private static let liveMicroseconds: Int64 = 3_600_000_000

    package static func delete(_ names: [BackupName], of repository: BackupRepository) throws(BackupError) -> Outcome {
        let lock: any FileLock = try repository.lock()
        defer { lock.release() }
        let known: Set<BackupName> = Set(try repository.names())
        for name in names where !known.contains(name) {
            throw .missing("there is no backup \(name) in \(repository.location)")
        }
        return try remove(Set(names).sorted(), of: repository)
    }

    /// Removes all but the newest `count` backups of the whole store, as many of each database, and
    /// the newest of each timeline in use. Refuses to if a manifest cannot be read, because the age
    /// of that backup is unknown, and if a newest backup is damaged, because the older ones may be
    /// the only complete ones.
    package static func keep(_ count: Int, of repository: BackupRepository) throws(BackupError) -> Outcome {
        let lock: any FileLock = try repository.lock()
        defer { lock.release() }
        let inventory: Inventory = try Inventory(repository)
        let series: [String?: [BackupManifest]] = Dictionary(grouping: inventory.backups, by: \.database)
        if let first = inventory.damage.first { throw .damaged("\(first). Make that backup readable or delete it by its name") }
        for newest in series.values.filter({ $0.count > count }).compactMap(\.last) {
            if let damage = try BackupVerification.run(repository, [newest.name]).damage.first {
                throw .damaged("\(damage): nothing was removed")
            }
        }
        // A newer backup may be of a trial restore, or of writes that a failover has rolled back.
        let since: Int64 = (series[nil]?.suffix(count).map(\.takenAt).min() ?? 0) - liveMicroseconds
        let needed: [BackupName?] = inventory.timelines.filter { $0.completeUntil > max(0, since) }.map { $0.backups.last?.name }
        let old: Set<BackupName> = Set(series.values.flatMap { $0.dropLast(count) }.map(\.name))
        let names: [BackupName] = inventory.backups.map(\.name).filter { old.contains($0) && !needed.contains($0) }
        return try remove(names, of: repository, listing: inventory.logObjects)
    }

    /// Removes what no moment within `retention` needs. The caller holds the repository's lock.
    /// - Parameter own: the history of the calling node, which takes a backup every `interval`.
    package static func expire(
        retention period: Int64, interval: Int64, now: Int64, own: EpochHistory, of repository: BackupRepository
    ) throws(BackupError) -> Outcome {
        let inventory: Inventory = try Inventory(repository)
        if let first = inventory.damage.first { throw .damaged("\(first); nothing has expired") }
        let cutoff: Int64? = Retention.cutoff(on: inventory.timeline(own, head: nil), interval: interval, retention: period)
        let retention = Retention(inventory, cutoff: min(cutoff ?? .min, now - period), own: own)
        try repository.requireObjects(of: retention.anchors, otherwise: "nothing has expired")
        return try remove(retention.expiredBackups, of: repository, retention)
    }

    /// Without `retention`, the WAL is kept from the oldest remaining backup on.
    private static func remove(
        _ names: [BackupName], of repository: BackupRepository, _ retention: Retention? = nil, listing: [StoredObject]? = nil
    ) throws(BackupError) -> Outcome {
        let store: any ObjectStore = repository.store
        try BackupError.storing { () throws(StorageError) in
            try store.remove(names.map(repository.key))
            try store.sync(names.map(repository.key))
        }
        // It is unknown what an unreadable manifest needs, so everything stays.
        let inventory: Inventory = try Inventory(repository, listing: listing)
        guard inventory.damage.isEmpty else { return Outcome(removed: names, objectCount: 0, byteCount: 0) }
        let needed: Set<String> = Set(inventory.backups.flatMap(\.objects).map(\.key))
        let kept: Retention = retention ?? Retention(keepingBackupsOf: inventory)
        let garbage: [StoredObject] =
            try repository.list("objects").filter { BackupObject.isKey($0.key) && !needed.contains($0.key) }
            + inventory.logObjects.filter { kept.isExpired(logKey: $0.key) }
        try BackupError.storing { () throws(StorageError) in
            try store.remove(garbage.map(\.key))
            let staging: Staging = try store.staging()
            try staging.removeExtraction()
            for name in try staging.fileSystem.list(staging.directory)
            where BackupObject.isName(name[...]) || name == BackupRepository.manifestPartName {
                try staging.fileSystem.remove(Path.join(staging.directory, name))
            }
        }
        return Outcome(removed: names, objectCount: garbage.count, byteCount: garbage.reduce(0) { $0 &+ $1.byteCount })
    }
}
