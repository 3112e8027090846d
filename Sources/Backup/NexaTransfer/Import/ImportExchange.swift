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
    /// Those of `ImportState`.
    private var channels: ImportChannels
    private var refusals: [RefusedRun]
    /// The batch after the last one that a sender has taken.
    private var takenEnd: UInt64 = 0
    private var samples: [Reject] = []
    private var cells = CellCensus()
    private var found = InputFindings()
    private var writtenID: DocumentKey?
    private var failure: TransferError?
    private var isClosed = false
    private var stopping = false
    private var senderCount = 0
    private var isTouched = false

    /// Number of rejects that are shown to the user.
    static let sampleCountMax = 10

    init(batchCount: Int, from state: ImportState, rejects: RejectsFile?) {
        free = (0..<batchCount).map { _ in RecordBatch() }
        ledger = ImportLedger(position: state.position, counts: state.counts)
        channels = state.channels
        refusals = state.refusals
        writtenID = state.target.sampleID
        self.rejects = rejects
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
            order.begin(batch.number)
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

    /// The completed position and its counts.
    var standing: (position: ImportPosition, counts: ImportCounts) { condition.withLock { (ledger.position, ledger.counts) } }

    /// Brings `state` up to date, and syncs the rejects that it counts.
    func update(_ state: inout ImportState) throws(TransferError) {
        try condition.withLock { () throws(TransferError) in
            try rejects?.sync()
            let position: ImportPosition = ledger.position
            refusals.removeAll { $0.records.upperBound <= position.record }
            state.position = position
            state.counts = ledger.counts
            state.rejects = rejects?.mark
            state.channels = channels
            state.refusals = refusals
            state.target.sampleID = writtenID
        }
    }

    func syncRejects() throws(TransferError) { try condition.withLock { () throws(TransferError) in try rejects?.sync() } }

    /// The lanes whose channels are known to exist.
    var openedLanes: [Lane] { condition.withLock { channels.lanes.filter { channels[$0] != nil } } }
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

    /// The lane's next batch. Nil if there is none; with `waits` only if there will be no more. After
    /// a stop, the lanes still catch up with the one that is ahead, so that the position can pass its
    /// batches.
    func take(for lane: Lane, waits: Bool) -> RecordBatch? {
        condition.withLock { () -> RecordBatch? in
            while true {
                if let place = ready.firstIndex(where: { lane.carries($0.number) }) {
                    if stopping && ready[place].number >= takenEnd { return nil }
                    takenEnd = max(takenEnd, ready[place].number + 1)
                    return ready.remove(at: place)
                }
                if !waits || isClosed || stopping { return nil }
                condition.wait()
            }
        }
    }

    /// Tells the other senders the sorted hashes of a batch's ids.
    func declare(_ batch: RecordBatch, ids: [UInt64]) {
        condition.withLock {
            order.declare(batch.number, ids: ids)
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
                if turn == .now { return true }
                if firstAbandoned < batch.number { return nil }
                if !isIdle && (turn == .blocked || ContinuousClock.now >= deadline) { return false }
                if isIdle { condition.wait() } else { _ = condition.wait(nanoseconds: 5_000_000) }
            }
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

    /// The `_id` of one of the first documents that were written.
    var sampleID: DocumentKey? { condition.withLock { writtenID } }

    func noteWritten(id: DocumentKey) { condition.withLock { writtenID = writtenID ?? id } }

    func note(offset: UInt64, of lane: Lane) { condition.withLock { channels[lane] = offset } }

    func note(refusals: [RefusedRun]) { condition.withLock { self.refusals += refusals } }

    /// Whether the reasons of further rejects reach the user.
    var showsReasons: Bool { condition.withLock { rejects != nil || samples.count < Self.sampleCountMax } }

    // MARK: Stopping

    /// Stops the import: the batches that are under way are completed. Of several rejected records the
    /// first in the input is reported.
    func stop(_ error: TransferError? = nil) {
        condition.withLock {
            if case .refused(let new)? = error, case .refused(let old)? = failure, new.record < old.record { failure = error }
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
