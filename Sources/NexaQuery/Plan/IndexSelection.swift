import Glibc
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaText
import NexaTextIndex
import NexaWire

/// What a request requires of the scan that finds a filter's matches.
package struct MatchRequest {
    /// Nil: any order. Ties are broken by document key; an empty array means key order.
    package var order: [SortSpec.Key]?
    /// `order`, if there is one, is descending `_id`, which a backward collection scan provides.
    package var isReverseKeyOrder: Bool = false
    /// The order is that of the filter's `$near`, and `order` is ignored. It needs `context`.
    package var isNearestFirst: Bool = false
    /// The number of matches needed, including skipped ones; nil: all.
    package var count: Int?
    /// The matches are counted (`MatchScan.count`), not read.
    package var countsOnly = false
    /// Among matches with equal values at these paths, the scan may leave out all but the first in
    /// `order`, or all but any one if that is nil. Empty: it returns every match.
    package var firstOf: [FieldPath] = []
    /// The match that `firstOf` keeps is the last in `order` instead.
    package var wantsLast: Bool = false
    /// Only documents after this key, in any order. Forces a collection scan, because index entries
    /// are not in key order.
    var behind: [UInt8]?
    /// One document for each distinct value at this path is enough, except for null.
    var distinctPath: FieldPath?
    /// The index to use. `IndexDefinition.noIndexName` forces a collection scan; nil leaves the
    /// choice to the planner.
    package var hint: String?
    /// Costs every candidate, even if one is known to be the best.
    var weighsAll = false
    /// False if the plan's estimate affects more than the speed of the request.
    package var mayUseCachedPlan: Bool = true
    /// Whether the request may block on I/O. If not, it throws `wouldBlock` instead.
    package var mayBlock = true
    package var atLeast: LSN = 0
    /// The snapshot to read; nil: the newest state, at `atLeast` or later.
    package var snapshot: Snapshot?
    /// Keyset pagination: only documents after this position in `order` are wanted. A plan that
    /// needs a sort also returns earlier documents, which the caller must drop.
    var start: PagePosition?
    /// Accounts for the memory of a text index's posting lists; nil: that index is not used.
    package var context: WorkContext?

    package init() {}
}

extension MatchScan {
    /// Chooses the access path: a collection scan, a key range, key lookups, index scans or the
    /// text index.
    ///
    /// If an order was requested and `isOrdered` is false, the caller must sort the documents.
    package init(_ store: DocumentStore, _ collection: Collection, _ filter: CompiledFilter, _ request: MatchRequest)
        throws(DocumentError)
    {
        let ordered = SortSpec(keys: request.order ?? []).computedFields
        let distinct = ComputedFields(path: request.distinctPath?.text ?? [])
        let fields = filter.computedFields.union(ordered.union(distinct).intersection(filter.availableFields))
        if fields.isEmpty {
            try self.init(store, collection, filter, request, bounds: nil, keyRange: filter.keyRange)
            return
        }
        var request = request
        let snapshot = request.snapshot ?? store.engine.makeSnapshot(atLeast: request.atLeast)
        request.snapshot = snapshot
        let known = try ComputedFieldPlan(fields, store, collection, filter, snapshot, mayBlock: request.mayBlock)
        let needsSort = !known.unindexed.isDisjoint(with: ordered)
        if needsSort { (request.order, request.count, request.start) = (nil, nil, nil) }
        if !known.unindexed.isDisjoint(with: distinct) { request.distinctPath = nil }
        try self.init(store, collection, filter, request, bounds: known.bounds, keyRange: known.keyRange)
        if needsSort { requireSort() }
    }

