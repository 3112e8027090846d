import NexaDocumentModel
import NexaWire

/// The evaluation of a filter on one document after the other, which can pause within one: a document may have millions of
/// fields, and a filter a thousand conditions that each walk over them.
package struct FilterProgress {
    /// The bytes that conditions may read between two readings of the clock, as for documents (see `StepClock`).
    private static let workMax = 256 << 10

    /// The instructions of regular expressions, times the bytes they search, between two readings of the clock: about 10 ms at
    /// worst.
    private static let patternWorkMax = 1 << 20

    private var place = FilterPlace()
    private var patternWork = 0
    private var buffer: OutputBytes?

    package init() {}

    /// As the other `judge`, for a stored document with the computed fields that the filter names.
    @inline(__always)
    package mutating func judge(
        _ document: DocumentView, by filter: CompiledFilter, _ clock: inout StepClock, _ context: WorkContext
    ) throws(DocumentError) -> Bool? {
        try judge(filter.computedFields.added(to: document, in: &buffer), by: filter, &clock, context)
    }

    /// Whether the document matches; nil if the step's time is up before that is known: the next step asks again for the same
    /// document.
    @inline(__always)
    package mutating func judge(
        _ document: UnsafeRawBufferPointer, by filter: CompiledFilter, _ clock: inout StepClock, _ context: WorkContext
    ) throws(DocumentError) -> Bool? {
        if filter.matchesEverything { return true }
        if filter.patternSize != 0, try isTimeUp(beforeWork: filter.patternSize * document.count, &clock, context) {
            return nil
        }
        if filter.hasExpressions, filter.expressions!.takeWork(), try clock.look(context) { return nil }
        while true {
            let result =
                try document.count <= Self.workMax
                ? filter.verdict(on: document, from: &place, work: Self.workMax)
                : verdict(onLarge: document, by: filter, clock, context)
            if let isMatch = result {
                place.reset()
                if filter.hasExpressions { try filter.expressions!.check() }
                return isMatch
            }
            if try clock.look(context) { return nil }
        }
    }

    /// One condition cannot pause, but cancellation and the deadline end it between two values.
    @inline(never)
    private mutating func verdict(
        onLarge document: UnsafeRawBufferPointer, by filter: CompiledFilter, _ clock: StepClock, _ context: WorkContext
    ) throws(DocumentError) -> Bool? {
        var failure: DocumentError?
        let verdict = filter.verdict(on: document, from: &place, work: Self.workMax) {
            do throws(DocumentError) { _ = try clock.look(context) } catch { failure = error }
            return failure != nil
        }
        guard let failure else { return verdict }
        place.reset()
        throw failure
    }

    /// Counts the work that regular expressions may have with the next document; true if the step should pause before it.
    private mutating func isTimeUp(
        beforeWork work: Int, _ clock: inout StepClock, _ context: WorkContext
    ) throws(DocumentError) -> Bool {
        guard work <= FilterLimits.patternWorkMax else {
            throw DocumentError(
                .badFilter, "Bad filter: its patterns are too complex for the size of a scanned document")
        }
        patternWork += work
        if patternWork <= Self.patternWorkMax { return false }
        let isUp = try clock.look(context)
        // After a pause the same document comes again, and is not counted twice.
        patternWork = isUp ? -work : 0
        return isUp
    }
}

extension WorkClock {
    /// A large row is evaluated in pieces, between which the request can end but not pause.
    package func matches(_ row: ValueBytes, _ filter: CompiledFilter, _ progress: inout FilterProgress) throws(DocumentError)
        -> Bool
    {
        try note(row.count)
        // A copy, because a `$expr` in the filter uses this object too.
        var clock = restOfStep
        while true {
            if let isMatch = try progress.judge(row, by: filter, &clock, context) { return isMatch }
        }
    }
}
