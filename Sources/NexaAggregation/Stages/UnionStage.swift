import NexaDocumentModel
import NexaWire

/// `$unionWith`: the rows, then those of a pipeline over another collection.
final class UnionStage: Stage {
    /// The last stage of the inner pipeline. Its `next` is that of the `UnionStage`.
    final class Outlet: Stage {
        fileprivate var isBlocked: Bool = false

        override var isPending: Bool { isBlocked }

        override func take(_ row: ValueBytes) throws(DocumentError) -> Flow {
            isBlocked = try next.take(row) == .stop
            return isBlocked ? .stop : .more
        }
    }

    private let pipeline: Subpipeline
    private let outlet: Outlet
    private var isRunning: Bool = false

    init(_ pipeline: Subpipeline, _ outlet: Outlet, _ work: WorkClock) {
        (self.pipeline, self.outlet) = (pipeline, outlet)
        super.init(work)
    }

    override func finish() { isRunning = true }

    override var isPending: Bool { isRunning }

    override func resume() throws(DocumentError) -> Flow {
        (outlet.next, outlet.isBlocked) = (next, false)
        let flow: Flow = try pipeline.run()
        isRunning = flow != .more
        return flow
    }

    override func restart() {
        isRunning = false
        pipeline.restart()
    }

    override func park() { pipeline.park() }
}
