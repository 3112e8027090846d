import NexaDocumentModel
import NexaDocuments
import NexaStorage

/// One query's use of the `PlanCache`s of a collection's indexes.
struct CachedPlans {
    /// In a smaller collection a scan may be cheaper than one batch of look-ups.
    private static let documentCountMin: Int = 16 * IndexBatch.countMax

    private let scans: ScanBuilder
    private let bounds: FilterBounds
    private let shape: QueryShape

    /// Nil: such a request is always planned.
    init?(_ scans: ScanBuilder, _ bounds: FilterBounds, _ request: MatchRequest) {
        guard request.mayUseCachedPlan, request.hint == nil, !request.weighsAll, scans.requirements.firstOf.isEmpty,
            request.distinctPath == nil, request.start == nil, bounds.unions.isEmpty, bounds.regions.isEmpty,
            scans.requirements.optimizations.contains(.planCache)
        else { return nil }
        (self.scans, self.bounds) = (scans, bounds)
        let (indexes, lsn) = (scans.statistics.collection.secondaryIndexes, scans.statistics.snapshot.lsn)
        shape = QueryShape(bounds, scans.requirements, indexIDs: indexes.lazy.filter { $0.usableFrom <= lsn }.map { $0.id })
    }

    /// The scan of the cached index, with its entries read. Nil: there is none, or it is too long.
    func find() throws(DocumentError) -> (scan: IndexScan, plan: QueryPlan)? {
        let data = scans.statistics
        guard let index = data.collection.secondaryIndexes.first(where: { $0.plans.contains(shape) }),
            index.usableFrom <= data.snapshot.lsn
        else { return nil }
        let facts = try index.facts(data.engine, data.reader, at: data.snapshot.lsn)
        if facts.contains(.isThere),
            let path = try Planner(data, scans.requirements, scans.keyRange).scans(of: PlannedIndex(index, facts), bounds).first
        {
            let candidate = PlanCandidate([path], scans.requirements)
            let scan = scans.indexScan(of: candidate, data.reader)
            if try isShort(scan, candidate) {
                var plan = scans.plan(of: candidate)
                (plan.estimate, plan.isCached) = (scan.bufferedCount, true)
                return (scan, plan)
            }
        }
        index.plans.remove(shape)
        return nil
    }

    /// Caches the planner's choice if its scan is short.
    func consider(_ scan: IndexScan, _ chosen: PlanCandidate) throws(DocumentError) {
        let data = scans.statistics
        guard chosen.runCount == 1, let index = chosen.paths[0].index.index,
            chosen.readCount ?? 0 <= IndexStatistics.doubtfulCountMax,
            data.engine.entryCount(under: data.collection.id, at: data.snapshot.lsn)?.count ?? 0 >= Self.documentCountMin,
            try isShort(scan, chosen)
        else { return }
        index.plans.insert(shape)
    }

    /// The query ends within one batch of entries: at its limit, or because there are no more.
    private func isShort(_ scan: IndexScan, _ candidate: PlanCandidate) throws(DocumentError) -> Bool {
        if candidate.isDense, !scan.mayRepeat, scan.runs[0].isDense,
            scans.requirements.count ?? .max <= IndexBatch.countMax
        {
            return true
        }
        return try scan.isWithinOneBatch()
    }
}

extension QueryShape {
    /// `indexIDs`: those that the query may use, so that a new index is considered at once.
    init(_ filter: FilterBounds, _ requirements: PlanRequirements, indexIDs: some Sequence<UInt32>) {
        // FNV-1a, over words.
        var hash: UInt64 = 0xCBF2_9CE4_8422_2325
        func mix(_ word: UInt64) { hash = (hash ^ word) &* 0x100_0000_01B3 }
        func mix(_ bytes: [UInt8]) { for byte in bytes { mix(UInt64(byte) << 8) } }
        for id in indexIDs { mix(UInt64(id)) }
        for condition in filter.conditions {
            mix(condition.path)
            mix(condition.values.ranges.first?.isPoint ?? false ? 1 : 2)
        }
        mix(
            (requirements.order == nil ? 0 : 1) | (requirements.count == nil ? 0 : 2) | (requirements.unreadCount > 0 ? 4 : 0)
                | (filter.isKnown ? 8 : 0) | UInt64(filter.collation.code) << 4)
        for key in requirements.order?.fields ?? [] {
            mix(key.path.text)
            mix(key.isDescending ? 1 : 2)
        }
        requirements.fields?.forEach(mix)
        self.init(hash: hash)
    }
}
