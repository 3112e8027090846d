import NexaDocumentModel
import NexaDocuments
import NexaWire

/// The pipeline of an update: stages that make exactly one row of each.
final class UpdateStages: UpdatePipeline {
    static let allowed: [String] = ["$set", "$addFields", "$unset", "$project", "$replaceRoot", "$replaceWith"]

    let computedFields: ComputedFields
    private var chain: StageChain
    private let last: ResultStage

    fileprivate init(_ stages: ValueBytes, _ source: PipelineSource, now: Int64?, _ collation: Collation, _ context: WorkContext)
        throws(DocumentError)
    {
        var elements = ElementWalk(stages)
        var number: Int = 0
        while let element: ValueBytes = elements.next() {
            number += 1
            guard var walk = FieldWalk(element), walk.next(), !Self.allowed.contains(walk.name.text) else { continue }
            throw PipelineError.refuse(
                stage: number, printable(walk.name.text, characterCountMax: 100),
                "is not allowed in an update, which takes \(Self.allowed.joined(separator: ", "))")
        }
        let work = WorkClock(context, deadline: nil, collation)
        var compiler = PipelineCompiler(source, work: work, byteCountMax: .max)
        if let now { compiler.expressions = ExpressionCompiler(compiler.program, now: now) }
        compiler.isOptimized = false
        try compiler.compile(stages)
        computedFields = compiler.fields.computed
        last = ResultStage(work)
        chain = StageChain(compiler.stages + [last])
    }

    func apply(to row: ValueBytes) throws(DocumentError) -> ValueBytes {
        if try chain.first.take(row) != .more {
            // The caller holds the document's latch, so a pause is not taken.
            while try chain.run(isInputOver: false) != .open {}
        }
        return last.row.bytes
    }
}

/// Keeps the last row.
final class ResultStage: Stage {
    let row: RowBuffer

    override init(_ work: WorkClock) {
        row = RowBuffer(work.context)
        super.init(work)
    }

    override func take(_ made: ValueBytes) throws(DocumentError) -> Flow {
        row.release()
        try row.append(made)
        return .more
    }
}

/// What a `DocumentWorker` needs for updates by pipeline.
package struct UpdateStageCompiler: UpdatePipelineCompiler {
    private let store: DocumentStore

    package init(_ store: DocumentStore) { self.store = store }

    package func compile(
        _ stages: UnsafeRawBufferPointer, shape: DocumentShape, now: Int64?, collation: Collation, _ context: WorkContext
    ) throws(DocumentError) -> any UpdatePipeline {
        // No stage of an update reads a collection.
        let source = PipelineSource(
            store: store, database: "", catalog: store.catalog.view, shape: shape, transaction: nil, snapshot: nil,
            now: store.clock.microseconds())
        return try UpdateStages(stages, source, now: now, collation, context)
    }
}