    /// Plans with these bounds (nil: the filter's own) and this key range.
    init(
        _ store: DocumentStore, _ collection: Collection, _ filter: CompiledFilter, _ request: MatchRequest,
        bounds: FilterBounds?, keyRange: KeyRange
    ) throws(DocumentError) {
        if request.isNearestFirst, let near = filter.near, let context = request.context {
            try self.init(nearest: near, store, collection, filter, request, bounds: bounds, keyRange: keyRange, context)
            return
        }
        let engine = store.engine
        let presence = Presence(of: collection, store.clock, request.snapshot)
        let snapshot = request.snapshot ?? engine.makeSnapshot(atLeast: request.atLeast)
        if collection.hasKeptIndexes { try Self.waitUntilApplied(snapshot.lsn, in: engine, mayBlock: request.mayBlock) }
        let reader = engine.makeReader(for: snapshot, mayBlock: request.mayBlock)
        var keyRange = keyRange
        if let start = request.start, request.order?.isEmpty ?? false { keyRange.begin(behind: start.key) }
        let isBackward: Bool = request.isReverseKeyOrder && request.order != nil && keyRange.exactKeys == nil
        if isBackward, let start = request.start { keyRange.require(below: start.key) }
        if let key = request.behind { keyRange.begin(behind: key) }
        if !filter.keyAlternatives.isEmpty, keyRange.exactKeys == nil {
            keyRange = try keyRange.narrowed(toPresentOf: filter.keyAlternatives, collection, snapshot, reader)
        }
        // No index beats point lookups of the keys that the filter names.
        let isKeyRead = keyRange.exactKeys != nil || keyRange.isEmpty
        let text: TextAccess? =
            filter.text == nil || (isKeyRead && request.hint == nil)
            ? nil : try TextAccess(store, collection, filter, request, snapshot)
        var rejected: [QueryPlan.Rejected] = []
        var rejectedRanges: IndexRanges?
        let isTextHinted: Bool = text != nil && request.hint != nil
        if request.behind == nil, !isTextHinted, request.hint != nil || (collection.hasKeptIndexes && !isKeyRead) {
            var bounds: FilterBounds = bounds ?? filter.bounds()
            if request.count != nil, let first = request.order?.first {
                bounds = try bounds.withPresentValues(for: first, engine, collection, snapshot, reader)
            }
            let cached = CachedPlans(engine, collection, bounds, request, snapshot, reader)
            if let (scan, plan, isCountable) = try cached?.find() {
                self.init(.index(scan), filter, plan, presence, isCountable: isCountable && presence == nil)
                return
            }
            var choice = try PlanChoice(
                engine, collection, filter, bounds, request, snapshot, reader, keyRange, isCovering: presence == nil)
            rejectedRanges = choice.rejectedRanges
            if let text, !choice.runs.isEmpty {
                if Planner.prefersText(candidateCount: text.plan.matchCountMax, to: choice.plan, count: request.count) {
                    rejected = [.init(access: choice.plan.access, estimate: choice.plan.estimate ?? 1)]
                    choice.runs = []
                } else {
                    choice.plan.rejected.append(text.rejection)
                }
            }
            if !choice.runs.isEmpty {
                // A sort needs all matches, however few of them are returned.
                let scan = IndexScan(
                    engine, snapshot, reader, collection, choice.runs, count: choice.plan.order == .memory ? nil : request.count,
                    isDistinct: choice.isDistinct)
                try cached?.consider(scan, of: choice.runs[0].index, choice.plan)
                self.init(.index(scan), filter, choice.plan, presence, isCountable: choice.isCountable)
                if request.hint == nil {
                    // A caller that has begun to sort gains nothing from the order, and would lose its helpers.
                    let isBackward: Bool = isBackward && choice.plan.order != .memory
                    fallback = Fallback(
                        entryCountMax: choice.entryCountMax, collection: collection, keyRange: keyRange, isBackward: isBackward,
                        plan: QueryPlan(collection: keyRange, filter, order: isBackward ? [] : request.order))
                }
                return
            }
        }
        var plan = QueryPlan(collection: keyRange, filter, order: request.order)
        let count: Int? = plan.order == .memory ? nil : request.count
        if let text {
            let rest: CompiledFilter = text.plan.query.hasPhrases ? filter : CompiledFilter(assumingTextOf: filter)
            (plan.access, plan.isFiltered) = (text.access, !rest.matchesEverything)
            (plan.estimate, plan.rejected) = (text.plan.matchCountMax, rejected)
            let scan = KeyScan(engine, snapshot, reader, collection, text: text.keys(in: keyRange), count: count)
            self.init(.keys(scan), rest, plan, presence, isCountable: !plan.isFiltered && presence == nil)
            return
        }
        if let keys = keyRange.exactKeys {
            self.init(.keys(KeyScan(engine, snapshot, reader, collection, keys: keys, count: count)), filter, plan, presence)
            return
        }
        if isBackward { plan.order = .key }
        let scan = CollectionScan(snapshot, reader, collection, range: keyRange, isBackward: isBackward)
        self.init(.collection(scan), filter, plan, presence)
        self.rejectedRanges = rejectedRanges
    }

