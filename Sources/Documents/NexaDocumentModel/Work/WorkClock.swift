import NexaWire

/// The time budget of the current step of a pipeline, its deadline and its cancellation: shared by all its stages.
package final class WorkClock {
    /// How many small pieces of work are counted between two readings of the clock.
    private static let creditMax = 1024

    private var clock: StepClock
    private var credit = WorkClock.creditMax
    package let context: WorkContext
    package let deadline: UInt64?
    /// The request's, by which all stages and expressions compare strings.
    package let collation: Collation
    /// Some stage has seen that the time of this step is up. It stays set, so that the stages before it pause as well.
    package private(set) var isStepOver: Bool = false
    /// The documents that joins and unions have examined.
    package var joinedDocumentCount: Int = 0
    package var joinedEntryCount = 0
    /// False on an event loop.
    package var mayBlock = true
    /// How often `look` has been called.
    private(set) var lookCount: Int = 0

    package init(_ context: WorkContext, deadline: UInt64?, _ collation: Collation) {
        self.collation = collation
        self.context = context
        self.deadline = deadline
        clock = StepClock(StepBudget(), deadline: deadline)
    }

    /// Begins a step. Throws TIMEOUT or CANCELLED if the request has to end.
    package func begin(_ budget: StepBudget) throws(DocumentError) {
        clock = StepClock(budget, deadline: deadline)
        isStepOver = false
        _ = try clock.look(context)
    }

    /// A clock for a scan within this step.
    package var restOfStep: StepClock { clock }

    /// Counts a row; true if the step should pause before the next one.
    @inline(__always)
    package func isTimeUp(after byteCount: Int) throws(DocumentError) -> Bool {
        if try clock.isTimeUp(after: byteCount, context) { isStepOver = true }
        return isStepOver
    }

    /// Counts a piece of work on `byteCount` bytes within a row. A step cannot pause there, but TIMEOUT and CANCELLED still end
    /// the request, and the step ends after the row.
    @inline(__always)
    package func note(_ byteCount: Int = 0) throws(DocumentError) {
        credit -= 1 + byteCount >> 7
        if credit <= 0 { try look() }
    }

    package func look() throws(DocumentError) {
        credit = Self.creditMax
        lookCount &+= 1
        if try clock.look(context) { isStepOver = true }
        // An event loop cannot wait for the end of the row.
        if isStepOver { try requirePool() }
    }

    /// Throws `mustOffload` on an event loop.
    package func requirePool() throws(DocumentError) { if !mayBlock { throw .mustOffload } }
}
