import CSupport
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaText
import NexaWire

extension MatchScan {
    /// Chooses the access path: a collection scan, a key range, key lookups, index scans or a
    /// `KeyAccessPath`.
    ///
    /// If an order was requested and `isOrdered` is false, the caller must sort the documents.
    package convenience init(
        _ store: DocumentStore, _ collection: Collection, _ filter: CompiledFilter, _ request: MatchRequest
    ) throws(DocumentError) {
        let filter = try filter.derivingBounds(
            ofConstants: store.optimizations.contains(.expressionBounds),
            ofParameters: store.optimizations.contains(.parameterizedJoin))
        let ordered = SortSpec(keys: request.order ?? []).computedFields
        let distinct = request.firstOf.reduce(ComputedFields(path: request.distinctPath?.text ?? [])) {
            $0.union(ComputedFields(path: $1.text))
        }
        let fields = filter.computedFields.union(ordered).union(distinct).intersection(filter.availableFields)
        if fields.isEmpty {
            try self.init(store, collection, filter, request, bounds: nil, keyRange: filter.keyRange)
            return
        }
        var request = request
        let snapshot = request.snapshot ?? store.engine.makeSnapshot(atLeast: request.atLeast)
        request.snapshot = snapshot
        let known = try ComputedFieldPlan(fields, store, collection, filter, snapshot, mayBlock: request.mayBlock)
        let needsSort = !known.unindexed.isDisjoint(with: ordered)
        if needsSort { (request.order, request.count, request.start, request.skipCount) = (nil, nil, nil, 0) }
        if needsSort || !known.unindexed.isDisjoint(with: distinct) { (request.distinctPath, request.firstOf) = (nil, []) }
        try self.init(store, collection, filter, request, bounds: known.bounds, keyRange: known.keyRange)
        if needsSort { requireSort() }
    }

    /// Plans with these bounds (nil: the filter's own) and this key range.
    convenience init(
        _ store: DocumentStore, _ collection: Collection, _ filter: CompiledFilter, _ request: MatchRequest,
        bounds: FilterBounds?, keyRange: KeyRange
    ) throws(DocumentError) {
        if request.isNearestFirst, let near = filter.near, let context = request.context {
            try self.init(nearest: near, store, collection, filter, request, bounds: bounds, keyRange: keyRange, context)
            return
        }
        let engine = store.engine
        let ttlFilter = TTLFilter(of: collection, store.clock, request.snapshot)
        let snapshot = request.snapshot ?? engine.makeSnapshot(atLeast: request.atLeast)
        if collection.hasKeptIndexes { try engine.waitUntilApplied(snapshot.lsn, mayBlock: request.mayBlock) }
        let reader = engine.makeReader(for: snapshot, mayBlock: request.mayBlock)
        var requirements = PlanRequirements(request, filter, store.optimizations, mayBeExpired: ttlFilter != nil)
        var keyRange = keyRange
        if let start = request.start, let order = requirements.order, order.fields.isEmpty {
            keyRange = keyRange.intersection(
                order.isKeyDescending ? KeyRange(upper: start.key) : KeyRange(lower: start.key + [0]))
        }
        if let key = request.behind { keyRange.begin(behind: key) }
        if !filter.keyAlternatives.isEmpty, keyRange.exactKeys == nil {
            keyRange = try keyRange.narrowed(toPresentOf: filter.keyAlternatives, collection, snapshot, reader)
        }
        let statistics = IndexStatistics(engine: engine, snapshot: snapshot, reader: reader, collection: collection)
        var scans = ScanBuilder(statistics, requirements, keyRange, request.context)
        // No index beats point lookups of the keys that the filter names.
        let isKeyRead = keyRange.exactKeys != nil || keyRange.isEmpty
        let byKeys =
            !collection.hasDelegatedIndexes || (isKeyRead && request.hint == nil)
            ? nil : try KeyIndexChoice(store, collection, filter, request, snapshot)
        var choice = Planner.Choice(chosen: PlanCandidate(requirements))
        var cached: CachedPlans?
        var notes: [String] = []
        let mayUseIndex =
            request.hint.map { $0 != IndexDefinition.noIndexName && byKeys == nil }
            ?? (!isKeyRead && store.optimizations.contains(.indexScan)
                && (collection.hasKeptIndexes || (keyRange.isUnbounded && filter.mayNameID)))
        if request.behind == nil, mayUseIndex {
            let bounds = bounds ?? filter.bounds(coversRegions: collection.hasKeptIndexes)
            cached = byKeys == nil ? CachedPlans(scans, bounds, request) : nil
            if let (scan, plan) = try cached?.find() {
                self.init(
                    .index(scan), of: collection, filter, plan, ttlFilter,
                    isCountable: !plan.isFiltered && requirements.unreadCount > 0)
                begin(request)
                return
            }
            choice = try scans.choose(bounds, hint: request.hint, weighsAll: request.weighsAll)
            if request.isExplained { notes = try PlanNotes(scans, bounds).texts }
            if let ttlFilter, case let unexpired = PlanRequirements(request, filter, store.optimizations, mayBeExpired: false),
                let savedCount = choice.chosen.readCount(savedBy: unexpired), snapshot.transaction == nil
            {
                if let expired = try ExpiredDocuments(ttlFilter, statistics, entryCountMax: savedCount, request.context) {
                    (requirements, cached) = (unexpired, nil)
                    scans = ScanBuilder(statistics, requirements, keyRange, request.context, expired: expired)
                    choice = try scans.choose(bounds, hint: request.hint, weighsAll: request.weighsAll)
                } else if request.isExplained {
                    notes.append(PlanNotes.expiryBacklog)
                }
            }
        }
        var plan = scans.plan(of: choice.chosen)
        plan.notes = notes
        plan.rejected = choice.rejected.map { QueryPlan.Rejected(access: scans.access(of: $0), estimate: $0.readCount!) }
        if let byKeys {
            if choice.chosen.isCollectionScan || byKeys.isCheaper(than: plan, count: request.count) {
                let rest = byKeys.path.residual(of: filter)
                let isOrdered = requirements.order.map { $0.fields.isEmpty && !$0.isKeyDescending } ?? true
                let other =
                    choice.chosen.isCollectionScan ? [] : [QueryPlan.Rejected(access: plan.access, estimate: plan.estimate ?? 1)]
                plan = QueryPlan(
                    access: byKeys.access, order: request.order == nil ? .none : isOrdered ? .key : .memory,
                    isFiltered: !rest.matchesEverything)
                (plan.estimate, plan.rejected, plan.notes) = (byKeys.path.estimate, other, notes)
                let scan = KeyScan(
                    engine, snapshot, reader, collection, byKeys.path, in: keyRange, count: isOrdered ? request.count : nil)
                self.init(
                    .keys(scan), of: collection, rest, plan, ttlFilter,
                    isCountable: !plan.isFiltered && requirements.unreadCount == .max && scans.expired?.count ?? 0 == 0)
                return
            }
            plan.rejected.append(byKeys.rejection)
        }
        let source = scans.source(of: choice.chosen, reader)
        if case .index(let scan) = source { try cached?.consider(scan, choice.chosen) }
        self.init(
            source, of: collection, filter, plan, ttlFilter, isCountable: choice.chosen.isExact && requirements.unreadCount > 0)
        earlierEntryCount = scans.expired?.entryCount ?? 0
        if store.optimizations.contains(.vectorization) { fields = request.countsOnly ? [] : request.fields }
        begin(request)
        if request.mayReplan, store.optimizations.contains(.replanning) { replanning = Replanning(choice, scans) }
        if request.needsRanges, choice.chosen.isCollectionScan,
            let narrowest = choice.rejected.min(by: { $0.readCount! < $1.readCount! })
        {
            rejectedRanges = IndexRanges(scans.runs(of: narrowest), estimate: narrowest.readCount!)
        }
    }