    /// Waits until all writes up to `lsn` are applied. A client can read its own write while
    /// another client's earlier write is not yet in the memtable; index entries and documents would
    /// then be inconsistent.
    package static func waitUntilApplied(_ lsn: LSN, in engine: Engine, mayBlock: Bool) throws(DocumentError) {
        // Bounded to a few seconds, because an LSN that the WAL has lost is never reached.
        var lookCount = 0
        while engine.appliedLSN < lsn && lookCount < 20_000 {
            if !mayBlock { throw .wouldBlock }
            usleep(50)
            lookCount += 1
        }
    }

    /// The collection scan that replaces an index scan at run time if that finds no match for too
    /// long.
    struct Fallback {
        /// The number of entries beyond which a collection scan would have been cheaper.
        let entryCountMax: Int
        let collection: Collection
        let keyRange: KeyRange
        let isBackward: Bool
        var plan: QueryPlan
    }
}

extension QueryPlan {
    init(collection keyRange: KeyRange, _ filter: CompiledFilter, order: [SortSpec.Key]?) {
        self.init(
            access: Access(keyRange), order: order.map { $0.isEmpty ? .key : .memory } ?? .none,
            isFiltered: !filter.matchesEverything)
    }
}

/// Gathers index properties and cardinality estimates from the engine, and runs `Planner` on them.
///
/// `isCovering`: every indexed document is visible to queries, so an index-only scan is valid. This
/// is false for a collection with a TTL index.
private struct PlanChoice {
    /// Empty: the collection is scanned.
    var runs: [IndexRun] = []
    var plan: QueryPlan
    var isCountable = false
    var isDistinct = false
    var entryCountMax = Int.max
    /// The narrowest index plan, if a collection scan won.
    var rejectedRanges: IndexRanges?

    /// The maximum number of intervals estimated individually. The rest is extrapolated from them.
    private static let sampleCountMax = 16

