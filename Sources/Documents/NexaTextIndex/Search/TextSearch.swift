import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaSystem
import NexaText
import NexaWire

/// A running TEXT_SEARCH: the best documents by BM25 at one snapshot, ties in key order.
///
/// `TextRanking` yields candidates best first. Each is fetched and checked against the filter, its
/// expiry and the query's phrases until there are enough results, so all of these apply before the
/// limit. Confined to one thread at a time.
package final class TextSearch {
    package struct Report {
        package var indexName: String
        /// Segments searched, with those that hold unfolded deltas in memory.
        package var segmentCount: Int
        /// Terms of the query after the expansion of prefixes.
        package var termCount: Int
        /// The postings of those terms, and how many the search scored or probed.
        package var postingsTotal: Int
        package var postingsScored: Int
        /// The filter's plan, if the postings or the rejected candidates were so many that it was made.
        package var filterPlan: QueryPlan?
        /// Entries of other indexes that were read for the filter.
        package var entriesRead: Int
        /// Documents that were read, and those of them that passed the filter and the phrases.
        package var documentsRead: Int
        package var documentsMatched: Int
    }

    private static let shortPostingCountMax: Int = 200_000
    private static let shortDocumentCountMax: Int = 256

    package let context: WorkContext
    package var snapshot: Snapshot { plan.source.snapshot }
    package var lsn: LSN { snapshot.lsn }
    package var index: TextIndex { plan.source.index }
    package var query: TextQuery { plan.query }

    private let store: DocumentStore
    private let collection: Collection
    private let plan: TextPlan
    private let ranking: TextRanking
    private let filter: CompiledFilter
    private let ttlFilter: TTLFilter?
    private let shape: DocumentShape
    private let deadline: UInt64?
    private let limit: Int
    private let skip: Int
    private let resultByteCountMax: Int
    private var prefilter: TextPrefilter?
    private var progress = FilterProgress()
    private let queue: CandidateQueue
    private var documents = HeldDocuments()
    private var scores: [Double] = []
    private var readCount: Int = 0
    private var matchedCount: Int = 0
    private var rejectedCount: Int = 0
    private var filterMemory: MemoryReservation
    private var resultMemory: MemoryReservation

    init(
        _ store: DocumentStore, _ collection: Collection, _ spec: TextSearchSpec, at snapshot: Snapshot?, _ context: WorkContext
    ) throws(DocumentError) {
        // One more result shows the caller that the maximum has cut the ranking.
        if spec.limit != TextSearchSpec.limitMax + 1 { try Self.checkRange(spec.limit, of: "limit") }
        try Self.checkRange(spec.skip, of: "skip")
        let index: TextIndex = try collection.requireTextIndex()
        let query: TextQuery
        do throws(TextError) { query = try TextQuery(spec.text, schema: index.definition.schema, match: spec.match) } catch {
            throw DocumentError(.tooLarge, error.message, details: [.init("field", "text")])
        }
        var memory = MemoryReservation(context, for: "The filter")
        filter = try CompiledFilter.compile(spec.filter, shape: spec.shape, text: collection, reserving: &memory)
        filterMemory = memory
        resultMemory = MemoryReservation(context, for: "The text search")
        let source = try TextSource(
            store, index, at: snapshot ?? store.engine.makeSnapshot(atLeast: spec.atLeast), mayBlock: spec.mayBlock)
        plan = try TextPlan(query, source, context)
        if !spec.mayBlock, try !plan.prepare() { throw .mustOffload }
        ttlFilter = TTLFilter(of: collection, store.clock, snapshot)
        // A larger round costs little beside the fetches of candidates that a filter rejects.
        let surplus: Int = !filter.matchesEverything ? 16 : query.hasPhrases ? 3 : 1
        ranking = TextRanking(plan, expectedCount: (spec.limit + spec.skip) * surplus, scoreMin: spec.scoreMin)
        self.store = store
        self.collection = collection
        self.context = context
        (shape, deadline, limit, skip) = (spec.shape, spec.deadline, spec.limit, spec.skip)
        resultByteCountMax = spec.resultByteCountMax
        queue = CandidateQueue(collection)
    }

    private static func checkRange(_ value: Int, of name: String) throws(DocumentError) {
        guard !(0...TextSearchSpec.limitMax).contains(value) else { return }
        throw DocumentError(
            .badRequest, "'\(name)' of a text search must be 0 to \(TextSearchSpec.limitMax)",
            details: [.init("field", .string(name))])
    }

    /// Whether the search is expected to take less than half a millisecond. A filter or a phrase
    /// that rejects many candidates can make it longer; then a step pauses.
    package var isShort: Bool {
        plan.isPrepared && plan.postingCount <= Self.shortPostingCountMax && limit + skip <= Self.shortDocumentCountMax
    }

    /// Runs one step within the time budget. Never returns `full`.
    package func step(budget: StepBudget) throws(DocumentError) -> StepOutcome {
        var clock = StepClock(budget, deadline: deadline)
        _ = try clock.look(context)
        // A paused search pins no memtable.
        defer {
            queue.release()
            plan.source.reader.release()
        }
        while scores.count < limit {
            if prefilter == nil, !filter.matchesEverything, plan.postingCount >= TextPrefilter.eagerPostingCount {
                try planFilter()
            }
            if let prefilter {
                guard try prefilter.advance(rejectedCount: rejectedCount, &clock, context) else { return .paused }
                if prefilter.rejectsAll { break }
                if let keys: KeySubset = prefilter.takeSubset() {
                    try ranking.confine(to: keys, expectedCount: 3 * (limit + skip - matchedCount))
                }
            }
            if let (engineKey, score) = queue.first {
                guard try decide(engineKey, score, &clock) else { return .paused }
            } else if let outcome: StepOutcome = try fillQueue(&clock) {
                return outcome
            }
        }
        return .done
    }

    /// Takes about as many candidates as the search still needs. Returns nil if it has any.
    private func fillQueue(_ clock: inout StepClock) throws(DocumentError) -> StepOutcome? {
        let wanted: Int = min(MultiGet.countMax, limit + skip - matchedCount + rejectedCount / 8)
        defer { queue.lookUp(in: store.engine, at: snapshot) }
        while queue.count < wanted, queue.count == 0 || !ranking.isAtEndOfRound {
            switch try ranking.next() {
            case .done: return queue.count == 0 ? .done : nil
            case .working: if try clock.look(context) { return .paused }
            case .key(let key):
                if prefilter?.mayMatch(key) ?? true { queue.append(key, score: ranking.score) }
                if try clock.isTimeUp(after: 0, context) { return .paused }
            }
        }
        return nil
    }

    /// Fetches the first candidate and keeps it if it is a result. Returns false to pause.
    private func decide(_ engineKey: UnsafeRawBufferPointer, _ score: Double, _ clock: inout StepClock) throws(DocumentError)
        -> Bool
    {
        guard prefilter?.mayMatch(UnsafeRawBufferPointer(rebasing: engineKey[Collection.prefixByteCount...])) ?? true else {
            queue.removeFirst()
            return true
        }
        let found =
            if let document = queue.firstDocument { Optional(document) } else {
                try plan.source.reader.document(engineKey, at: lsn)
            }
        guard let document = found?.rebased(on: collection.revisionBase) else { throw index.damage }
        guard let passes: Bool = try progress.judge(document, by: filter, &clock, context) else { return false }
        defer { queue.removeFirst() }
        readCount += 1
        if !passes {
            try noteRejection()
        } else if ttlFilter?.includes(document.bytes) ?? true, !query.hasPhrases || query.matches(document.bytes) {
            matchedCount += 1
            if matchedCount > skip { try keep(document, score) }
        }
        // Analyzing a document costs far more than reading it.
        return try !clock.isTimeUp(after: document.bytes.count << (query.hasPhrases ? 4 : 0), context)
    }

    private func noteRejection() throws(DocumentError) {
        rejectedCount += 1
        if rejectedCount == TextPrefilter.planningCount, prefilter == nil { try planFilter() }
    }

    private func planFilter() throws(DocumentError) {
        var request = MatchRequest()
        (request.snapshot, request.mayBlock, request.mayUseCachedPlan) = (snapshot, plan.source.reader.mayBlock, false)
        let scan = try MatchScan(store, collection, filter, request)
        if !request.mayBlock { scan.noteUse() }
        prefilter = TextPrefilter(scan, filter, postingCount: plan.postingCount, context)
    }

    private func keep(_ document: DocumentView, _ score: Double) throws(DocumentError) {
        let needed: Int = documents.prepare(scores.count, for: document) + documents.byteCount
        guard needed <= resultByteCountMax else {
            throw DocumentError(
                .resultTooLarge,
                "The results of this search need more than \(resultByteCountMax >> 20) MiB: set a smaller 'limit'")
        }
        // The buffers grow by doubling.
        try resultMemory.grow(to: 2 * (needed + scores.count * (HeldDocuments.slotByteCount + 8)))
        documents.put(document, in: scores.count)
        if scores.isEmpty { scores.reserveCapacity(min(limit, 128)) }
        scores.append(score)
    }

    // MARK: Results

    /// The number of results, once a step has returned `done`. They are best first.
    package var resultCount: Int { scores.count }
    /// Valid while the search lives.
    package func key(at index: Int) -> UnsafeRawBufferPointer { documents.key(index) }
    package func score(at index: Int) -> Double { scores[index] }
    /// The document as stored; valid while the search lives.
    package func document(at index: Int) -> DocumentView { documents.document(index) }
    /// Appends the document of a result in the shape of the spec.
    package func appendDocument(at index: Int, to output: OutputBytes) { document(at: index).append(to: output, shape: shape) }

    package var report: Report {
        Report(
            indexName: index.definition.name, segmentCount: plan.segmentCount, termCount: plan.termCount,
            postingsTotal: plan.postingCount, postingsScored: ranking.scoredCount, filterPlan: prefilter?.plan,
            entriesRead: prefilter?.entryCount ?? 0, documentsRead: readCount, documentsMatched: matchedCount)
    }
}

extension DocumentWorker {
    /// Creates a text search: step it until `done`, then read its results. It reads at `snapshot`,
    /// if given. Throws NO_SUCH_INDEX unless the collection has a text index that is ready.
    package func makeTextSearch(
        _ collection: Collection, _ spec: TextSearchSpec, at snapshot: Snapshot? = nil
    ) throws(DocumentError) -> TextSearch {
        try TextSearch(store, collection, spec, at: snapshot, context)
    }
}