    private func begin(_ request: MatchRequest) {
        wantedCount = request.count ?? .max
        // A trial may be repeated in the work pool.
        if request.mayBlock { noteUse() } else { documentByteCountMax = 64 << 10 }
    }
}

extension ScanBuilder {
    /// Plans with the indexes that may help, or with the one that `hint` names.
    fileprivate func choose(_ filter: FilterBounds, hint: String?, weighsAll: Bool) throws(DocumentError) -> Planner.Choice {
        let (collection, lsn) = (statistics.collection, statistics.snapshot.lsn)
        var indexes: [PlannedIndex] = []
        indexes.reserveCapacity(collection.secondaryIndexes.count + 1)
        var isDropped = false
        for index in collection.secondaryIndexes
        where index.usableFrom <= lsn && hint.map({ $0 == index.definition.name }) ?? index.mayHelp(filter, requirements) {
            let facts = try index.facts(statistics.engine, statistics.reader, at: lsn)
            if facts.contains(.isThere) { indexes.append(PlannedIndex(index, facts)) } else { isDropped = true }
        }
        // The planner takes the first of several ideal indexes.
        if requirements.fields?.isEmpty == false {
            func covers(_ index: PlannedIndex) -> Bool { index.covered(requirements, isFiltered: false) != nil }
            indexes = indexes.filter(covers) + indexes.filter { !covers($0) }
        }
        if hint == nil, PlannedIndex.primary.isBounded(by: filter) { indexes.append(.primary) }
        var planner = Planner(statistics, requirements, keyRange, context)
        let isForced = hint != nil && !isDropped
        if let choice = try planner.choose(filter, among: indexes, isForced: isForced, weighsAll: weighsAll) { return choice }
        let hint = hint ?? ""
        let why =
            indexes.isEmpty
            ? collection.index(named: hint)?.traits.hintRefusal ?? "does not exist" : "lacks documents that the filter may match"
        throw DocumentError(
            .badRequest, "The index '\(printable(hint, characterCountMax: 100))' that 'hint' names \(why)",
            details: [.init("field", "hint")])
    }
}

extension PlanCandidate {
    /// At most how many documents need not be read if entries may stand in for them, as `unexpired`
    /// allows. Nil: too few to plan again.
    fileprivate func readCount(savedBy unexpired: PlanRequirements) -> Int? {
        guard unexpired.mayUseEntries else { return nil }
        // A plan without alternatives has no estimate.
        var count = estimate?.documentCount ?? (paths.allSatisfy { $0.bounds.isSingle($0.index) } ? 0 : .max)
        if isDense || isNearlyOrdered { count = min(count, unexpired.count ?? .max) }
        // It is not known how many ties follow the limit.
        if presortedCount > 0, !isOrdered { count = min(count, max(unexpired.count ?? .max, 2 * IndexBatch.countMax)) }
        if unexpired.fields == nil, unexpired.topCount == nil || isOrdered { count = min(count, unexpired.unreadCount) }
        return count > IndexBatch.countMax ? count : nil
    }
}

extension CompiledFilter {
    /// False if no condition is on `_id`. It costs less than deriving the bounds.
    fileprivate var mayNameID: Bool { expressions != nil || containsSegment { $0.elementsEqual("_id".utf8) } }
}

extension Index {
    /// Whether the index is partial, or has a field that is bounded, sorted or grouped by.
    func mayHelp(_ filter: FilterBounds, _ requirements: PlanRequirements) -> Bool {
        filterBounds != nil || definition.keys.contains { filter.names($0.path.text) || requirements.names($0.path) }
    }
}