    init(
        _ engine: Engine, _ collection: Collection, _ filter: CompiledFilter, _ bounds: FilterBounds, _ request: MatchRequest,
        _ snapshot: Snapshot,
        _ reader: Reader, _ keyRange: KeyRange, isCovering: Bool
    ) throws(DocumentError) {
        plan = QueryPlan(collection: keyRange, filter, order: request.order)
        if request.hint == IndexDefinition.noIndexName { return }
        if isCovering, !request.weighsAll,
            try takeBestIndex(engine, collection, bounds, request, snapshot, reader, keyRange)
        {
            return
        }
        var usable: [Index] = []
        var facts: [IndexFacts] = []
        var indexes: [PlannedIndex] = []
        for index in collection.indexes where index.usableFrom <= snapshot.lsn && index.mayHelp(bounds, request) {
            let itsFacts = try index.facts(engine, reader, at: snapshot.lsn)
            usable.append(index)
            facts.append(itsFacts)
            indexes.append(PlannedIndex(index, itsFacts))
        }
        if indexes.isEmpty && request.hint == nil { return }
        let requirements = PlanRequirements(order: request.order, count: request.count, countsOnly: request.countsOnly)
        if let path = request.distinctPath, request.hint == nil, isCovering {
            // A loose index scan reads only the first entry of each value, so that entry must
            // match. In a compound index this is certain only if every document matches.
            for (place, index) in indexes.enumerated()
            where index.keys[0].path == path && (index.keys.count == 1 || filter.matchesEverything) {
                guard !index.isMultikey, !index.hasCutValues, let found = IndexBounds(index, bounds, readsMissing: false),
                    found.isExact, found.sharesCollation, facts[place].contains(.isThere)
                else { continue }
                plan.access = .indexes([.init(name: index.name, keys: index.keys, bounds: found)])
                runs = [IndexRun(usable[place], found, mayRepeat: false)]
                isDistinct = true
                let scan = try Self.estimate(nil, engine, collection, snapshot.lsn, keyRange, reader.mayBlock)
                entryCountMax = max(Self.entryCountMin, Planner.entryCount(worth: scan))
                usable[place].noteUse(at: WallClock.system.microseconds())
                return
            }
        }
        var candidates: [PlanCandidate]
        if let hint = request.hint {
            guard let place = usable.firstIndex(where: { $0.definition.name == hint }) else {
                if collection.vectorIndexes.contains(where: { $0.definition.name == hint }) {
                    throw Self.refusal(hint, "is a vector index, which only VECTOR_SEARCH can use")
                }
                if collection.textIndex?.definition.name == hint {
                    throw Self.refusal(hint, "is a text index, which needs a filter that requires $text")
                }
                throw Self.refusal(
                    hint, collection.indexes.contains { $0.definition.name == hint } ? "is not ready" : "does not exist")
            }
            guard let candidate = Planner.candidate(bounds, indexes[place], place, requirements) else {
                throw Self.refusal(hint, "lacks documents that the filter may match")
            }
            candidates = [candidate]
        } else {
            candidates = Planner.candidates(bounds, indexes, requirements, isKeyOrdered: request.order?.isEmpty ?? true)
        }
        guard candidates.count > 1 || request.hint != nil else { return }
        let ways = candidates.map { candidate in
            candidate.parts?.map { part in
                IndexRun(
                    usable[part.index], part.bounds, mayRepeat: !part.bounds.countsOnce(indexes[part.index]),
                    isBackward: candidate.isBackward)
            }
        }
        var best = 0
        let isValidated: Bool = snapshot.transaction?.workspace.reads != nil
        if let single = candidates.firstIndex(where: { Planner.isSingle($0, indexes) }) {
            best = single
        } else if candidates.count > 1 {
            for place in candidates.indices {
                candidates[place].entryCount = try Self.estimate(
                    ways[place], engine, collection, snapshot.lsn, keyRange, reader.mayBlock)
            }
            best = Planner.weigh(&candidates, requirements)
            if isCovering, candidates[0].parts == nil, request.start == nil {
                best =
                    candidates.indices.first { place in
                        guard let part = candidates[place].parts?.first else { return false }
                        return Planner.isBest(
                            candidates[place], indexes[part.index], entryCount: candidates[place].entryCount,
                            documentCount: candidates[0].entryCount, requirements)
                    } ?? best
            }
            if isValidated, keyRange.isUnbounded { best = Planner.narrowest(candidates, instead: best) }
            plan.estimate = candidates[best].entryCount
        }
        func access(_ candidate: PlanCandidate) -> QueryPlan.Access {
            guard let parts = candidate.parts else { return QueryPlan.Access(keyRange) }
            return .indexes(parts.map { .init(name: indexes[$0.index].name, keys: indexes[$0.index].keys, bounds: $0.bounds) })
        }
        if plan.estimate != nil {
            plan.rejected = candidates.indices.filter { $0 != best }.map {
                .init(access: access(candidates[$0]), estimate: candidates[$0].entryCount)
            }
        }
        let choice = candidates[best]
        guard let parts = choice.parts, let chosen = ways[best] else {
            let indexed: [Int] = candidates.indices.filter { place in
                candidates[place].parts?.allSatisfy { facts[$0.index].contains(.isThere) } ?? false
            }
            if let place: Int = indexed.min(by: { candidates[$0].entryCount < candidates[$1].entryCount }) {
                rejectedRanges = ways[place].map { IndexRanges($0, estimate: candidates[place].entryCount) }
            }
            return
        }
        for part in parts where !facts[part.index].contains(.isThere) { return }
        plan.access = access(choice)
        plan.order = request.order == nil ? .none : choice.isOrdered ? .index : .memory
        plan.isFiltered = !choice.isExact
        isCountable = choice.isCountable && isCovering
        if let scan = candidates.first, scan.parts == nil, !isValidated {
            entryCountMax = max(Self.entryCountMin, Planner.entryCount(worth: scan.entryCount))
        }
        runs = chosen
        if let start = request.start, let order = request.order, choice.isOrdered {
            if let values = start.entryValues(order, parts[0].bounds, indexes[parts[0].index]) {
                runs[0].begin(behind: values, of: start.key)
            } else {
                plan.order = .memory
            }
        }
        let now = WallClock.system.microseconds()
        for part in parts { usable[part.index].noteUse(at: now) }
    }

