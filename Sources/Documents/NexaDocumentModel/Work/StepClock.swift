import NexaSystem

/// How much one step of a cursor may do.
package struct StepBudget: Sendable {
    /// Documents of one step.
    package var documentCountMax: Int
    /// Bytes of output after which a step ends; one document may go over it.
    package var byteCountMax: Int
    /// Time after which a step pauses, checked every few dozen documents.
    package var nanoseconds: UInt64

    package init(documentCountMax: Int = .max, byteCountMax: Int = 256 << 10, nanoseconds: UInt64 = 2_000_000) {
        self.documentCountMax = documentCountMax
        self.byteCountMax = byteCountMax
        self.nanoseconds = nanoseconds
    }
}

/// Decides when a step reads the clock, and whether it has to end: because of a cancellation, the
/// deadline or the end of its time.
///
/// Reading the clock costs about 25 ns. Once for every 64 documents, or every 256 KiB, keeps that
/// below one percent. `FilterProgress` also reads it within a large document.
package struct StepClock {
    private static let creditMax = 64

    private let sliceEnd: UInt64
    private let deadline: UInt64?
    private var credit = StepClock.creditMax

    package init(_ budget: StepBudget, deadline: UInt64?) {
        let (end, overflow) = MonotonicClock.nanoseconds().addingReportingOverflow(budget.nanoseconds)
        sliceEnd = overflow ? .max : end
        self.deadline = deadline
    }

    /// Counts one document; true if the step should pause before it.
    @inline(__always)
    package mutating func isTimeUp(after byteCount: Int, _ context: WorkContext) throws(DocumentError) -> Bool {
        credit -= 1 + byteCount >> 12
        if credit > 0 { return false }
        credit = Self.creditMax
        return try look(context)
    }

    /// Reads the clock now; true if the step's time is up. Throws CANCELLED and TIMEOUT.
    @inline(never)
    package func look(_ context: WorkContext) throws(DocumentError) -> Bool {
        let now = MonotonicClock.nanoseconds()
        try context.check(now: now, deadline: deadline)
        return now >= sliceEnd
    }
}
