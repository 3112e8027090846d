/// How an offloaded request is ordered among the other requests of its connection.
package struct TaskOrder: Sendable {
    /// All later requests wait for it.
    package var holdsConnection: Bool
    /// Its `txn`, if the event loop has parsed it. Later requests of that transaction wait for it.
    package var transactionNumber: UInt64?
    /// It was too large to parse on the event loop, so it may belong to any open transaction.
    package var mayBeInTransaction = false

    package init(holdsConnection: Bool) { self.holdsConnection = holdsConnection }
}
