import NexaDocumentModel
import NexaDocuments
import NexaStorage

/// Cost-based access path selection for one collection: enumerates the scans of each index and the
/// unions for each `$or`, and compares them with the collection scan by `CostModel`.
struct Planner {
    struct Choice {
        var chosen: PlanCandidate
        /// The other candidates that were estimated.
        var rejected: [PlanCandidate] = []
    }

    /// The entries that a dive reads for one candidate.
    private static let diveCountMax = 256
    /// A plan below this cost is not worth improving by a scan without a bound on the first field.
    private static let cheapCost = 10_000.0
    /// Nor is one below this cost worth a probe of the indexes' clustering.
    private static let probedCostMin = 4_000.0
    /// Beyond this many ranges of values for all indexes, planning is too long for an event loop.
    private static let shortRangeCountMax = 2_000
    /// Bounds the ranges of values that are intersected with the branches of all unions.
    private static let unionRangeCountMax = 200_000
    /// With more disjunctions, the branches of one ignore the others, which keeps planning linear.
    private static let combinedUnionCountMax = 8

    private let statistics: IndexStatistics
    private let requirements: PlanRequirements
    private let keyRange: KeyRange
    private var indexes: [PlannedIndex] = []
    private var unionRangeCount = 0
    /// Planning is not divided into steps, so these bound it: the scans that may still be derived
    /// for branches of unions, and the entries that dives may still read.
    private var branchScanBudget = 4_096
    private var diveBudget = 8_192
    private let context: WorkContext?

    init(_ statistics: IndexStatistics, _ requirements: PlanRequirements, _ keyRange: KeyRange, _ context: WorkContext? = nil) {
        (self.statistics, self.requirements, self.keyRange, self.context) = (statistics, requirements, keyRange, context)
    }

    /// Nil if `isForced` and the indexes lack documents that may match.
    ///
    /// - Parameters:
    ///   - isForced: a collection scan is not allowed.
    ///   - weighsAll: estimates the candidates even if the choice is clear without.
    mutating func choose(_ filter: FilterBounds, among indexes: [PlannedIndex], isForced: Bool, weighsAll: Bool)
        throws(DocumentError) -> Choice?
    {
        self.indexes = indexes
        let isLarge = filter.rangeCount * indexes.count > Self.shortRangeCountMax
        if isLarge, !statistics.reader.mayBlock { throw .mustOffload }
        var candidates: [PlanCandidate] = []
        candidates.reserveCapacity(indexes.count + 1)
        var ideal: PlanCandidate?
        // The collection scan covers bounds on `_id` that form one range.
        for index in indexes where index.index != nil || keyRange.isUnbounded {
            if isLarge { try context?.check() }
            for path in try scans(of: index, filter) {
                let candidate = PlanCandidate([path], requirements)
                guard isForced || isUseful(candidate) else { continue }
                candidates.append(candidate)
                if ideal == nil, isIdeal(candidate) { ideal = candidate }
            }
            if ideal != nil, !weighsAll { break }
        }
        if var ideal {
            let isShort =
                ideal.paths[0].bounds.isSingle(ideal.paths[0].index) || requirements.count ?? .max <= IndexBatch.countMax
            if isForced || (isShort && !weighsAll) { return Choice(chosen: ideal) }
            let scan = try collectionScan()
            if isShort { ideal.estimate = try estimate(ideal, diveCountMax: 0) }
            var choice = isShort ? Choice(chosen: ideal, rejected: [scan]) : try weigh([scan, ideal])
            guard weighsAll else { return choice }
            for var other in candidates where other.paths[0].index.index !== ideal.paths[0].index.index {
                other.estimate = try estimate(other, diveCountMax: 0)
                choice.rejected.append(other)
            }
            return choice
        }
        if !filter.unions.isEmpty {
            candidates += try unions(filter.unions, in: filter, except: candidates.compactMap { $0.paths[0].bounds.listedUnion })
        }
        if isForced, candidates.count < 2 { return candidates.first.map { Choice(chosen: $0) } }
        if candidates.isEmpty { return Choice(chosen: PlanCandidate(requirements)) }
        if !isForced { candidates.insert(try collectionScan(), at: 0) }
        return try weigh(candidates)
    }

