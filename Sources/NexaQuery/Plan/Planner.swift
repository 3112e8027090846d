import NexaDocumentModel
import NexaDocuments

/// An access path for a query, and its estimated cost.
struct PlanCandidate: Equatable, Sendable {
    /// A scan of one index.
    struct Part: Equatable, Sendable {
        /// The position in the array of indexes.
        var index: Int
        var bounds: IndexBounds
    }

    /// Nil: a scan of the collection.
    var parts: [Part]?
    /// The path returns documents in the requested order.
    var isOrdered: Bool
    /// That order requires a backward scan.
    var isBackward = false
    /// Every document found is a match, so no residual filter is needed.
    var isExact = false
    /// An index-only scan can count the matches.
    var isCountable = false
    /// The estimated number of index entries, or of documents in a collection scan, that are read.
    var entryCount = 0
    var cost = 0.0
}

/// The properties of a request that affect its plan.
struct PlanRequirements: Sendable {
    /// The sort order, with ties broken by document key; nil: any.
    var order: [SortSpec.Key]?
    /// The number of documents needed, including skipped ones; nil: all.
    var count: Int?
    /// The documents are counted, not read.
    var countsOnly = false
}

/// Cost-based access path selection for one collection. All functions are pure.
enum Planner {
    /// The cost of fetching an entry's document. The unit of all costs is one document in a
    /// collection scan.
    private static let lookUpCost = 6.0
    /// The cost of an entry whose document is not read.
    private static let entryCost = 0.6
    /// The cost of fetching an entry's document in a backward scan.
    private static let backwardCost = 10.0
    /// The cost of sorting a match in memory.
    private static let sortCost = 1.0
    /// The maximum number of `$or` branches in an index union.
    private static let partCountMax = 64

    /// Enumerates the plausible access paths, the collection scan first. They have no costs yet.
    static func candidates(
        _ filter: FilterBounds, _ indexes: [PlannedIndex], _ requirements: PlanRequirements, isKeyOrdered: Bool
    )
        -> [PlanCandidate]
    {
        var candidates = [PlanCandidate(parts: nil, isOrdered: requirements.order == nil || isKeyOrdered)]
        for (place, index) in indexes.enumerated() {
            guard let candidate = candidate(filter, index, place, requirements), let bounds = candidate.parts?.first?.bounds
            else {
                continue
            }
            if bounds.boundCount > 0 || (candidate.isOrdered && requirements.order != nil) { candidates.append(candidate) }
        }
        for union in filter.unions {
            guard let parts = parts(of: union, beside: filter, indexes) else { continue }
            candidates.append(PlanCandidate(parts: parts, isOrdered: requirements.order == nil))
        }
        return candidates
    }

    /// The scan of one index; nil if the index lacks documents that may match.
    static func candidate(_ filter: FilterBounds, _ index: PlannedIndex, _ place: Int, _ requirements: PlanRequirements)
        -> PlanCandidate?
    {
        guard let bounds = IndexBounds(index, filter) else { return nil }
        let direction = requirements.order.map { bounds.direction(of: $0, in: index) } ?? .forward
        return PlanCandidate(
            parts: [.init(index: place, bounds: bounds)], isOrdered: direction != nil, isBackward: direction == .backward,
            isExact: bounds.isExact, isCountable: requirements.countsOnly && bounds.isExact && bounds.countsOnce(index))
    }

    /// An index union: one scan for each branch of an `$or`. Nil if some branch has no index.
    private static func parts(of union: [FilterBounds], beside filter: FilterBounds, _ indexes: [PlannedIndex]) -> [PlanCandidate
        .Part]?
    {
        var parts: [PlanCandidate.Part] = []
        for branch in union where !branch.isEmpty {
            var all = branch
            all.conditions += filter.conditions
            all.regions += filter.regions
            all.exclusions += filter.exclusions
            let choices = indexes.indices.compactMap { place -> PlanCandidate.Part? in
                guard let bounds = IndexBounds(indexes[place], all), bounds.boundCount > 0 else { return nil }
                return PlanCandidate.Part(index: place, bounds: bounds)
            }
            // More bounded fields mean fewer entries. Ties go to the first index, so that plans are
            // deterministic.
            if let best = choices.max(by: {
                ($0.bounds.pointCount, $0.bounds.boundCount) < ($1.bounds.pointCount, $1.bounds.boundCount)
            }) {
                parts.append(best)
            } else if let inner = branch.unions.lazy.compactMap({ self.parts(of: $0, beside: all, indexes) }).first {
                parts += inner
            } else {
                return nil
            }
            if parts.count > partCountMax { return nil }
        }
        return parts
    }

    /// Whether this path finds at most one document, which makes it the best.
    static func isSingle(_ candidate: PlanCandidate, _ indexes: [PlannedIndex]) -> Bool {
        guard let parts = candidate.parts, parts.count == 1 else { return false }
        return parts[0].bounds.isSingle(indexes[parts[0].index])
    }

    /// Whether this path is the best whatever other indexes exist: its entries are exactly the
    /// matches, in the requested order, and few relative to the collection.
    static func isBest(
        _ candidate: PlanCandidate, _ index: PlannedIndex, entryCount: Int, documentCount: Int, _ requirements: PlanRequirements
    )
        -> Bool
    {
        guard let parts = candidate.parts, parts.count == 1, candidate.isExact, candidate.isOrdered,
            parts[0].bounds.boundCount > 0,
            parts[0].bounds.countsOnce(index)
        else { return false }
        // Without a sort order, a collection scan may find the first few matches just as fast.
        let examined = requirements.order?.isEmpty ?? true ? entryCount : min(entryCount, requirements.count ?? .max)
        return Double(examined) * backwardCost < Double(documentCount)
    }

    /// The number of entries whose fetches cost as much as a scan of `documentCount` documents.
    static func entryCount(worth documentCount: Int) -> Int { Int(Double(documentCount) / lookUpCost) }

    /// In a transaction a collection scan conflicts with every write, so the cheapest index replaces
    /// it even at a higher cost, unless its fetches would make the read set large.
    static func narrowest(_ weighed: [PlanCandidate], instead best: Int) -> Int {
        guard weighed[best].parts == nil else { return best }
        // Estimates of entries include obsolete ones; no more documents are fetched than exist.
        return weighed.indices.filter { $0 != best && min(weighed[$0].entryCount, weighed[best].entryCount) <= 50_000 }
            .min { weighed[$0].cost < weighed[$1].cost } ?? best
    }

    /// Computes each candidate's cost from its `entryCount`. Returns the index of the cheapest.
    static func weigh(_ candidates: inout [PlanCandidate], _ requirements: PlanRequirements) -> Int {
        // The smallest estimate of any path is an upper bound on the number of matches.
        let matchCount = Double(max(1, candidates.map(\.entryCount).min() ?? 1))
        var best = 0
        for place in candidates.indices {
            let candidate = candidates[place]
            var examined = Double(candidate.entryCount)
            if candidate.isOrdered, let wanted = requirements.count { examined *= min(1, Double(wanted) / matchCount) }
            let unitCost = candidate.isCountable ? entryCost : candidate.isBackward ? backwardCost : lookUpCost
            var cost = examined * (candidate.parts == nil ? 1 : unitCost)
            if !candidate.isOrdered { cost += matchCount * sortCost }
            candidates[place].cost = cost
            if cost < candidates[best].cost { best = place }
        }
        return best
    }
}
