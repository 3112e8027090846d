import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire

/// A running query: a scan of the key range that the filter implies, the filter on stored bytes, and what comes out of it.
///
///     scan ──► filter ──┬─► skip, limit ──► projection ──► output        (no sort: streams as it scans)
///                       ├─► sort ──► skip ──► projection ──► output         (sort: collects first, may spill)
///                       └─► count                                          (limit 0)
///
/// Without a sort, no document is kept. Work is bounded by the budget of each step, which one thread at a time runs; between
/// steps the cursor may change threads.
package final class QueryCursor: TriedRead {
    private enum Mode {
        case streaming, counting, collecting, popping
    }

    package let context: WorkContext
    /// Documents appended so far.
    package private(set) var returnedCount = 0
    /// Matches seen so far; with limit 0, once done, all matches.
    package var matchedCount: Int { matches.matchedCount }
    /// Documents that were read so far.
    package var scannedCount: Int { matches.scannedCount }
    /// Index entries that were read so far.
    package var entryCount: Int { matches.entryCount }
    /// If set, it gets each document and appends to the output in the cursor's place.
    package var encode: ((DocumentView, OutputBytes) throws(DocumentError) -> Void)?
    /// The query answers a page.
    package let isPage: Bool
    /// Once done: the token of the page behind this one; nil: there is none.
    package private(set) var nextPage: [UInt8]?
    /// Which documents the query reads, and how it orders the matches.
    package var plan: QueryPlan {
        var plan = matches.plan
        if !isSorted, plan.order == .key { plan.order = .none }
        return plan
    }
    /// The position that the query reads: an answer made from it may be sent when this is acknowledged.
    package var lsn: LSN { matches.lsn }
    package let collation: Collation

    private let engine: Engine
    private let matches: MatchScan
    /// Of a page: the fingerprint of the query, which is part of the page's token.
    private let fingerprint: UInt64
    /// The request names an order.
    private let isSorted: Bool
    /// What the documents are sorted by before their keys.
    private let sortKeys: [SortSpec.Key]
    /// The filter's `$near`, if it gives the order.
    private let near: NearCondition?
    /// Where the page begins.
    private let start: PagePosition?
    private let sortByteCountMax: Int
    /// Of a page: the token of the next one, once this one is full.
    private var endToken: [UInt8] = []
    private let projection: Projection?
    private let shape: DocumentShape
    private let deadline: UInt64?
    private let limit: Int
    private var skip: Int
    private var mode: Mode
    private var sorter: ExternalSort?
    /// Covers the compiled filter, its bounds and the projection.
    private var memory: MemoryReservation
    /// The filter as in the request, which each helper compiles; nil: the query uses no helpers.
    private let filterBytes: [UInt8]?

    package init(
        _ store: DocumentStore, _ collection: Collection, _ spec: QuerySpec, at snapshot: Snapshot?, _ context: WorkContext
    )
        throws(DocumentError)
    {
        self.context = context
        guard spec.skip >= 0 else { throw Self.negative("skip") }
        guard (spec.limit ?? 0) >= 0 else { throw Self.negative("limit") }
        var memory = MemoryReservation(context, for: "The filter")
        let filter = try CompiledFilter.compile(
            spec.filter, shape: spec.shape, text: collection, collation: spec.collation, reserving: &memory)
        projection = try Projection.compile(spec.projection, shape: spec.shape, filter: spec.filter, collation: spec.collation)
        if let byteCount: Int = projection?.byteCount, byteCount > 0 { try memory.grow(to: memory.byteCount + byteCount) }
        (shape, collation) = (spec.shape, spec.collation)
        deadline = spec.deadline
        limit = spec.limit ?? .max
        skip = spec.skip
        let sort = try SortSpec(spec.sort, collation: spec.collation)
        isSorted = sort != nil
        isPage = spec.page != nil
        // Pages need an order: without a sort, that of the keys.
        let order = sort.map { $0.isKeyOrder ? [] : $0.keys } ?? (isPage ? [] : nil)
        sortKeys = order ?? []
        fingerprint = isPage ? PagePosition.fingerprint(collection, spec.filter, sort, spec.collation) : 0
        near = sort == nil && limit != 0 ? filter.near : nil
        let start = try Self.start(spec, valueCount: near == nil ? sortKeys.count : 1) { [fingerprint] in
            $0 == fingerprint || $0 == PagePosition.verbatimFingerprint(collection, spec.filter, sort, spec.collation)
        }
        var request = MatchRequest()
        request.isNearestFirst = near != nil
        request.order = limit == 0 ? nil : order
        let wantedCount = saturatingSum(saturatingSum(limit, spec.skip), isPage ? 1 : 0)
        request.count = limit == 0 || wantedCount == .max ? nil : wantedCount
        (request.countsOnly, request.skipCount, request.mayReplan) = (limit == 0, spec.skip, true)
        if near == nil, !shape.contains(.addsRevision), let fields = projection?.fields {
            request.fields = fields + sortKeys.map { Array($0.path.name(0)) }
        }
        request.hint = spec.hint
        request.mayBlock = spec.mayBlock
        (request.weighsAll, request.isExplained) = (spec.isExplained, spec.isExplained)
        (request.atLeast, request.snapshot) = (spec.atLeast, snapshot)
        request.start = start
        request.context = context
        matches = try MatchScan(store, collection, filter, request)
        self.memory = memory
        filterBytes =
            context.parallelism != nil && store.optimizations.contains(.parallelScan)
                && spec.filter.count <= ParallelScan.requestByteCountMax ? Array(spec.filter) : nil
        engine = store.engine
        self.start = start
        sortByteCountMax = spec.sortByteCountMax
        mode = limit == 0 ? .counting : .streaming
        if !matches.isOrdered { beginSorting() }
    }

    package var triedScan: MatchScan? { projection?.isCostly == true ? nil : matches }

    /// The only run of a cached plan whose entries are the result, in order.
    var cachedRun: IndexRun? {
        guard matches.plan.isCached, !matches.plan.isFiltered, matches.plan.order == (isSorted ? .index : .none) else {
            return nil
        }
        return matches.indexScan.flatMap { $0.runs.count == 1 ? $0.runs[0] : nil }
    }

    private func beginSorting() {
        // Of a page, one more: it tells whether there is another page.
        let capacity = saturatingSum(saturatingSum(limit == .max ? limit : limit - returnedCount, skip), isPage ? 1 : 0)
        sorter = ExternalSort(
            SortSpec(keys: sortKeys, collation: collation), computing: matches.filter.availableFields, behind: start,
            capacity: capacity,
            byteCountMax: sortByteCountMax, context)
        mode = .collecting
    }

    /// Where the requested page begins; nil: at the first document.
    private static func start(
        _ spec: QuerySpec, valueCount: Int, isOwn: (_ fingerprint: UInt64) -> Bool
    ) throws(DocumentError) -> PagePosition? {
        guard let page = spec.page else { return nil }
        guard spec.limit != 0 else {
            throw DocumentError(.badRequest, "'limit' of a page must be 1 or more", details: [.init("field", "limit")])
        }
        if case .behindKey(let key) = page { return PagePosition(behind: key) }
        guard case .behind(let token) = page else { return nil }
        guard spec.skip == 0 else {
            throw DocumentError(
                .badRequest, "'skip' is only allowed on the first page: later pages resume from the cursor",
                details: [.init("field", "skip")])
        }
        return try PagePosition(token, valueCount: valueCount, isOwn: isOwn)
    }

    private static func negative(_ field: String) -> DocumentError {
        DocumentError(.badRequest, "'\(field)' must be 0 or more", details: [.init("field", .string(field))])
    }

    /// Appends whole documents to `output`, without a list header, until the budget or the matches are used up. Answers how many
    /// and why it ended. TIMEOUT, CANCELLED and damage are thrown; documents appended by earlier steps stay valid.
    package func next(into output: OutputBytes, budget: StepBudget) throws(DocumentError) -> (count: Int, outcome: StepOutcome) {
        var clock = StepClock(budget, deadline: deadline)
        // Every step reads the clock at least once, so that a query in many short steps cannot run past its deadline.
        _ = try clock.look(context)
        let before = returnedCount
        matches.reconsider()
        if mode == .streaming, !matches.isOrdered { beginSorting() }
        considerHelpers()
        let outcome: StepOutcome
        switch mode {
        case .streaming: outcome = try stream(into: output, budget, &clock)
        case .counting: outcome = try matches.count(&clock, context)
        case .collecting: outcome = try collect(into: output, budget, &clock)
        case .popping: outcome = try pop(into: output, budget, &clock)
        }
        return (returnedCount - before, outcome)
    }

    /// Releases the engine's memtables and tables while the stream waits; the next step goes on at the same place of the same
    /// snapshot.
    package func park() { matches.park() }

    /// Helpers pay only if they leave out most documents.
    private func considerHelpers() {
        guard let filterBytes, mode != .popping, mode == .counting || sorter?.cutoff != nil || matches.isSelective,
            matches.isDivisible(context)
        else { return }
        let cutoff: () -> SortBound? = { [weak sorter] in sorter?.copyCutoff() }
        let now: Int64? = matches.filter.expressions?.evaluator?.now
        matches.divide(engine, context, cutoff: cutoff) {
            [mode, shape, sortKeys, collation, text = matches.textSchema]
            (context: WorkContext) throws(DocumentError) -> (
                CompiledFilter, (any MorselEncoder)?
            ) in
            let filter: CompiledFilter = try filterBytes.span.withUnsafeBytes { bytes throws(DocumentError) in
                try CompiledFilter.compile(
                    bytes, shape: shape, text: text, expressions: now.map { ExpressionFilter(context, now: $0, collation) },
                    collation: collation)
            }
            guard mode == .collecting else { return (filter, mode == .counting ? nil : DocumentEncoder(nil)) }
            let keys: [SortSpec.Key] = sortKeys.map { key in
                SortSpec.Key(path: key.path.text.withUnsafeBytes { FieldPath($0) } ?? key.path, isDescending: key.isDescending)
            }
            let sorter = ExternalSort(
                SortSpec(keys: keys, collation: collation), computing: filter.availableFields, capacity: 0, context)
            return (filter, DocumentEncoder(sorter))
        }
    }

    /// Calls `body` for the next matches, whichever thread has found them.
    @inline(__always)
    private func eachMatch(
        _ clock: inout StepClock, _ body: (DocumentView) throws(DocumentError) -> StepOutcome?
    ) throws(DocumentError) -> StepOutcome {
        try matches.each(
            &clock, context, replaying: { (record) throws(DocumentError) in try body(DocumentEncoder.document(record)) }, body)
    }

    // MARK: Modes

    private func stream(
        into output: OutputBytes, _ budget: StepBudget, _ clock: inout StepClock
    ) throws(DocumentError) -> StepOutcome {
        guard returnedCount < limit || isPage else { return .done }
        guard try matches.skip(&skip, &clock, context) else { return .paused }
        let room = OutputRoom(budget, output, returnedCount)
        return try eachMatch(&clock) { (view) throws(DocumentError) in
            if skip > 0 {
                skip -= 1
                return nil
            }
            if returnedCount == limit {
                // Only a page reads on behind its limit. There is another match, so this is not the last page.
                nextPage = endToken
                return .done
            }
            try emit(view, to: output)
            if returnedCount == limit {
                guard isPage else { return .done }
                endToken =
                    near.map { PagePosition.token(fingerprint, behind: view, $0) }
                    ?? PagePosition.token(fingerprint, behind: view, sortKeys, collation)
                return nil
            }
            return room.isUsedUp(output, returnedCount) ? .full : nil
        }
    }

    private func collect(
        into output: OutputBytes, _ budget: StepBudget, _ clock: inout StepClock
    ) throws(DocumentError) -> StepOutcome {
        let sorter = sorter!
        while true {
            guard try resume(sorter, &clock) else { return .paused }
            let outcome = try eachMatch(&clock) { (view) throws(DocumentError) in
                try sorter.offer(view)
                return sorter.isPending ? .full : nil
            }
            if outcome == .paused { return .paused }
            if outcome == .done { break }
        }
        matches.park()
        sorter.finish()
        mode = .popping
        return try pop(into: output, budget, &clock)
    }

    private func resume(_ sorter: ExternalSort, _ clock: inout StepClock) throws(DocumentError) -> Bool {
        try sorter.resume { (byteCount) throws(DocumentError) in try clock.isTimeUp(after: byteCount, context) }
    }

    private func pop(
        into output: OutputBytes, _ budget: StepBudget, _ clock: inout StepClock
    ) throws(DocumentError) -> StepOutcome {
        guard let sorter else { return .done }
        guard try resume(sorter, &clock) else { return .paused }
        let room = OutputRoom(budget, output, returnedCount)
        while returnedCount < limit, let record = sorter.current {
            if skip > 0 { skip -= 1 } else { try emit(record.document, to: output) }
            if isPage, returnedCount == limit {
                endToken = PagePosition.token(fingerprint, key: record.key, valueCount: record.valueCount, record.value)
            }
            try sorter.advance()
            if room.isUsedUp(output, returnedCount) { return .full }
            if try clock.isTimeUp(after: record.bytes.count, context) { return .paused }
        }
        if isPage, sorter.current != nil { nextPage = endToken }
        self.sorter = nil
        return .done
    }

    @inline(__always)
    private func emit(_ view: DocumentView, to output: OutputBytes) throws(DocumentError) {
        if let encode {
            try encode(view, output)
        } else if let projection {
            try projection.append(view, to: output, shape: shape)
        } else {
            view.append(to: output, shape: shape)
        }
        returnedCount += 1
    }

    package static func damage(_ key: UnsafeRawBufferPointer) -> DocumentError {
        DocumentError(.corruption, "The stored document '\(key.idText)' is empty; run `nexadb check`")
    }
}

/// How much a step may still append.
private struct OutputRoom {
    private let countEnd: Int
    private let byteEnd: Int

    init(_ budget: StepBudget, _ output: OutputBytes, _ returnedCount: Int) {
        countEnd = saturatingSum(returnedCount, budget.documentCountMax)
        byteEnd = saturatingSum(output.byteCount, budget.byteCountMax)
    }

    @inline(__always)
    func isUsedUp(_ output: OutputBytes, _ returnedCount: Int) -> Bool {
        returnedCount >= countEnd || output.byteCount >= byteEnd
    }
}

/// The sum of two numbers that are not negative, at most `Int.max`.
private func saturatingSum(_ left: Int, _ right: Int) -> Int {
    let (sum, overflow) = left.addingReportingOverflow(right)
    return overflow ? .max : sum
}
