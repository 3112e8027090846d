import NexaDocumentModel
import NexaQuery
import NexaWire

/// A scan of another collection within the steps of a pipeline.
struct ScanFeed {
    /// Nil before the scan begins and after its last document.
    var scan: MatchScan?
    private var buffer: OutputBytes?

    /// Passes documents to `body` until that returns `stop`, the step's time is up, or all have been passed: `more`.
    @inline(__always)
    mutating func feed(
        computing computed: ComputedFields, _ work: WorkClock, _ body: (ValueBytes) throws(DocumentError) -> Flow
    ) throws(DocumentError) -> Flow {
        var clock: StepClock = work.restOfStep
        var buffer: OutputBytes? = buffer.take()
        let outcome: StepOutcome = try scan!.each(&clock, work.context) { view throws(DocumentError) in
            try body(computed.added(to: view, in: &buffer)) == .stop ? .full : work.isStepOver ? .paused : nil
        }
        buffer?.removeAll(keepingCapacity: false)
        self.buffer = buffer
        guard outcome == .done else { return outcome == .full ? .stop : .pause }
        scan = nil
        return .more
    }
}
