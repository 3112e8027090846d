import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaText
import NexaWire

/// From the logical plan to stages. Every written stage has been compiled before, so validation,
/// stage numbers and computed fields are those of the written pipeline. Only the nodes that a rule
/// has changed are compiled again.
extension PipelineCompiler {
    /// What a written stage or a node was compiled to.
    struct CompiledStage {
        var stages: [Stage] = []
        /// For EXPLAIN: the pipelines within it.
        var pipelines: [[ExplainedStage]] = []
        /// Of a written `$lookup`: what its rows hold, in case it is compiled again.
        var input: PipelineFields?
    }

    /// `written` is indexed by stage number, less one. `filter` is that of the written pipeline.
    mutating func optimize(
        _ plan: LogicalPlan, filter: ValueBytes, _ written: [CompiledStage], in place: Place
    ) throws(DocumentError) -> (filter: ValueBytes, stages: [Stage]) {
        let (indexes, constants) = (indexes ?? [], ConstantEvaluator(expressions, program))
        var optimizer = Optimizer(
            source.store.optimizations, collation: work.collation, indexes: { indexes.map(\.definition.keys) },
            succeeds: constants.succeeds)
        let wasRecompiling = program.isRecompiling
        program.isRecompiling = true
        defer { program.isRecompiling = wasRecompiling }
        let rewritten = optimizer.optimize(plan)
        if let error = constants.error { throw error }
        do throws(DocumentError) {
            return try lower(rewritten, filter: filter, written, in: place)
        } catch {
            // Merged filters can exceed the limits of one, and that of a scan refuses more bounds
            // on times.
            guard error.code == .badFilter else { throw error }
            optimizer.optimizations = Optimizations(
                disabling: Optimization.allCases.filter { $0 == .filterPushdown || !optimizer.optimizations.contains($0) })
            return try lower(optimizer.optimize(plan), filter: filter, written, in: place)
        }
    }

    private mutating func lower(
        _ plan: LogicalPlan, filter: ValueBytes, _ written: [CompiledStage], in place: Place
    ) throws(DocumentError) -> (filter: ValueBytes, stages: [Stage]) {
        var filter = filter
        if let scan = plan.scan, !scan.conjuncts.isEmpty {
            let merged = OutputBytes()
            merged.append(scan.mergedFilter)
            madeFilters.append(merged)
            filter = merged.bytes
            _ = try self.filter(filter, on: FilterSubject(documents: source.shape, text: TextSchema.placeholder))
        }
        var stages: [Stage] = []
        var explained: [ExplainedStage] = []
        if isExplained, plan.scan != nil, !filter.isEmpty {
            explained.append(ExplainedStage(["$match": (try? MessagePackValue(decoding: filter)) ?? .null]))
        }
        for node in plan.nodes {
            // A pinned `$sort` stands for the `TimeCheckStage` in front of the sort itself.
            if node.isPinned, node.name == "$sort" {
                stages.append(written[node.stage - 1].stages[0])
                continue
            }
            let compiled = try lower(node, written)
            (compiled.stages.first as? LookupStage)?.innerFields = node.innerFields
            stages += compiled.stages
            if isExplained { explained += ExplainedStage.all(of: node, compiled) }
        }
        // The order of ties must not depend on whether a filter was merged into the scan.
        if place == .request, plan.scan != nil, stages.first is MatchStage {
            (stages.first { !($0 is MatchStage) } as? SortStage)?.breaksTiesByKey = true
        }
        // EXPLAIN counts the rows of each stage, which the filter would change.
        if place == .request, !isExplained, source.store.optimizations.contains(.joinFilter),
            let start = stages.firstIndex(where: { $0 is LookupStage }),
            let filter = JoinFilterStage(before: stages[start...], work)
        {
            stages.insert(filter, at: start)
        }
        if plan.retainsKeyOrder { retainsKeyOrder = true }
        if isExplained { explainedPipelines.append(explained) }
        if place == .request { scan = plan.scan } else if place != .facet { joinedScan = plan.scan }
        return (filter, stages)
    }

    private mutating func lower(_ node: Node, _ written: [CompiledStage]) throws(DocumentError) -> CompiledStage {
        switch node.kind {
        case .sort(let sort):
            let stage = SortStage(
                SortSpec(keys: sort.keys, collation: work.collation), capacity: sort.limit ?? .max, byteCountMax: byteCountMax,
                source.engine, work)
            if let fields = sort.fields { stage.keep(fields, program) }
            return CompiledStage(stages: [stage])
        case _ where !node.isRewritten: return written[node.stage - 1]
        case .slice(let skip, let limit):
            return CompiledStage(stages: (skip > 0 ? [SkipStage(skip, work)] : []) + (limit.map { [LimitStage($0, work)] } ?? []))
        case .match(let conjuncts): return CompiledStage(stages: try matchStages(conjuncts))
        default: innerFilter = node.innerFilter
        }
        // The written stage has been counted.
        let (outer, counted) = (fields, nesting)
        (number, expressions.stage, nesting) = (node.stage, node.stage, 0)
        defer { (fields, nesting) = (outer, counted) }
        if node.name == "$lookup", let input: PipelineFields = written[node.stage - 1].input { fields.branch(from: input) }
        let argument = node.argument
        return try argument.span.withUnsafeBytes { argument throws(DocumentError) in try compileStage(node.name, argument) }
    }

    /// One stage for each run of conjuncts that were written together and name the same times.
    private mutating func matchStages(_ conjuncts: [Conjunct]) throws(DocumentError) -> [Stage] {
        var stages: [Stage] = []
        var rest = conjuncts[...]
        while let first = rest.first {
            let run = rest.prefix { $0.stage == first.stage && $0.timeNames == first.timeNames }
            rest = rest.dropFirst(run.count)
            (number, expressions.stage) = (first.stage, first.stage)
            let (bytes, firstNode) = (Conjunct.conjunction(run.map(\.filter)), program.nodes.count)
            let filter = try bytes.span.withUnsafeBytes { bytes throws(DocumentError) in
                try self.filter(bytes, on: FilterSubject(times: .named(first.timeNames)))
            }
            stages.append(MatchStage(filter, work))
            stages[stages.count - 1].nodes = firstNode..<program.nodes.count
        }
        return stages
    }
}