    /// The scans of one index: for each way to bound it, as a whole and as a merge of its intervals
    /// if that provides more of the order, and a skip scan. None if it lacks documents that may
    /// match.
    func scans(of index: PlannedIndex, _ filter: FilterBounds, keyRange: KeyRange? = nil) throws(DocumentError) -> [IndexPath] {
        var index = index
        if requirements.order != nil, index.index != nil, index.hasIDField {
            index.ordersIDsByKey = try !statistics.hasLowStringIDs()
        }
        var paths: [IndexPath] = []
        var (alternative, alternativeCount) = (0, 1)
        while alternative < alternativeCount {
            let bounds = try IndexBounds(index, filter, requirements, alternative: alternative, probing: statistics)
            guard var bounds else { return paths }
            if !bounds.outliers.isEmpty {
                try context?.check()
                try bounds.outliers.evaluate(
                    requirements.filter, isExact: bounds.isExact, in: keyRange ?? self.keyRange, statistics)
            }
            (alternative, alternativeCount) = (alternative + 1, bounds.alternativeCount)
            let path = IndexPath(index: index, bounds: bounds, keyRange: keyRange ?? self.keyRange)
            paths.append(path.ordered(requirements, isSplit: false))
            if requirements.order != nil, !paths[paths.count - 1].order.isTotal, bounds.pointCount > 0,
                (2...IndexBounds.intervalCountMax).contains(bounds.intervals.count),
                requirements.optimizations.contains(.orderedMerge),
                case let split = path.ordered(requirements, isSplit: true), split.order.rank > paths[paths.count - 1].order.rank,
                split.order.isTotal || requirements.count != nil
            {
                paths.append(split)
            }
            if let skipping = path.skippingGroups(requirements), let skipping = try addingSingletons(to: skipping) {
                paths.append(skipping)
            }
        }
        guard paths.last?.groupFieldCount == 0, let elements = try elementScan(of: index, filter) else { return paths }
        return paths + [elements]
    }

    /// Makes outliers of the documents whose group key is not the value in their entry
    /// (`FanOut.singletons`). Nil: they are too many, or not known.
    private func addingSingletons(to path: IndexPath) throws(DocumentError) -> IndexPath? {
        var path = path
        for field in requirements.dottedGroupKeys.compactMap(path.index.field) {
            guard let keys = try statistics.fanOuts(path.index, list: FanOut.singletons(in: field)) else { return nil }
            if keys.isEmpty { continue }
            var bounds = path.bounds
            bounds.outliers.add(keys)
            try bounds.outliers.evaluate(requirements.filter, isExact: bounds.isExact, in: path.keyRange, statistics)
            path.bounds = bounds
        }
        return path
    }

    /// The skip scan for the distinct values of a field with arrays: one match for each element. It
    /// needs all elements of the matches, so the filter must not bound the field.
    private func elementScan(of index: PlannedIndex, _ filter: FilterBounds) throws(DocumentError) -> IndexPath? {
        guard let key = requirements.distinctPath, !requirements.firstOf.isEmpty,
            let field = index.field(key), !filter.names(key.text),
            // An array that a path selects by its position has no entries for its elements.
            (0..<key.segmentCount).allSatisfy({ !key.name($0).allSatisfy((UInt8(ascii: "0")...UInt8(ascii: "9")).contains) })
        else { return nil }
        var filter = filter
        filter.conditions.append(.init(path: key.text, values: .nonArrays, certainty: .always))
        guard var bounds = try IndexBounds(index, filter, requirements), bounds.sharesCollation,
            let nested = index.hasFlatArrays ? [] : try statistics.fanOuts(index, list: field)
        else { return nil }
        bounds.outliers.add(nested)
        try bounds.outliers.evaluate(requirements.filter, isExact: bounds.isExact, in: keyRange, statistics)
        var path = IndexPath(index: index, bounds: bounds, keyRange: keyRange, groupFieldCount: field + 1)
        path.groupKeys.insert(field)
        return path
    }

    private func isUseful(_ candidate: PlanCandidate) -> Bool {
        let (index, bounds) = (candidate.paths[0].index, candidate.paths[0].bounds)
        if index.index == nil { return bounds.boundCount > 0 }
        return candidate.paths[0].isBounded || candidate.skipsGroups
            || (requirements.order != nil && candidate.isPipelined)
    }

    /// Whether no other index can be better: there is at most one entry, or the entries are exactly
    /// the matches, in the requested order.
    private func isIdeal(_ candidate: PlanCandidate) -> Bool {
        let path = candidate.paths[0]
        if path.bounds.isSingle(path.index) { return true }
        let isShort = max(requirements.count ?? .max, candidate.runCount) <= IndexBatch.countMax
        return candidate.isDense && requirements.firstOf.isEmpty && (isShort || !(candidate.isMerged || candidate.mayRepeat))
    }

