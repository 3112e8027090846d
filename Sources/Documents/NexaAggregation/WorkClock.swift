import NexaDocumentModel
import NexaQuery
import NexaWire

/// The time budget of the current step of a pipeline, its deadline and its cancellation: shared by all its stages.
final class WorkClock {
    /// How many small pieces of work are counted between two readings of the clock.
    private static let creditMax = 1024

    private var clock: StepClock
    private var credit = WorkClock.creditMax
    let context: WorkContext
    let deadline: UInt64?
    /// The request's, by which all stages and expressions compare strings.
    let collation: Collation
    /// Some stage has seen that the time of this step is up. It stays set, so that the stages in front of it pause as well.
    private(set) var isStepOver: Bool = false
    /// The documents that joins and unions have examined.
    var joinedDocumentCount: Int = 0
    var joinedEntryCount = 0
    /// False on an event loop.
    var mayBlock = true
    /// How often `look` has been called.
    private(set) var lookCount: Int = 0

    init(_ context: WorkContext, deadline: UInt64?, _ collation: Collation) {
        self.collation = collation
        self.context = context
        self.deadline = deadline
        clock = StepClock(StepBudget(), deadline: deadline)
    }

    /// Begins a step. Throws TIMEOUT or CANCELLED if the request has to end.
    func begin(_ budget: StepBudget) throws(DocumentError) {
        clock = StepClock(budget, deadline: deadline)
        isStepOver = false
        _ = try clock.look(context)
    }

    /// A clock for a scan within this step.
    var restOfStep: StepClock { clock }

    /// Counts a row; true if the step should pause before the next one.
    @inline(__always)
    func isTimeUp(after byteCount: Int) throws(DocumentError) -> Bool {
        if try clock.isTimeUp(after: byteCount, context) { isStepOver = true }
        return isStepOver
    }

    /// Counts a piece of work on `byteCount` bytes within a row. A step cannot pause there, but TIMEOUT and CANCELLED still end
    /// the request, and the step ends after the row.
    @inline(__always)
    func note(_ byteCount: Int = 0) throws(DocumentError) {
        credit -= 1 + byteCount >> 7
        if credit <= 0 { try look() }
    }

    func look() throws(DocumentError) {
        credit = Self.creditMax
        lookCount &+= 1
        if try clock.look(context) { isStepOver = true }
        // An event loop cannot wait for the end of the row.
        if isStepOver { try requirePool() }
    }

    /// Throws `wouldBlock` on an event loop.
    func requirePool() throws(DocumentError) { if !mayBlock { throw .wouldBlock } }

    /// Whether `row` matches. A large row is judged in pieces, and the request can end between two of them.
    func matches(_ row: ValueBytes, _ filter: CompiledFilter, _ progress: inout FilterProgress) throws(DocumentError) -> Bool {
        try note(row.count)
        // A copy, because a `$expr` in the filter uses this object too.
        var clock: StepClock = clock
        while true {
            if let isMatch = try progress.judge(row, by: filter, &clock, context) { return isMatch }
        }
    }
}
