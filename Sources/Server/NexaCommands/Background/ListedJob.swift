import NexaDocuments

/// The entry of a background job in LIST_OPERATIONS, for as long as this object lives. It cannot be
/// killed, since the job would start again: dropping its index ends it.
final class ListedJob {
    /// How often a job that waits for memory looks whether it has been granted.
    static let pollNanoseconds: UInt64 = 10_000_000

    private let running: RunningOperations
    private let operation: RunningOperation

    var kind: String { operation.kind }

    init(_ kind: String, of collection: Collection, _ memory: JobMemory, in running: RunningOperations) {
        self.running = running
        operation = RunningOperation(id: running.takeID(), kind: kind, memory.context, kill: nil)
        operation.update { ($0.state, $0.database, $0.collection) = (.running, collection.database, collection.name) }
        running.add(operation)
    }

    deinit { running.remove(operation) }

    func report(documentCount: Int, _ memory: JobMemory) {
        let state: RunningOperation.State = memory.isWaiting ? .waitingForMemory : .running
        operation.update { ($0.state, $0.examinedCount) = (state, documentCount) }
    }
}
