import NexaDocumentModel
import NexaWire

/// The `pipeline` of a `$lookup` or `$unionWith`, or a prefix of it: stages over other rows.
final class Subpipeline: RowSource {
    /// The last stage. Its `next` is the sink.
    private final class Outlet: Stage {
        var isBlocked = false

        override var isPending: Bool { isBlocked }

        override func take(_ row: ValueBytes) throws(DocumentError) -> Flow {
            isBlocked = try next.take(row) == .stop
            return isBlocked ? .stop : .more
        }
    }

    private let input: any RowSource
    private let outlet: Outlet
    private var chain: StageChain
    private var isInputOver = false

    init(_ input: any RowSource, _ stages: some Sequence<Stage>, _ work: WorkClock) {
        let outlet = Outlet(work)
        (self.input, self.outlet) = (input, outlet)
        chain = StageChain(Array(stages) + [outlet])
    }

    func feed(to sink: Stage) throws(DocumentError) -> Flow {
        (outlet.next, outlet.isBlocked) = (sink, false)
        while true {
            switch try chain.run(isInputOver: isInputOver) {
            case .full: return .stop
            case .paused: return .pause
            case .done:
                input.restart()
                return .more
            case .open:
                let flow = try input.feed(to: chain.first)
                if flow == .pause { return .pause }
                isInputOver = flow == .more
            }
        }
    }

    func restart() {
        isInputOver = false
        input.restart()
        chain.restart()
    }

    func park() {
        input.park()
        chain.park()
    }

    func finish() { input.finish() }
}
