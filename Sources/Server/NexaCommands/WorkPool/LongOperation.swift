import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaSystem
import NexaTransactions
import NexaWire

/// A request that continues in time slices in the work pool: a scan, a search, a stream. Between
/// two slices it holds no thread. Each conformance stands beside its handler.
///
///     step ─► paused     the time slice is used up: step again, on any thread
///          ├► chunk      whole frames are in the output; more follow when the client has credit
///          └► responded  the last frame is in the output
protocol LongOperation {
    /// To wait for an event, it throws the result of `slice.call.waiting`.
    func step(_ slice: inout OperationSlice) throws(DocumentError) -> OperationStep
    /// Fills in the plan and the progress.
    func report(to status: inout RunningOperation.Status)
    /// Releases its iterators, which the next step opens again.
    func releaseIterators()
    /// Whether a write has changed nothing yet and starts again after a wait for memory.
    var isRestartable: Bool { get }
    /// Whether a cancellation is answered by `respondToCancellation` and not by an error.
    var hasPartialResult: Bool { get }
    func respondToCancellation(_ slice: OperationSlice) -> OperationStep
    /// Cleans up after a failure. Returns the error for the client.
    func fail(with error: DocumentError) -> DocumentError
    /// The result, if it can become a stream.
    var rows: RowStream? { get }
}

extension LongOperation {
    func report(to status: inout RunningOperation.Status) {}
    func releaseIterators() {}
    var isRestartable: Bool { false }
    var hasPartialResult: Bool { false }
    func respondToCancellation(_ slice: OperationSlice) -> OperationStep { preconditionFailure("no partial result") }
    func fail(with error: DocumentError) -> DocumentError { error }
    var rows: RowStream? { nil }
}

enum OperationStep: Equatable {
    case paused
    case chunk
    case responded(hold: LSN, commitCount: Int = 0)
}

/// What an operation may use during one step.
struct OperationSlice {
    let executor: Executor
    var call: Call
    let session: Session
    let output: OutputBytes
    var streamID: UInt64 = 0
    var nanoseconds = LongWork.sliceNanoseconds

    var budget: StepBudget { StepBudget(nanoseconds: nanoseconds) }

    /// Runs a step of a long write, which has to pass the gate again.
    mutating func admitting(_ step: () throws(DocumentError) -> Bool) throws(DocumentError) -> Bool {
        do throws(DocumentError) {
            if executor.replicationState.isClosed { try executor.admitter.admitWrite(&call) }
            if executor.catalog.throttles.isActive { try executor.throttleSlice(&call) }
            return try step()
        } catch {
            if error.isFenced { throw executor.waitAtFence(&call, in: executor.task?.database ?? "") }
            throw error.code == .readOnly ? executor.admitter.refusedAsReadOnly(error, &call) : error
        }
    }

    /// Writes the final response of a read.
    func respond(_ fields: [MessagePackValue.Entry], at lsn: LSN) -> OperationStep {
        _ = executor.respond(Reply(.map(fields), at: lsn), call, session, output)
        return .responded(hold: lsn)
    }
}

/// A `LongOperation` with its transaction and its base memory. Confined to one thread at a time.
package final class LongWork {
    package static let sliceNanoseconds: UInt64 = 5_000_000
    /// Iterators, compiled filters and the like, which every paused request holds.
    private static let baseByteCount = 48 << 10

    let operation: any LongOperation
    var transaction: OpenTransaction?
    private var memory: MemoryReservation?
    /// The progress at the last `releaseIterators`.
    private var releasedAtCount = 0

    init(_ operation: any LongOperation) { self.operation = operation }

    func step(_ slice: inout OperationSlice) throws(DocumentError) -> OperationStep {
        if memory == nil {
            memory = MemoryReservation(slice.executor.worker.context, for: "The result")
            try memory!.grow(to: Self.baseByteCount)
        }
        return try operation.step(&slice)
    }

    /// Opening an iterator again may take a whole slice, so it is kept until it has made progress.
    func releaseIterators() {
        var status = RunningOperation.Status()
        operation.report(to: &status)
        let count = status.examinedCount + status.entryCount + status.resultCount
        if exchange(&releasedAtCount, with: count) != count { operation.releaseIterators() }
    }
}

extension Outcome {
    static func continuing(_ operation: any LongOperation) -> Outcome { .work(LongWork(operation)) }
}
