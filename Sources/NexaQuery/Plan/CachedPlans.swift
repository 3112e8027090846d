import NexaDocumentModel
import NexaDocuments
import NexaStorage

/// One query's use of the `PlanCache`s of a collection's indexes.
struct CachedPlans {
    /// In a smaller collection a scan may be cheaper than one batch of look-ups.
    private static let documentCountMin: Int = 16 * IndexBatch.countMax

    private let engine: Engine
    private let collection: Collection
    private let bounds: FilterBounds
    private let requirements: PlanRequirements
    private let snapshot: Snapshot
    private let reader: Reader
    private let shape: QueryShape

    /// Nil: such a request is always planned.
    init?(
        _ engine: Engine, _ collection: Collection, _ bounds: FilterBounds, _ request: MatchRequest, _ snapshot: Snapshot,
        _ reader: Reader
    ) {
        guard request.mayUseCachedPlan, request.hint == nil, !request.weighsAll, request.distinctPath == nil,
            request.start == nil, bounds.unions.isEmpty, bounds.regions.isEmpty
        else { return nil }
        (self.engine, self.collection, self.bounds, self.snapshot, self.reader) = (engine, collection, bounds, snapshot, reader)
        requirements = PlanRequirements(order: request.order, count: request.count, countsOnly: request.countsOnly)
        shape = QueryShape(
            bounds, requirements, indexIDs: collection.indexes.lazy.filter { $0.usableFrom <= snapshot.lsn }.map(\.id))
    }

    /// The scan of the cached index, with its entries read. Nil: there is none, or it is too long.
    func find() throws(DocumentError) -> (scan: IndexScan, plan: QueryPlan, isCountable: Bool)? {
        guard let index = collection.indexes.first(where: { $0.plans.contains(shape) }), index.usableFrom <= snapshot.lsn
        else { return nil }
        let facts: IndexFacts = try index.facts(engine, reader, at: snapshot.lsn)
        let planned = PlannedIndex(index, facts)
        if facts.contains(.isThere), let way = Planner.candidate(bounds, planned, 0, requirements),
            let found = way.parts?.first?.bounds
        {
            let run = IndexRun(index, found, mayRepeat: !found.countsOnce(planned), isBackward: way.isBackward)
            let scan = IndexScan(engine, snapshot, reader, collection, [run], count: way.isOrdered ? requirements.count : nil)
            var plan = QueryPlan(
                access: .indexes([.init(name: planned.name, keys: planned.keys, bounds: found)]),
                order: requirements.order == nil ? .none : way.isOrdered ? .index : .memory, isFiltered: !way.isExact)
            if try isShort(scan, plan) {
                (plan.estimate, plan.isCached) = (scan.bufferedCount, true)
                index.noteUse(at: WallClock.system.microseconds())
                return (scan, plan, way.isCountable)
            }
        }
        index.plans.remove(shape)
        return nil
    }

    /// Caches the planner's choice if its scan is short.
    func consider(_ scan: IndexScan, of index: Index, _ plan: QueryPlan) throws(DocumentError) {
        guard plan.estimate ?? 0 <= QueryCursor.doubtfulCountMax,
            engine.entryCount(under: collection.id, at: snapshot.lsn)?.count ?? 0 >= Self.documentCountMin,
            try isShort(scan, plan)
        else { return }
        index.plans.insert(shape)
    }

    /// The query ends within one batch of entries: at its limit, or because there are no more.
    private func isShort(_ scan: IndexScan, _ plan: QueryPlan) throws(DocumentError) -> Bool {
        if !plan.isFiltered, plan.order != .memory, !scan.mayRepeat, requirements.count ?? .max <= IndexBatch.countMax {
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
            (requirements.order == nil ? 0 : 1) | (requirements.count == nil ? 0 : 2) | (requirements.countsOnly ? 4 : 0)
                | (filter.isWhole ? 8 : 0) | UInt64(filter.collation.code) << 4)
        for key in requirements.order ?? [] {
            mix(key.path.text)
            mix(key.isDescending ? 1 : 2)
        }
        self.init(hash: hash)
    }
}
