import NexaDocumentModel
import NexaWire

/// `$lookup` with a pipeline, which runs for each row with the variables of `let`, unless its
/// result is known from an earlier row.
final class PipelineLookupStage: JoinStage {
    struct Plan {
        let pipeline: Subpipeline
        let bindings: Bindings
        /// Reads `localField`.
        let local: LocalValues?
        /// The result may differ from row to row.
        let isCorrelated: Bool
        /// The result depends on the variables of an enclosing `$lookup`.
        let readsEnclosing: Bool
        let cache: LookupCache?
    }

    private let plan: Plan
    /// `documents` holds the result for all rows.
    private var isConstant: Bool = false
    /// The pipeline has been started for the held row.
    private var isRunning: Bool = false

    init(_ plan: Plan, _ target: Target, _ program: ExpressionProgram, stage number: Int, _ work: WorkClock) {
        self.plan = plan
        super.init(plan.pipeline, target, "$lookup", program, stage: number, work)
    }

    override func take(_ row: ValueBytes) throws(DocumentError) -> Flow {
        try held.append(row)
        try plan.bindings.evaluate(on: row)
        try plan.local?.read(held.bytes)
        if row.count < RowBuffer.largeByteCount, let known = plan.cache?.find(variables: plan.bindings.bytes, plan.local) {
            return try known.span.withUnsafeBytes { known throws(DocumentError) in try handOn(known) }
        }
        (isHolding, isRunning) = (true, !isConstant)
        return .stop
    }

    override func resume() throws(DocumentError) -> Flow {
        if isRunning {
            // A result that serves all rows is worth keeping in one piece.
            if let flow = try plan.isCorrelated ? collect() : collect(chunkByteCount: OutputStage.rowByteCountMax / 2) {
                return flow
            }
            if passedCount == 0 {
                isConstant = !plan.isCorrelated
                if held.byteCount < RowBuffer.largeByteCount { plan.cache?.insert(documents.array) }
            }
        }
        return try handOn()
    }

    override func endRow() {
        guard isRunning, !isConstant else { return }
        isRunning = false
        super.endRow()
    }

    override func restart() {
        if plan.readsEnclosing {
            (isRunning, isConstant) = (isRunning || isConstant, false)
            plan.cache?.removeAll()
        }
        super.restart()
    }
}
