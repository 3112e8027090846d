/// Names that collections had until a drop or a rename, so that change streams can name the records
/// that are still in the log.
///
/// Bounded by the log: when the list has doubled, names that ended below the oldest record are
/// forgotten. Guarded by its own lock.

import NexaStorage
import NexaSystem

/// The names of a collection and its database.
package struct CollectionName: Hashable, Sendable {
    package let database: String
    package let collection: String

    package init(database: String, collection: String) {
        self.database = database
        self.collection = collection
    }
}

final class FormerNames: Sendable {
    let databases = DatabaseEnds()
    private let lock = NexaLock()
    /// By collection id, then by the LSN that ended the name. Guarded by `lock`, like the counts.
    nonisolated(unsafe) private var entries: [UInt32: [LSN: CollectionName]] = [:]
    nonisolated(unsafe) private var count = 0
    nonisolated(unsafe) private var countAtPruning = 512

    /// Of several names that end in one record, only the first was ever that of a write.
    func add(_ id: UInt32, _ name: CollectionName, until lsn: LSN, oldestLSN: LSN) {
        lock.withLock {
            guard entries[id]?[lsn] == nil else { return }
            entries[id, default: [:]][lsn] = name
            count += 1
            guard count > 2 * countAtPruning else { return }
            entries = entries.mapValues { $0.filter { $0.key >= oldestLSN } }.filter { !$0.value.isEmpty }
            count = entries.values.reduce(0) { $0 + $1.count }
            countAtPruning = max(count, 512)
        }
    }

    /// The first name of the collection that ended after `lsn`.
    func name(of id: UInt32, at lsn: LSN) -> CollectionName? {
        lock.withLock { entries[id]?.lazy.filter { $0.key > lsn }.min { $0.key < $1.key }?.value }
    }
}