    // MARK: Unions

    /// For each of `unions`, which are conjuncts of `filter`, the union of the cheapest scans of
    /// its branches, and the merge of the cheapest ordered ones.
    private mutating func unions(_ unions: [[FilterBounds]], in filter: FilterBounds, except listed: [Int] = [])
        throws(DocumentError) -> [PlanCandidate]
    {
        guard requirements.optimizations.contains(.indexUnion) else { return [] }
        var candidates: [PlanCandidate] = []
        for (place, branches) in unions.enumerated()
        where !listed.contains(place) && branches.allSatisfy({ branch in indexes.contains { $0.isBounded(by: branch) } }) {
            var rest = filter
            if filter.unions.count > Self.combinedUnionCountMax {
                (rest.unions, rest.isKnown) = ([], false)
            } else {
                rest.unions.remove(at: filter.unions.count - unions.count + place)
            }
            unionRangeCount += rest.rangeCount * branches.count * indexes.count
            if unionRangeCount > Self.unionRangeCountMax { rest = FilterBounds(unknownWith: filter.collation) }
            candidates += try union(of: branches, and: rest)
        }
        return candidates
    }

    private mutating func union(of branches: [FilterBounds], and rest: FilterBounds) throws(DocumentError) -> [PlanCandidate] {
        var (narrowest, ordered): ([PlanCandidate], [PlanCandidate]) = ([], [])
        var empty: PlanCandidate?
        for branch in branches {
            guard branchScanBudget > 0 else { return [] }
            if branches.count > 16 { try context?.check() }
            var options = try options(for: branch, and: rest)
            if let found = options.first(where: { $0.paths.allSatisfy { $0.bounds.isEmpty } }) {
                empty = found
                continue
            }
            if let ideal = options.first(where: {
                $0.paths.count == 1 && isIdeal($0) && ($0.isOrdered || requirements.count == nil)
            }) {
                options = [ideal]
            }
            if options.count > 1 { try estimate(&options) }
            options.sort { $0.estimate?.documentCount ?? .max < $1.estimate?.documentCount ?? .max }
            guard let first = options.first else { return [] }
            narrowest.append(first)
            if let best = options.first(where: \.isOrdered) ?? options.first(where: \.isPipelined) { ordered.append(best) }
        }
        func union(_ parts: [PlanCandidate], isOrderUsed: Bool) -> PlanCandidate {
            var union = PlanCandidate(parts.flatMap(\.paths), requirements, isOrderUsed: isOrderUsed)
            let estimates = parts.compactMap(\.estimate)
            if estimates.count == parts.count { union.estimate = estimates.reduce(ScanEstimate(), +) }
            return union
        }
        if narrowest.isEmpty { return empty.map { [union([$0], isOrderUsed: false)] } ?? [] }
        let merged = requirements.order != nil && ordered.count == narrowest.count ? [union(ordered, isOrderUsed: true)] : []
        return merged.filter(\.isPipelined) + [union(narrowest, isOrderUsed: false)]
    }

    private mutating func options(for branch: FilterBounds, and rest: FilterBounds) throws(DocumentError) -> [PlanCandidate] {
        var filter = rest
        filter.require(branch)
        let range = keyRange.intersection(branch.idRange)
        var options: [PlanCandidate] = []
        for index in indexes where index.isBounded(by: branch) {
            for path in try scans(of: index, filter, keyRange: range) where path.groupFieldCount == 0 {
                branchScanBudget -= 1 + path.bounds.intervals.count / 64
                var option = PlanCandidate([path], requirements)
                // Fields that are constant in a branch are presorted too, since branches differ in
                // them.
                if !option.isPipelined, !path.isSplit {
                    (option.paths, option.presortedCount) = ([path], path.order.presortedCount)
                }
                if path.isBounded { options.append(option) }
            }
        }
        return try options + unions(branch.unions, in: filter)
    }

    // MARK: Costs

    private func collectionScan() throws(DocumentError) -> PlanCandidate {
        var scan = PlanCandidate(requirements)
        scan.estimate = ScanEstimate(documentCount: try statistics.documentCount(in: keyRange))
        return scan
    }

