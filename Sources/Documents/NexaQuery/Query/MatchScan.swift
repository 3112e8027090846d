import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaText
import NexaWire

/// The documents of a source that match a filter, one after the other, in steps. Confined to one
/// thread at a time.
package final class MatchScan {
    enum Source {
        case collection(CollectionScan)
        case index(IndexScan)
        case keys(KeyScan)
        case near(NearScan)
    }

    private var source: Source
    let filter: CompiledFilter
    /// Which documents are read, and in which order they come. `reconsider` may change it.
    package private(set) var plan: QueryPlan
    var replanning: Replanning?
    /// The entries that were read for a replaced scan, or to find the expired documents.
    var earlierEntryCount = 0
    /// `MatchRequest.count`, for a scan of indexes.
    var wantedCount = Int.max
    /// A larger document throws `mustOffload`: an event loop cannot pause within one.
    var documentByteCountMax = Int.max
    var rejectedRanges: IndexRanges?
    /// `MatchRequest.fields`, if a collection scan may reduce its documents to them.
    var fields: [[UInt8]]?
    /// The `readCount` at which a collection scan next asks `BatchChoice`, and at which it pauses so
    /// that its caller can `divide` it.
    private var batchReviewCount = BatchChoice.firstDocumentCount
    private var divisionCount = Int.max
    private let ttlFilter: TTLFilter?
    private let revisionBase: RevisionBase
    /// Every entry of the source is a match, so they can be counted or skipped without their
    /// documents.
    private var isCountable: Bool
    private var progress = FilterProgress()
    private var parallel: ParallelScan?
    /// Matches seen so far.
    package private(set) var matchedCount = 0
    private var readCount = 0
    /// Documents that were read so far.
    package var scannedCount: Int { readCount + (indexScan?.scannedCount ?? 0) }

    init(
        _ source: Source, of collection: Collection, _ filter: CompiledFilter, _ plan: QueryPlan, _ ttlFilter: TTLFilter?,
        isCountable: Bool = false
    ) {
        revisionBase = collection.revisionBase
        self.source = source
        self.filter = filter
        self.plan = plan
        self.ttlFilter = ttlFilter
        self.isCountable = isCountable
    }

    /// Its documents are read through a `DocumentBatch`.
    package var isBatched: Bool { if case .collection(let scan) = source { scan.fields != nil } else { false } }

    /// The documents come in the order that was asked for.
    package var isOrdered: Bool {
        if case .near = source { true } else { plan.order != .memory }
    }

    /// What a helper compiles its copy of the filter with: the collection's index may have changed.
    package var textSchema: (any TextSchemaSource)? { filter.text?.query.schema }

    /// The scan was planned without the order that the caller needs.
    func requireSort() { plan.order = .memory }

    package var lsn: LSN {
        switch source {
        case .collection(let scan): scan.lsn
        case .index(let scan): scan.snapshot.lsn
        case .keys(let scan): scan.snapshot.lsn
        case .near(let scan): scan.snapshot.lsn
        }
    }

    /// Replaces a plan that does far more work than expected, or stops sorting ties that are too
    /// many; to be called between two steps. The matches so far were the first in order, but the
    /// rest may need a sort (`isOrdered`). Returns whether the plan has changed.
    @discardableResult
    package func reconsider() -> Bool {
        let needsSort = indexScan?.needsSort == true
        if needsSort { (indexScan!.needsSort, plan.order) = (false, .memory) }
        guard let replanning else { return needsSort }
        let candidate = replanning.takeAlternative()
        if var candidate {
            let (scans, old) = (replanning.scans, plan)
            // A sort that has begun takes all that the scan returns, so the scan has to end by itself.
            if old.order == .memory, candidate.isOrdered, !candidate.isCollectionScan, scans.requirements.topCount != nil,
                scans.requirements.order != nil
            {
                candidate = candidate.presorting
            }
            (earlierEntryCount, readCount) = (entryCount, scannedCount)
            park()
            source = scans.source(of: candidate, scans.statistics.engine.makeReader(for: scans.statistics.snapshot))
            (plan, progress, isCountable) = (scans.plan(of: candidate), FilterProgress(), false)
            plan.notes = old.notes
            plan.replaced = QueryPlan.Rejected(access: old.access, estimate: old.estimate ?? 0)
            // A sort that has begun needs the other matches too.
            if old.order == .memory { plan.order = .memory }
            noteUse()
        }
        if replanning.isOver { self.replanning = nil }
        return needsSort || candidate != nil
    }

    /// Releases the engine's memory between two steps.
    package func park() {
        switch source {
        case .collection(let scan): scan.park()
        case .index(let scan): scan.park()
        case .keys(let scan): scan.park()
        case .near(let scan): scan.park()
        }
        parallel?.park()
    }

    /// Where the documents come from, if that is an index.
    package var indexScan: IndexScan? {
        if case .index(let scan) = source { scan } else { nil }
    }

    /// Index entries that include all matches: those of the plan or, if a collection scan was
    /// cheaper, those of the narrowest plan that it beat.
    package var indexRanges: IndexRanges? {
        indexScan.flatMap { IndexRanges($0.runs, estimate: plan.estimate ?? 1) } ?? rejectedRanges
    }

    /// Index entries that were read so far.
    package var entryCount: Int {
        switch source {
        case .collection: earlierEntryCount
        case .index(let scan): earlierEntryCount + scan.entryCount
        case .keys(let scan): scan.entryCount
        case .near(let scan): scan.order.entryCount
        }
    }

    /// Goes on counting the matches. Where index entries are enough to count, no document is read.
    package func count(_ clock: inout StepClock, _ context: WorkContext) throws(DocumentError) -> StepOutcome {
        if isCountable, case .keys(let scan) = source {
            return try scan.countKeys(into: &matchedCount, &clock, context) ? .done : .paused
        }
        guard isCountable, case .index(let scan) = source else {
            defer { if let scan = indexScan { matchedCount += exchange(&scan.certainCount, with: 0) } }
            return try each(&clock, context, replaying: { _ in nil }, { _ in nil })
        }
        return try scan.pass(&matchedCount, countMax: .max, &clock, context) ? .done : .paused
    }

    /// Passes up to `count` of the next matches if that needs no documents, and subtracts them from
    /// it. False: time is up.
    package func skip(_ count: inout Int, _ clock: inout StepClock, _ context: WorkContext) throws(DocumentError) -> Bool {
        guard count > 0, isCountable, isOrdered, case .index(let scan) = source else { return true }
        var passedCount = 0
        defer { (count, matchedCount) = (count - passedCount, matchedCount + passedCount) }
        return try scan.pass(&passedCount, countMax: count, &clock, context)
    }

    // MARK: Helpers

    /// So few documents match that helpers save more than copying the matches costs.
    package var isSelective: Bool { matchedCount <= scannedCount / 4 }

    /// Whether the scan has run for long enough that `divide` pays, and a helper is free.
    package func isDivisible(_ context: WorkContext) -> Bool {
        guard parallel == nil, replanning == nil, case .collection = source, let parallelism = context.parallelism else {
            return false
        }
        if case .keys = plan.access { return false }
        return scannedCount >= parallelism.serialDocumentCount && context.mayStartHelper
    }

    /// Lets helpers scan ahead. From now on the matches have to be read by `each(_:_:replaying:_:)`.
    /// `copy` makes a helper's filter and encoder, which takes `encoderByteCount` once compiled.
    package func divide(
        _ engine: Engine, _ context: WorkContext, encoderByteCount: Int = 0, cutoff: @escaping () -> SortBound? = { nil },
        copy: @escaping (WorkContext) throws(DocumentError) -> (CompiledFilter, (any MorselEncoder)?)
    ) {
        guard case .collection(let scan) = source, let parallelism = context.parallelism else { return }
        parallel = ParallelScan(
            engine, scan, filterByteCount: filter.byteCount + encoderByteCount, parallelism, context, cutoff: cutoff
        ) {
            [ttlFilter, revisionBase] (scan: CollectionScan, context: WorkContext) throws(DocumentError) -> MorselWorker in
            let (filter, encoder) = try copy(context)
            return MorselWorker(scan, revisionBase, filter, ttlFilter, encoder, context)
        }
    }

    /// As the other `each`, but for the matches that a helper has found, `replay` gets its records.
    @inline(__always)
    package func each(
        _ clock: inout StepClock, _ context: WorkContext,
        replaying replay: (UnsafeRawBufferPointer) throws(DocumentError) -> StepOutcome?,
        _ body: (DocumentView) throws(DocumentError) -> StepOutcome?
    ) throws(DocumentError) -> StepOutcome {
        let parallel: ParallelScan? = parallel
        let serialCount = context.parallelism?.serialDocumentCount ?? 0
        divisionCount = parallel == nil && readCount < serialCount ? serialCount : .max
        parallel?.resume()
        defer { parallel?.pause() }
        while true {
            if let morsel = parallel?.replayed {
                while let record = morsel.nextRecord() {
                    readCount += record.scannedCount
                    matchedCount += record.matchedCount
                    if let outcome = try replay(record.bytes) { return outcome }
                    if try clock.isTimeUp(after: record.bytes.count, context) { return .paused }
                }
                readCount += morsel.scannedCount
                matchedCount += morsel.matchedCount
                parallel?.replayed = nil
            }
            let outcome: StepOutcome = try each(&clock, context, body)
            guard outcome == .done, let parallel, parallel.advance(scannedCount: scannedCount) else { return outcome }
            if try clock.look(context) { return .paused }
        }
    }

    // MARK: Reading

    /// Goes on: calls `body` for every match and moves behind it, until `body` answers an outcome.
    @inline(__always)
    package func each(
        _ clock: inout StepClock, _ context: WorkContext, _ body: (DocumentView) throws(DocumentError) -> StepOutcome?
    ) throws(DocumentError) -> StepOutcome {
        if context.parallelism != nil { indexScan?.allowHelpers(context) }
        switch source {
        case .collection(let scan):
            if scan.fields == nil {
                let outcome = try each(in: scan, &clock, context, body)
                if scan.fields == nil { return outcome }
            }
            return try each(batchedIn: scan, &clock, context, body)
        case .index(let scan): return try each(in: scan, &clock, context, body)
        case .keys(let scan): return try each(in: scan, &clock, context, body)
        case .near(let scan): return try each(nearest: scan, &clock, context, body)
        }
    }

    @inline(never)
    private func each(
        batchedIn scan: CollectionScan, _ clock: inout StepClock, _ context: WorkContext,
        _ body: (DocumentView) throws(DocumentError) -> StepOutcome?
    ) throws(DocumentError) -> StepOutcome {
        try each(in: BatchedScan(scan), &clock, context, body)
    }

    /// Gives the collection scan its `fields` if that pays for documents like `sample`.
    @inline(never)
    private func beginsBatches(sample: ValueBytes) -> Bool {
        batchReviewCount = fields == nil ? .max : 4 * readCount
        guard let fields, case .collection(let scan) = source else { return false }
        scan.fields = BatchChoice.fields(
            fields, filter, ttlFilter, sample: sample, matchShare: Double(matchedCount) / Double(readCount))
        return scan.fields != nil
    }

    /// Not inlined, so that the loops of other scans do not grow.
    @inline(never)
    private func each(
        nearest scan: NearScan, _ clock: inout StepClock, _ context: WorkContext,
        _ body: (DocumentView) throws(DocumentError) -> StepOutcome?
    ) throws(DocumentError) -> StepOutcome {
        defer { readCount += scan.takeScannedCount() }
        return try each(in: scan, &clock, context, body)
    }

    /// Reads one more document, however long that takes, and answers its key. Calls `body` with the document if it matches. Nil:
    /// there are no more documents.
    func next(_ body: (DocumentView) throws(DocumentError) -> Void) throws(DocumentError) -> [UInt8]? {
        switch source {
        case .collection(let scan): try scan.fields == nil ? next(in: scan, body) : next(in: BatchedScan(scan), body)
        case .index(let scan): try next(in: scan, body)
        case .keys(let scan): try next(in: scan, body)
        case .near(let scan): try next(in: scan, body)
        }
    }

    private func next<Documents: DocumentSource>(
        in source: Documents, _ body: (DocumentView) throws(DocumentError) -> Void
    ) throws(DocumentError) -> [UInt8]? {
        guard let documents = try source.seek() else { return nil }
        while documents.isValid && documents.isSkipped { try source.advance(documents) }
        guard documents.isValid else { return nil }
        let key = Array(documents.documentKey)
        guard let view = documents.document?.rebased(on: revisionBase) else { throw QueryCursor.damage(documents.documentKey) }
        if try filter.evaluate(view), ttlFilter?.includes(view.bytes) ?? true { try body(view) }
        progress = FilterProgress()
        try source.advance(documents)
        return key
    }

    @inline(__always) private func each<Documents: DocumentSource>(
        in source: Documents, _ clock: inout StepClock, _ context: WorkContext,
        _ body: (DocumentView) throws(DocumentError) -> StepOutcome?
    ) throws(DocumentError) -> StepOutcome {
        guard let documents = try source.seek() else { return .done }
        // Its reference is counted once, not for each document.
        let filter = filter
        // All entries of the index are matches, so the filter need not be evaluated.
        let isCertain = !plan.isFiltered
        let replanning = replanning
        let isCollectionScan = Documents.self == CollectionScan.self || Documents.self == BatchedScan.self
        while documents.isValid {
            if let replanning, documents.isSkipped || replanning.tick(),
                replanning.check(documentCount: scannedCount, entryCount: entryCount, matchedCount: matchedCount)
            {
                return .paused
            }
            let byteCount = documents.byteCount
            if try clock.isTimeUp(after: byteCount + documents.takeWork(), context) { return .paused }
            if isCollectionScan, readCount >= divisionCount { return .paused }
            if documents.isSkipped {
                if documents.needsSort { return .paused }
                try source.advance(documents)
                continue
            }
            if byteCount > documentByteCountMax { throw .mustOffload }
            guard let view = documents.document?.rebased(on: revisionBase) else {
                throw QueryCursor.damage(documents.documentKey)
            }
            if Documents.self == CollectionScan.self, readCount >= batchReviewCount, beginsBatches(sample: view.bytes) {
                return .paused
            }
            guard let isMatch = try isCertain ? true : progress.judge(view, by: filter, &clock, context) else {
                return .paused
            }
            if documents.isFetched { readCount += 1 }
            var outcome: StepOutcome?
            if isMatch, ttlFilter?.includes(view.bytes) ?? true {
                if replanning?.admits(view.key) ?? true {
                    matchedCount += 1
                    outcome = try body(view)
                    // Ends before `advance`, which would look up the next document for nothing.
                    if outcome == .done { return .done }
                }
                try source.noteMatch()
            }
            try source.advance(documents)
            if let outcome { return outcome }
        }
        return .done
    }
}
