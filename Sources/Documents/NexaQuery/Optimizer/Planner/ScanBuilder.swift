import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem

/// Turns a plan candidate into the source that executes it, and into the plan that EXPLAIN shows.
final class ScanBuilder {
    let statistics: IndexStatistics
    let requirements: PlanRequirements
    let keyRange: KeyRange
    let start: PagePosition?
    let matchesEverything: Bool
    let context: WorkContext?

    init(
        _ statistics: IndexStatistics, _ requirements: PlanRequirements, _ keyRange: KeyRange, _ filter: CompiledFilter,
        _ request: MatchRequest
    ) {
        (self.statistics, self.requirements, self.keyRange) = (statistics, requirements, keyRange)
        (start, matchesEverything, context) = (request.start, filter.matchesEverything, request.context)
    }

    func plan(of candidate: PlanCandidate) -> QueryPlan {
        let order: QueryPlan.Order =
            candidate.isOrdered
            ? (candidate.isCollectionScan ? .key : .index) : candidate.sortsEntries || candidate.sortsTies ? .entries : .memory
        var plan = QueryPlan(
            access: access(of: candidate),
            order: requirements.order == nil ? .none : order,
            isFiltered: !candidate.isExact && !matchesEverything)
        (plan.estimate, plan.isMerged) = (candidate.readCount, candidate.isMerged)
        plan.isCovered = restores(candidate)
        if !candidate.isOrdered { plan.presortedCount = candidate.presortedCount }
        return plan
    }

    /// An exact count reads no field.
    private func restores(_ candidate: PlanCandidate) -> Bool {
        candidate.isCovered && (!candidate.isExact || requirements.unreadCount < .max)
    }

    func access(of candidate: PlanCandidate) -> QueryPlan.Access {
        candidate.isCollectionScan ? QueryPlan.Access(keyRange) : .indexes(candidate.paths.map(QueryPlan.IndexUse.init))
    }

    /// From here on only the source uses the reader.
    func source(of candidate: PlanCandidate, _ reader: Reader) -> MatchScan.Source {
        if !candidate.isCollectionScan { return .index(indexScan(of: candidate, reader)) }
        let (snapshot, collection) = (statistics.snapshot, statistics.collection)
        let isBackward = candidate.isOrdered && requirements.order?.isKeyDescending ?? false
        guard let keys = keyRange.exactKeys else {
            return .collection(CollectionScan(snapshot, reader, collection, range: keyRange, isBackward: isBackward))
        }
        let count = candidate.isOrdered ? requirements.count : nil
        return .keys(
            KeyScan(statistics.engine, snapshot, reader, collection, keys: isBackward ? keys.reversed() : keys, count: count))
    }

    func runs(of candidate: PlanCandidate) -> [IndexRun] {
        candidate.paths.count == 1
            ? candidate.paths[0].runs(in: statistics.collection) : candidate.paths.flatMap { $0.runs(in: statistics.collection) }
    }

    /// Values often grow with the keys. A descending top-k sort of an equality's many matches would
    /// then keep each of them for a while, but rejects nearly all if they come in reverse.
    private func prefersBackward(_ candidate: PlanCandidate) -> Bool {
        guard let count = requirements.topCount, candidate.readCount ?? 0 > max(4 * count, IndexBatch.countMax),
            !candidate.isPipelined, candidate.paths.count == 1, requirements.optimizations.contains(.backwardScan)
        else { return false }
        return candidate.paths[0].bounds.pointCount == candidate.paths[0].index.keys.count
            && requirements.order?.fields.first?.isDescending == true
    }

    func indexScan(of candidate: PlanCandidate, _ reader: Reader) -> IndexScan {
        var candidate = candidate
        if prefersBackward(candidate) { candidate.paths[0].order.isBackward = true }
        let runs = runs(of: candidate)
        var merge: EntryMerge?
        var top: TopEntries?
        var sorter: TieSorter?
        if let order = requirements.order {
            let fieldCount = candidate.presortedCount
            for run in runs where !candidate.isOrdered || candidate.isMerged { run.findSortFields(of: order) }
            if let start, candidate.isPipelined { for run in runs { run.begin(after: start, order) } }
            if candidate.isMerged {
                merge = EntryMerge(runs, order, fieldCount: fieldCount, isTotal: candidate.isOrdered, count: requirements.count)
            }
            if !candidate.isOrdered, let count = requirements.topCount ?? (candidate.sortsTies ? .max : nil), let context,
                case let heldCount = candidate.heldCount(of: order), heldCount > 0 || order.fields.isEmpty
            {
                let last = start.map { start in
                    let values = (0..<heldCount).flatMap {
                        start.encodedValue($0, isDescending: order.fields[$0].isDescending, candidate.paths[0].index.collation)
                    }
                    return (values, statistics.collection.keySpace.lower + start.key)
                }
                top = TopEntries(
                    order, presortedCount: fieldCount, fieldCount: heldCount, count: count, defersFetches: candidate.sortsEntries,
                    keepsValues: candidate.isCovered && candidate.sortsEntries, after: last, context)
                if candidate.sortsTies { sorter = TieSorter(top!, mayRepeat: candidate.mayRepeat, context) }
            }
        }
        var data = statistics
        data.reader = reader
        let count = candidate.isPipelined ? requirements.count : nil
        let deduplicator = candidate.mayRepeat && !candidate.sortsEntries ? Deduplicator(context) : nil
        let entries = EntryStream(
            runs, data, merge: merge, deduplicator, top, sorter, count: count,
            isCertain: candidate.isExact && requirements.mayUseEntries)
        let scan = IndexScan(entries, data, count: count)
        if restores(candidate) { scan.covered = CoveredFields(runs) }
        scan.countsExactRuns = top == nil && candidate.countsSomeEntries(requirements)
        return scan
    }
}