    private mutating func weigh(_ unweighed: [PlanCandidate]) throws(DocumentError) -> Choice {
        var candidates = unweighed
        try estimate(&candidates)
        try findClustered(&candidates)
        var best = CostModel.cheapest(candidates, requirements)!.position
        // In a transaction a collection scan conflicts with every write, so the cheapest index
        // replaces it even at a higher cost, unless its fetches would make the read set large.
        if candidates[best].isCollectionScan, statistics.snapshot.isValidated, keyRange.isUnbounded {
            let documentCount = candidates[best].estimate!.documentCount
            let narrow = CostModel.cheapest(candidates, requirements) {
                !$0.isCollectionScan && min($0.estimate!.documentCount, documentCount) <= 50_000 && $0.paths[0].index.index != nil
            }
            best = narrow?.position ?? best
        }
        // Every plan is cheap for a few documents. People test a partial index on that few, and read
        // from EXPLAIN whether their filter can use it.
        if candidates[best].isCollectionScan, keyRange.isUnbounded, candidates[best].estimate!.documentCount <= 8 {
            let partial = CostModel.cheapest(candidates, requirements) { !$0.isCollectionScan && $0.paths[0].index.filter != nil }
            best = partial?.position ?? best
        }
        let chosen = candidates.remove(at: best)
        return Choice(chosen: chosen, rejected: candidates.filter { $0.estimate != nil })
    }

    /// Probes the index scans whose clustering can decide between two of them.
    private func findClustered(_ candidates: inout [PlanCandidate]) throws(DocumentError) {
        // A transaction fetches its documents one by one.
        guard candidates.count > 2, statistics.snapshot.transaction == nil,
            let best = CostModel.cheapest(candidates, requirements), best.cost > Self.probedCostMin,
            !candidates[best.position].isCollectionScan
        else { return }
        let matchCount = CostModel.matchCount(candidates)
        let places = candidates.indices.filter { place in
            var candidate = candidates[place]
            candidate.isClustered = true
            return candidate.estimate != nil && candidate.runCount == 1 && !candidate.skipsGroups
                && CostModel.expectedCost(candidate, matchCount: matchCount, requirements) < best.cost
        }
        guard places.contains(where: { $0 != best.position }) else { return }
        for place in places { candidates[place].isClustered = try statistics.isClustered(candidates[place].paths[0]) }
    }

    /// Estimates roughly, and then by dives if they can pay. Skip scans over an
    /// unbounded first field come last, and are left out if a cheap plan is known.
    private mutating func estimate(_ candidates: inout [PlanCandidate]) throws(DocumentError) {
        func isSpeculative(_ candidate: PlanCandidate) -> Bool {
            (requirements.order == nil || !candidate.isPipelined)
                && candidate.paths.contains { $0.bounds.boundCount == 0 && !$0.bounds.residual.isEmpty && $0.index.filter == nil }
        }
        let indexed = candidates.indices.filter { !candidates[$0].isCollectionScan }
        if !candidates.contains(where: \.skipsGroups) {
            try estimateWithoutDives(
                &candidates, indexed.filter { candidates[$0].estimate == nil && !isSpeculative(candidates[$0]) })
        }
        for speculates in [false, true] {
            if speculates,
                CostModel.cheapest(candidates, requirements, where: { !$0.isCollectionScan })?.cost ?? .infinity < Self.cheapCost
            {
                return
            }
            var matchCount = CostModel.matchCount(candidates)
            for place in indexed where candidates[place].estimate == nil && isSpeculative(candidates[place]) == speculates {
                // It is enough to learn that a candidate has more entries than the best one so far.
                let countMax = min(Self.diveCountMax / 2, matchCount) * 2 + 16
                candidates[place].estimate = try estimate(candidates[place], diveCountMax: diveBudget > 0 ? countMax : 0)
                if !candidates[place].skipsGroups { matchCount = min(matchCount, candidates[place].estimate!.documentCount) }
                let sampleCount = min(64, candidates[place].paths[0].bounds.intervals.count)
                diveBudget -= 8 + min(candidates[place].estimate!.entryCount, max(countMax, 16 * sampleCount))
            }
        }
    }

    /// A dive only lowers an estimate that is small or ignores residual bounds. So the candidates
    /// at `places` keep their rough estimates if the best costs less than the dives of its rivals.
    private func estimateWithoutDives(_ candidates: inout [PlanCandidate], _ places: [Int]) throws(DocumentError) {
        for place in places { candidates[place].estimate = try estimate(candidates[place], diveCountMax: 0) }
        guard let best = CostModel.cheapest(candidates, requirements) else { return }
        var diveCost = 0.0
        for place in places where place != best.position {
            let estimate = candidates[place].estimate!
            guard
                estimate.entryCount <= IndexStatistics.doubtfulCountMax * estimate.seekCount
                    || candidates[place].paths.contains(where: { !$0.bounds.residual.isEmpty || !$0.keyRange.isUnbounded })
            else { continue }
            diveCost += Double(1 + min(estimate.entryCount, Self.diveCountMax)) * CostModel.entryCost
        }
        if diveCost > 0, best.cost > min(diveCost, Double(Self.diveCountMax) * CostModel.entryCost) {
            for place in places { candidates[place].estimate = nil }
        }
    }

