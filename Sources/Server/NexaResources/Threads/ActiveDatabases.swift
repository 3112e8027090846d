import Synchronization

/// Tells whether the node is shared: whether more than one database has had a request lately.
package final class ActiveDatabases: Sendable {
    private static let windowNanoseconds: UInt64 = 1_000_000_000

    private let last = Mutex<(database: String, at: UInt64)?>(nil)
    private let sharedUntil = Atomic<UInt64>(0)

    package init() {}

    package func note(_ database: String, at now: UInt64) {
        last.withLock { last in
            if let last, last.database != database { sharedUntil.max(last.at + Self.windowNanoseconds, ordering: .relaxed) }
            last = (database, now)
        }
    }

    package func isShared(at now: UInt64) -> Bool { now < sharedUntil.load(ordering: .relaxed) }
}