    /// The fast path of most queries: takes an index that is known to be the best without costing
    /// the other candidates. Returns false if there is none.
    private mutating func takeBestIndex(
        _ engine: Engine, _ collection: Collection, _ bounds: FilterBounds, _ request: MatchRequest, _ snapshot: Snapshot,
        _ reader: Reader, _ keyRange: KeyRange
    ) throws(DocumentError) -> Bool {
        guard bounds.isWhole, bounds.unions.isEmpty, request.hint == nil, request.distinctPath == nil, request.start == nil else {
            return false
        }
        let requirements = PlanRequirements(order: request.order, count: request.count, countsOnly: request.countsOnly)
        for index in collection.indexes where index.usableFrom <= snapshot.lsn && index.hasFields(of: bounds) {
            let facts = try index.facts(engine, reader, at: snapshot.lsn)
            let planned = PlannedIndex(index, facts)
            guard facts.contains(.isThere), let candidate = Planner.candidate(bounds, planned, 0, requirements),
                candidate.isExact,
                let found = candidate.parts?.first?.bounds, found.boundCount > 0
            else { continue }
            let run = IndexRun(index, found, mayRepeat: false, isBackward: candidate.isBackward)
            let documentCount = try Self.estimate(nil, engine, collection, snapshot.lsn, keyRange, reader.mayBlock)
            func isBest(_ entryCount: Int) -> Bool {
                Planner.isBest(candidate, planned, entryCount: entryCount, documentCount: documentCount, requirements)
            }
            // A small limit in index order costs the same however many entries follow.
            var entryCount = request.count ?? .max
            if entryCount > IndexBatch.countMax || !isBest(.max) {
                entryCount = try Self.estimate([run], engine, collection, snapshot.lsn, keyRange, reader.mayBlock)
                guard isBest(entryCount) else { continue }
            }
            plan.access = .indexes([.init(name: planned.name, keys: planned.keys, bounds: found)])
            plan.order = request.order == nil ? .none : .index
            plan.isFiltered = false
            plan.estimate = entryCount
            isCountable = candidate.isCountable
            runs = [run]
            index.noteUse(at: WallClock.system.microseconds())
            return true
        }
        return false
    }

    /// The minimum number of entries that an index scan reads before it may fall back.
    private static let entryCountMin = 10_000

    private static func refusal(_ hint: String, _ why: String) -> DocumentError {
        DocumentError(
            .badRequest, "The index '\(printable(hint, characterCountMax: 100))' that 'hint' names \(why)",
            details: [.init("field", "hint")])
    }

    /// Estimates the number of entries in `runs`, or for nil of documents in the key range.
    private static func estimate(
        _ runs: [IndexRun]?, _ engine: Engine, _ collection: Collection, _ lsn: LSN, _ keyRange: KeyRange, _ mayBlock: Bool
    ) throws(DocumentError) -> Int {
        do throws(StorageError) {
            guard let runs else {
                if keyRange.isUnbounded, let (count, _) = engine.entryCount(under: collection.id, at: lsn) { return count }
                let space = collection.keySpace
                return try engine.estimatedEntryCount(
                    from: space.lower + (keyRange.lower ?? []), below: keyRange.upper.map { space.lower + $0 } ?? space.upper,
                    mayBlock: mayBlock)
            }
            var sum = 0
            for run in runs {
                let sample = run.intervals.prefix(sampleCountMax)
                var count = 0
                for interval in sample {
                    count += try engine.estimatedEntryCount(from: interval.lower, below: interval.upper, mayBlock: mayBlock)
                }
                sum += count * run.intervals.count / max(1, sample.count)
            }
            return sum
        } catch { throw DocumentError(error) }
    }
}

extension Index {
    /// Whether every condition is on an indexed field, which exact bounds require.
    fileprivate func hasFields(of bounds: FilterBounds) -> Bool {
        bounds.names(definition.keys[0].path.text)
            && bounds.conditions.allSatisfy { condition in definition.keys.contains { $0.path.text == condition.path } }
    }

    /// Whether the index is a candidate: it is hinted, or its leading field is bounded, leads the
    /// sort order or is the distinct path.
    fileprivate func mayHelp(_ bounds: FilterBounds, _ request: MatchRequest) -> Bool {
        if let hint = request.hint { return definition.name == hint }
        let path = definition.keys[0].path
        return bounds.names(path.text) || request.order?.first?.path == path || request.distinctPath == path
    }
}

extension PlannedIndex {
    init(_ index: Index, _ facts: IndexFacts) {
        let definition = index.definition
        self.init(
            name: definition.name, keys: definition.keys, isUnique: definition.isUnique,
            isSparse: definition.isSparse && !definition.isGeospatial,
            filter: index.filterBounds, isMultikey: facts.contains(.isMultikey), hasCutValues: facts.contains(.hasCutValues),
            collation: definition.collation)
    }
}
