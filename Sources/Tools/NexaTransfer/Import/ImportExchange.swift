import NexaSystem
import NexaWire

/// The shared state of the reader and the senders: batches to send, free batches, the completed position, and the reason to
/// stop.
///
/// Invariant: its lock guards everything in it. The number of batches is fixed, so memory is bounded even if the node is slow.
/// The reader is at most `aheadMax` batches ahead of the oldest unfinished one, which bounds the list of finished batches that
/// wait for it.
final class ImportExchange: @unchecked Sendable {
    private static let aheadMax: UInt64 = 256
    /// How long a sender waits for another one to parse its batch, before it receives its own responses instead.
    private static let parseWait = Duration.milliseconds(20)

    private let condition = NexaCondition()
    private var ready: [RecordBatch] = []
    private var free: [RecordBatch]
    private var ledger: ImportLedger
    private var order = BatchOrder()
    /// The first batch that a sender has left unfinished.
    private var firstAbandoned = UInt64.max
    private let rejects: RejectsFile?
    private let keepsOnError: Bool
    private var samples: [Reject] = []
    private var cells = CellCensus()
    private var found = InputFindings()
    private var writtenID: DocumentKey?
    private var idTypes: IDTypes?
    private var failure: TransferError?
    private var isClosed = false
    private var stopping = false
    private var senderCount = 0
    private var isTouched = false

    /// Number of rejects that are shown to the user.
    static let sampleCountMax = 10

    init(batchCount: Int, ledger: ImportLedger, rejects: RejectsFile?, keepsOnError: Bool) {
        free = (0..<batchCount).map { _ in RecordBatch() }
        self.ledger = ledger
        self.rejects = rejects
        self.keepsOnError = keepsOnError
    }

    // MARK: The reader's side

    enum Room {
        case batch(RecordBatch)
        /// No batch became free in time.
        case none
        case stopping
    }

    /// A free batch; waits for at most `nanoseconds`.
    func room(for number: UInt64, nanoseconds: UInt64) -> Room {
        condition.withLock {
            if !stopping && !hasRoom(number) { _ = condition.wait(nanoseconds: nanoseconds) }
            if stopping { return .stopping }
            return hasRoom(number) ? .batch(free.removeLast()) : .none
        }
    }

    private func hasRoom(_ number: UInt64) -> Bool { !free.isEmpty && number - ledger.position.batch < Self.aheadMax }

    func push(_ batch: RecordBatch) {
        condition.withLock {
            ready.append(batch)
            condition.broadcast()
        }
    }

    /// The reader has no more batches.
    func close() {
        condition.withLock {
            isClosed = true
            condition.broadcast()
        }
    }

    /// Whether all senders have ended; waits for at most `nanoseconds`.
    func isDone(nanoseconds: UInt64) -> Bool {
        condition.withLock {
            if senderCount > 0 { _ = condition.wait(nanoseconds: nanoseconds) }
            return senderCount == 0
        }
    }

    /// The completed position, its counts and the length of the rejects file. With `syncing` the rejects are on disk.
    func standing(syncing: Bool) throws(TransferError) -> (ImportPosition, ImportCounts, RejectsFile.Mark?) {
        try condition.withLock { () throws(TransferError) in
            if syncing { try rejects?.sync() }
            return (ledger.position, ledger.counts, rejects?.mark)
        }
    }

    var sampledRejects: [Reject] { condition.withLock { samples } }
    var census: CellCensus { condition.withLock { cells } }
    var findings: InputFindings { condition.withLock { found } }
    var firstFailure: TransferError? { condition.withLock { failure } }

    // MARK: The senders' side

    func enter() { condition.withLock { senderCount += 1 } }

    /// `abandoned`: the first batch that the sender has taken and not settled.
    func leave(abandoning abandoned: UInt64? = nil) {
        condition.withLock {
            firstAbandoned = min(firstAbandoned, abandoned ?? .max)
            senderCount -= 1
            condition.broadcast()
        }
    }

