import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaSystem
import NexaWire

/// A running AGGREGATE: the documents that its scan finds, and what its stages make of them.
///
///     documents ─► filter ─► stage ─► stage ─► ... ─► output
///
/// Documents are read only while no stage has rows left to hand on. Stages that need all rows first spill when work memory is
/// short. One thread at a time runs a step.
package final class Aggregation: TriedRead {
    private var matches: MatchScan?
    /// Replaces `matches` if the pipeline begins with a search.
    private let input: (any PipelineInput)?
    /// Is tried before `matches` if the pipeline begins with a `$sample`.
    private var seek: RandomSeek?
    private var isSearched: Bool = false
    private var isInputOver: Bool
    private var chain: StageChain
    private let output: OutputStage
    let work: WorkClock
    /// Of a last stage that is `$out` or `$merge`, which is not in the chain.
    let destination: Destination?
    let computed: ComputedFields
    /// The collections whose documents enter the pipeline as rows; only with a `destination`.
    let origins: [Collection]
    private var rows: DocumentRows
    /// The joins at the beginning of the pipeline, if it needs all their rows, and the documents
    /// or entries that the scan is expected to read.
    private var leading: (joins: [LookupStage], readCount: Int) = ([], 0)
    let source: PipelineSource
    /// The first stage that depends on the order of the rows. Helpers run those before it.
    private var ordered: Stage?
    /// The scan counts its matches, and the first stage takes their number.
    private let countsOnly: Bool
    /// The stage for which the scan may skip matches without reading them.
    private let skip: SkipStage?
    private let explained: [ExplainedStage]
    /// The pipeline as in the request, which each helper compiles, and all else that decides its
    /// rewriting; nil: it uses no helpers.
    private let pipeline: (bytes: [UInt8], indexes: [Index]?, isHinted: Bool, anyOrder: Bool, byteCount: Int)?
    /// The log position at which the documents are read: an answer made from them may be sent when it is acknowledged.
    package let lsn: LSN
    /// A scan keeps key order although no stage asks for it, which `AggregateSpec.anyOrder` spares.
    package let retainsKeyOrder: Bool

    package var context: WorkContext { work.context }
    /// Rows appended so far.
    package var returnedCount: Int { output.count }
    /// Documents read so far, in all collections.
    package var scannedCount: Int {
        (matches?.scannedCount ?? input?.examinedCount ?? 0) + (seek?.examinedCount ?? 0) + work.joinedDocumentCount
    }
    /// Those that the scan's filter has not rejected.
    package var neededCount: Int { scannedCount - (matches.map { $0.scannedCount - $0.matchedCount } ?? 0) }
    /// The documents that have passed the scan's filter.
    package var filteredCount: Int { matches?.matchedCount ?? neededCount }
    /// How it finds its documents; nil without a collection.
    package var searchPlan: QueryPlan? { matches?.plan }
    /// Index entries read so far.
    package var entryCount: Int { (matches?.entryCount ?? 0) + work.joinedEntryCount }
    /// With `AggregateSpec.isExplained`: the rewritten stages, and their rows so far.
    package var explainedStages: [MessagePackValue] { explained.map { $0.encoded(inputCount: matches?.matchedCount) } }
    package var triedScan: MatchScan? { matches }
    package var collation: Collation { work.collation }

    /// Without a collection there are no documents.
    package init(_ worker: DocumentWorker, _ collection: Collection?, _ spec: AggregateSpec) throws(DocumentError) {
        work = WorkClock(worker.context, deadline: spec.deadline, spec.collation)
        work.mayBlock = spec.mayBlock
        let source = try PipelineSource(worker, collection, spec)
        var compiler = PipelineCompiler(source, work: work, byteCountMax: spec.stageByteCountMax)
        compiler.indexes = collection?.secondaryIndexes
        (compiler.isHinted, compiler.isExplained) = (spec.hint != nil, spec.isExplained)
        compiler.anyOrder = spec.anyOrder
        try compiler.compile(spec.pipeline)
        retainsKeyOrder = compiler.retainsKeyOrder
        (countsOnly, explained) = (compiler.scan?.countsOnly == true, compiler.explainedPipelines.last ?? [])
        (computed, destination) = (compiler.fields.computed, compiler.destination)
        origins = destination == nil ? [] : ([collection] + compiler.unions.map(\.collection)).compactMap { $0 }
        output = OutputStage(nesting: compiler.nesting, work)
        chain = StageChain(compiler.stages + [output])
        skip = SkipStage.served(by: compiler.scan, among: chain.stages)
        rows = DocumentRows(computing: computed, fields: compiler.scan?.fields, for: chain.first)
        self.source = source
        let isCopied: Bool =
            worker.context.parallelism != nil && worker.store.optimizations.contains(.parallelScan)
            && spec.pipeline.count <= ParallelScan.requestByteCountMax
        pipeline =
            isCopied && !spec.isExplained
            ? (Array(spec.pipeline), compiler.indexes, compiler.isHinted, spec.anyOrder, compiler.program.codeByteCount) : nil
        input = spec.input
        if let collection, input == nil {
            matches = try source.matches(
                collection, compiler.scanFilter(text: collection), sort: compiler.firstSort, hint: spec.hint,
                needs: compiler.scan, isExplained: spec.isExplained, context: worker.context)
        } else {
            matches = nil
        }
        isInputOver = matches == nil && input == nil
        lsn = max(source.snapshot!.lsn, input?.lsn ?? 0)
        if let matches, let collection, spec.hint == nil {
            seek = RandomSeek(replacing: matches, of: collection, for: chain.first, computed, source)
        }
        if let matches, let collection, case let joins = chain.exhaustiveJoins, !joins.isEmpty {
            let isWhole = if case .collection = matches.plan.access { true } else { false }
            leading = (joins, matches.plan.estimate ?? (isWhole ? source.documentCount(of: collection) : 0))
        }
    }

    /// Appends whole rows to `output`, without a list header, until the budget or the rows are used up: as `QueryCursor.next`.
    package func next(into target: OutputBytes, budget: StepBudget) throws(DocumentError) -> (count: Int, outcome: StepOutcome) {
        try work.begin(budget)
        if let input, !isSearched {
            isSearched = try input.step(budget: budget) == .done
            guard isSearched else { return (0, .paused) }
        }
        let before = output.count
        output.begin(target, budget)
        defer { output.end() }
        while true {
            switch try chain.run(isInputOver: isInputOver) {
            case .full: return (output.count - before, .full)
            case .paused: return (output.count - before, .paused)
            case .done:
                park()
                return (output.count - before, .done)
            case .open:
                if try read() == .paused || (work.isStepOver && !output.isPending) { return (output.count - before, .paused) }
            }
        }
    }

    private func read() throws(DocumentError) -> StepOutcome {
        if let input { return try read(input) }
        if let outcome = try seek?.read() {
            isInputOver = outcome == .done
            return outcome
        }
        var clock = work.restOfStep
        if matches!.reconsider() { (chain.first as? SortStage)?.follow(matches!) }
        if !leading.joins.isEmpty { extrapolate() }
        considerHelpers()
        if countsOnly { return try count(&clock) }
        if let skip, try !skip.pass(matches!, &clock, behind: chain.first as? SortStage) { return .paused }
        let (first, ordered, work) = (chain.first, ordered ?? chain.first, work)
        let outcome = try matches!.each(
            &clock, work.context,
            replaying: { record throws(DocumentError) in try ordered.replay(record) == .stop || work.isStepOver ? .full : nil },
            { view throws(DocumentError) in
                try first.take(rows.row(of: view)) == .stop || work.isStepOver ? .full : nil
            })
        rows.release()
        if outcome == .done {
            isInputOver = true
            matches!.park()
        }
        return outcome
    }

    private func count(_ clock: inout StepClock) throws(DocumentError) -> StepOutcome {
        guard try matches!.count(&clock, context) == .done else { return .paused }
        chain.first.take(count: matches!.matchedCount)
        isInputOver = true
        matches!.park()
        return .done
    }

    private func read(_ input: any PipelineInput) throws(DocumentError) -> StepOutcome {
        while let row: DocumentView = input.nextRow() {
            if try chain.first.take(rows.row(of: row)) == .stop { return .full }
            if try work.isTimeUp(after: row.bytes.count) { return .paused }
        }
        isInputOver = true
        return .done
    }

    /// Tells the leading joins how much of the scan is left.
    private func extrapolate() {
        let doneCount = max(1, matches!.scannedCount, matches!.entryCount)
        for join in leading.joins { join.remaining = Double(leading.readCount - doneCount) / Double(doneCount) }
    }

    private func considerHelpers() {
        guard let pipeline, matches!.isDivisible(context), let ordered = chain.stages.first(where: { !$0.isStateless }),
            countsOnly || ordered.needsFewBytes || matches!.isSelective
                || (ordered as? LookupStage)?.rowCount ?? .max <= matches!.scannedCount / 4
        else { return }
        self.ordered = ordered
        let (countsOnly, isSorted) = (countsOnly, (chain.first as? SortStage)?.isPassing == true)
        let stateless = chain.stages.prefix { $0 !== ordered }
        let cutoff: () -> SortBound? = { [sort = ordered as? SortStage] in sort?.copyCutoff() }
        matches!.divide(source.engine, context, encoderByteCount: pipeline.byteCount, cutoff: cutoff) {
            [source, computed, collation = work.collation, text = matches!.textSchema] (context: WorkContext)
                throws(DocumentError) -> (
                    CompiledFilter, (any MorselEncoder)?
                ) in
            let work = WorkClock(context, deadline: nil, collation)
            var compiler = PipelineCompiler(source, work: work, byteCountMax: .max)
            (compiler.indexes, compiler.isHinted, compiler.anyOrder) = (pipeline.indexes, pipeline.isHinted, pipeline.anyOrder)
            let filter: CompiledFilter = try pipeline.bytes.span.withUnsafeBytes { pipeline throws(DocumentError) in
                try compiler.compile(pipeline)
                return try compiler.scanFilter(text: text)
            }
            compiler.firstSort?.isPassing = isSorted
            for case (let copy as LookupStage, let join as LookupStage) in zip(compiler.stages, stateless) {
                copy.shareTable(of: join)
            }
            return (
                filter,
                countsOnly ? nil : PipelineEncoder(compiler.stages, computing: computed, fields: compiler.scan?.fields, work)
            )
        }
    }

    /// Releases the engine's memory while the stream waits.
    package func park() {
        matches?.park()
        seek?.park()
        chain.park()
    }
}

extension DocumentWorker {
    /// A pipeline over the documents of `collection`; nil: over no documents.
    package func makeAggregation(_ collection: Collection?, _ spec: AggregateSpec) throws(DocumentError) -> Aggregation {
        let aggregation: Aggregation = try Aggregation(self, collection, spec)
        if let destination = aggregation.destination {
            throw destination.refuse(
                "writes, and AGGREGATE only reads: send the pipeline as MATERIALIZE (`materialize` in the clients)")
        }
        return aggregation
    }
}
