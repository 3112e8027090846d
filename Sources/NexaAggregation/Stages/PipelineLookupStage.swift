import NexaDocumentModel
import NexaWire

/// `$lookup` with a pipeline, which runs for each row with the variables of `let`.
///
/// An equality between the row and the documents makes it an `EquiJoin`; without one, each row
/// costs a scan. A pipeline whose result does not depend on the row runs once.
final class PipelineLookupStage: JoinStage {
    /// What the join's field is compared with.
    enum Key {
        /// The values at `localField`.
        case field
        /// The pipeline's leading `$match` implies that the field equals this expression or, with
        /// `isArray`, one of its elements. The join only narrows what the `$match` is evaluated on.
        case expression(Int32, isArray: Bool)
    }

    struct Plan {
        let pipeline: Subpipeline
        let bindings: Bindings
        var join: (documents: EquiJoin, local: LocalValues, key: Key)?
        var isCorrelated: Bool = true
    }

    private let plan: Plan
    /// A copy that outlives the scratch memory.
    private let keyValue: RowBuffer
    /// The join serves the held row.
    private var isJoining: Bool = false
    /// `documents` holds the result for all rows.
    private var isCached: Bool = false

    /// `documents` is the last stage of the plan's pipeline.
    init(
        _ plan: Plan, _ documents: ListStage, _ target: Target, _ program: ExpressionProgram, stage number: Int, _ work: WorkClock
    ) {
        self.plan = plan
        keyValue = RowBuffer(work.context, for: "$lookup")
        super.init(target, documents, program, stage: number, work)
    }

    override func take(_ row: ValueBytes) throws(DocumentError) -> Flow {
        try held.append(row)
        try plan.bindings.evaluate(on: row)
        isJoining = try prepareJoin()
        isHolding = true
        return .stop
    }

    /// False if the join would miss documents that the `$match` accepts, or hide its error.
    private func prepareJoin() throws(DocumentError) -> Bool {
        guard let (join, local, key) = plan.join else { return false }
        guard case .expression(let expression, let isArray) = key else {
            try local.read(held.bytes)
            return true
        }
        let value: ValueBytes = try program.evaluate(expression, .none)
        guard value.isArray || !isArray else { return false }
        keyValue.release()
        try keyValue.append(value)
        if isArray { try local.read(keyValue.bytes, orNull: false) } else { try local.set(keyValue.bytes) }
        // Through an array, a path in an expression yields an array that no document holds as such.
        return join.field.segmentCount == 1 || !local.values.elements.contains(where: \.isArray)
    }

    override func resume() throws(DocumentError) -> Flow {
        if !isCached {
            guard try plan.pipeline.run(isJoining ? plan.join!.documents : nil, plan.join?.local) == .more else { return .pause }
            isCached = !plan.isCorrelated
        }
        return try handOn()
    }

    override func endRow() {
        guard !isCached else { return }
        plan.join?.documents.abandon()
        plan.pipeline.restart()
    }

    override func finish() { plan.join?.documents.finish() }

    override func restart() {
        isHolding = false
        held.release()
        endRow()
    }
}