    /// The next batch to send. Nil if there is none; with `waits` only if there will be no more.
    func take(waits: Bool) -> RecordBatch? {
        condition.withLock {
            while waits && ready.isEmpty && !isClosed && !stopping { condition.wait() }
            if stopping || ready.isEmpty { return nil }
            order.begin(ready[0].number)
            return ready.removeFirst()
        }
    }

    /// Tells the other senders the sorted hashes of a batch's ids.
    func declare(_ batch: RecordBatch, ids: [UInt64]) {
        condition.withLock {
            order.declare(batch.number, ids: ids, isResent: batch.isResentUpdate)
            condition.broadcast()
        }
    }

    /// Waits until a declared batch may be sent, and returns true. Returns false if the sender is not idle and has to receive
    /// a response first, on which the batch may depend. Nil: the import stops before the batch's turn.
    func awaitTurn(_ batch: RecordBatch, isIdle: Bool) -> Bool? {
        let deadline = ContinuousClock.now + Self.parseWait
        return condition.withLock { () -> Bool? in
            while true {
                let turn = order.turn(of: batch.number)
                if turn == .now { break }
                if firstAbandoned < batch.number { return nil }
                if !isIdle && (turn == .blocked || ContinuousClock.now >= deadline) { return false }
                if isIdle { condition.wait() } else { _ = condition.wait(nanoseconds: 5_000_000) }
            }
            if batch.isResentUpdate && batch.rewrite == .none && order.followsResent(batch.number) { batch.rewrite = .due }
            return true
        }
    }

    /// Waits until all earlier batches are settled. Only for a dry run, which abandons no batch.
    func awaitEarlier(than batch: RecordBatch) {
        condition.withLock {
            while ledger.position.batch < batch.number { condition.wait() }
        }
    }

    /// Records the outcome of a batch and makes the batch free again.
    func settle(_ batch: RecordBatch) throws(TransferError) {
        try condition.withLock { () throws(TransferError) in
            if !keepsOnError, let first = batch.outcome.rejects.min(by: { $0.record < $1.record }) { throw .refused(first) }
            let passed = ledger.settle(batch.number, end: batch.end, batch.outcome)
            order.finish(batch.number)
            samples += passed.prefix(Self.sampleCountMax - samples.count)
            cells.merge(batch.outcome.cells)
            found.merge(batch.outcome.findings)
            try rejects?.append(passed)
            free.append(batch)
            condition.broadcast()
        }
    }

    /// Whether the node has written documents in this run, or may have done so without an answer.
    var mayHaveWritten: Bool { condition.withLock { isTouched } }

    func noteWriting() { condition.withLock { isTouched = true } }

    /// The `_id` of one of the first documents that this run has written.
    var sampleID: DocumentKey? { condition.withLock { writtenID } }

    func noteWritten(id: DocumentKey) { condition.withLock { writtenID = writtenID ?? id } }

    /// The result of `IDMatching.storedTypes` before the first write; nil until it is known.
    var storedIDTypes: IDTypes? { condition.withLock { idTypes } }

    func noteStored(_ types: IDTypes?) { condition.withLock { idTypes = idTypes ?? types } }

    // MARK: Stopping

    /// Stops the import: requests in flight are completed, but nothing else is sent.
    func stop(_ error: TransferError? = nil) {
        condition.withLock {
            if failure == nil { failure = error }
            stopping = true
            condition.broadcast()
        }
    }

    var isStopping: Bool { condition.withLock { stopping } }

    /// Sleeps, but ends early if the import stops.
    func pause(nanoseconds: UInt64) {
        condition.withLock {
            var left = nanoseconds
            while !stopping && left > 0 {
                let step = min(left, 50_000_000)
                _ = condition.wait(nanoseconds: step)
                left -= step
            }
        }
    }
}