    private func estimate(_ candidate: PlanCandidate, diveCountMax: Int) throws(DocumentError) -> ScanEstimate {
        var sum = ScanEstimate()
        let countMax = diveCountMax == 0 ? 0 : max(16, diveCountMax / candidate.paths.count)
        for path in candidate.paths {
            var part = try statistics.estimate(path, diveCountMax: countMax)
            part.documentCount += path.bounds.outliers.matches.count
            if path.bounds.isExact { part.certainCount = part.documentCount }
            sum = sum + part
        }
        return sum
    }
}

extension IndexPath {
    /// The scan in the direction that provides most of the requested order.
    fileprivate func ordered(_ requirements: PlanRequirements, isSplit: Bool) -> IndexPath {
        guard let order = requirements.order else { return self }
        var path = self
        path.order = ScanOrder(order, index, bounds, constant: bounds.constant.union(count: isSplit ? bounds.pointCount : 0))
        path.isSplit = isSplit
        return path.order.isAllowed(requirements.optimizations) ? path : self
    }

    /// The skip scan that finds the wanted match of each group first; nil if there is none.
    fileprivate func skippingGroups(_ requirements: PlanRequirements) -> IndexPath? {
        guard !requirements.firstOf.isEmpty, index.index != nil else { return nil }
        var path = self
        for key in requirements.firstOf {
            guard let field = index.field(key), bounds.isSorted(by: field) else { return nil }
            if requirements.separatesMissing { path.groupKeys.insert(field) }
            path.groupFieldCount = max(path.groupFieldCount, field + 1)
        }
        // Each document has to lie in one group.
        guard (0..<path.groupFieldCount).allSatisfy({ bounds.scalar.contains($0) || bounds.constant.contains($0) }),
            !index.keys[..<path.groupFieldCount].contains(where: \.isSpherical)
        else { return nil }
        guard let order = requirements.order else { return path }
        let constant = bounds.constant.union(count: path.groupFieldCount)
        path.order = ScanOrder(requirements.wantsLast ? order.reversed : order, index, bounds, constant: constant)
        guard path.order.isAllowed(requirements.optimizations) else { return nil }
        if path.order.isTotal { return path }
        guard requirements.sortsGroups, requirements.mayUseEntries, bounds.isExact, path.order.tieFieldCount == nil,
            path.order.presortedCount == order.fields.count
        else { return nil }
        // A constant field of the sort may lie behind others, in which ties differ.
        let fields = order.fields.map { index.field($0.path)! }.filter { !constant.contains($0) }
        path.tiedFieldCount = (fields.max() ?? 0) + 1
        return path.tiedFieldCount > path.groupFieldCount ? path : nil
    }
}

extension PlanRequirements {
    /// The keys of a `$group` whose paths may pass through arrays.
    var dottedGroupKeys: [FieldPath] { distinctPath == nil ? firstOf.filter { $0.segmentCount > 1 } : [] }
}

extension ScanOrder {
    fileprivate func isAllowed(_ optimizations: Optimizations) -> Bool {
        optimizations.contains(.backwardScan) || (!isBackward && tieFieldCount == nil)
    }
}

extension PlannedIndex {
    /// Whether the filter may narrow a scan of the index.
    func isBounded(by filter: FilterBounds) -> Bool { self.filter != nil || keys.contains { filter.names($0.path.text) } }
}

extension FilterBounds {
    /// The hull of the ids that can match.
    fileprivate var idRange: KeyRange {
        guard let ids = inIndex(with: .binary).values(at: PlannedIndex.primary.keys[0].path.text, .one).first else {
            return KeyRange()
        }
        let keys = KeyInterval.documentKeys(ids.ranges)
        return KeyRange(lower: keys.first?.lower ?? [], upper: keys.last?.upper ?? [])
    }
}

extension Snapshot {
    /// What is read at the snapshot is checked for conflicts at commit.
    var isValidated: Bool { transaction?.workspace.reads != nil }
}
