import NexaDocumentModel
import NexaQuery
import NexaWire

/// A stage of the rewritten pipeline, as EXPLAIN reports it.
struct ExplainedStage {
    let stage: MessagePackValue
    private var counter: RowCounter?
    private var sort: Node.Sort?
    private var pipelines: [[ExplainedStage]] = []

    init(_ stage: MessagePackValue) { self.stage = stage }

    /// Attaches counters to the node's stages, which must not be in a chain yet.
    static func all(of node: Node, _ compiled: PipelineCompiler.CompiledStage) -> [ExplainedStage] {
        var all = node.stages.map(ExplainedStage.init)
        for (index, stage) in zip(all.indices.reversed(), compiled.stages.reversed()) {
            stage.counter = RowCounter(stage.work)
            all[index].counter = stage.counter
        }
        if case .sort(let sort) = node.kind { all[0].sort = sort }
        all[0].pipelines = compiled.pipelines
        return all
    }

    /// `inputCount`: the rows of the stage if it is the pipeline's input, which has no counter.
    func encoded(inputCount: Int? = nil) -> MessagePackValue {
        var entries: [MessagePackValue.Entry] = [.init("stage", stage)]
        if let count = counter?.count ?? inputCount { entries.append(.init("rows", .int(Int64(count)))) }
        if let limit = sort?.limit { entries.append(.init("limit", .int(Int64(limit)))) }
        if let fields = sort?.fields {
            entries.append(.init("fields", .array(fields.map { .string(String(decoding: $0, as: UTF8.self)) })))
        }
        if !pipelines.isEmpty { entries.append(.init("pipelines", .array(pipelines.map { .array($0.map { $0.encoded() }) }))) }
        return .map(entries)
    }
}

/// Counts the rows between two stages, over all runs of their pipeline.
final class RowCounter: Stage {
    var count = 0

    override var ignoresOrder: Bool { next.ignoresOrder }

    override func take(_ row: ValueBytes) throws(DocumentError) -> Flow {
        count += 1
        return try next.take(row)
    }

    override func take(count: Int) {
        self.count += count
        next.take(count: count)
    }
}
