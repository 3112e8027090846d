import NexaDocumentModel
import NexaWire

/// `$unionWith`: the rows, then those of a pipeline over another collection.
final class UnionStage: Stage {
    private let pipeline: Subpipeline
    private var isRunning: Bool = false

    init(_ pipeline: Subpipeline, _ work: WorkClock) {
        self.pipeline = pipeline
        super.init(work)
    }

    override func finish() { isRunning = true }

    override var isPending: Bool { isRunning }

    override func resume() throws(DocumentError) -> Flow {
        let flow: Flow = try pipeline.feed(to: next)
        isRunning = flow != .more
        return flow
    }

    override func restart() {
        isRunning = false
        pipeline.restart()
    }

    override func park() { pipeline.park() }
}
