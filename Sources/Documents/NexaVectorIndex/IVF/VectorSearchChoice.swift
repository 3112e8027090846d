import NexaQuery

/// The cost-based choice between an IVF search and an exact search: a pure function of counts.
package struct VectorSearchChoice {
    package enum Reason: String, Sendable {
        /// The partitions are read.
        case index = "vector index"
        case requested = "the request asks for it"
        case noIndex = "no vector index has this field, these dimensions and this metric"
        case otherMetric = "the vector index on this field has another metric"
        case otherDimensions = "the vector index on this field has other dimensions"
        case notBuilt = "the vector index is not built yet"
        case fewDocuments = "the collection has few documents"
        case manyResults = "so many results are most of the collection's"
        case narrowFilter = "the filter leads to few documents"
        /// Detected during the IVF search.
        case rareMatches = "the filter matches few documents"
        case oddVector = "the vector has no direction, or numbers beyond the range of the index"
    }

    package enum IndexState: String, Sendable { case missing, otherMetric, otherDimensions, unbuilt, ready }

    /// Below this many documents the search is exact, whatever the filter.
    package var documentCountMin = 10_000
    /// The cost of a document lookup, relative to a document in a scan.
    static let lookUpCost = 5.0
    /// The cost of reading an index entry, relative to a lookup.
    private static let entryShare = 0.12
    /// The same for a key from an `IndexSummary`.
    private static let summaryShare: Double = 0.001
    /// The relative cost of rejecting a near vector by its key, including the farther vectors
    /// compared on the way.
    private static let keyCheckShare = 0.01

    package var isExact = false
    package var index = IndexState.ready
    package var documentCount: Int
    /// The number of results needed, including skipped ones.
    package var wantedCount = 10
    /// The documents read to find all matches without the vector index; nil: all.
    package var filteredCount: Int?
    /// Whether secondary indexes yield these documents.
    package var isFilterIndexed = false
    /// Whether `filteredCount` is an estimate. Estimates differ between nodes, so they never select
    /// an exact search: the entries are read instead.
    package var isEstimated = false

    /// The number of keys that an `IndexSummary` yields for the filter; nil: none is used.
    package var summarisedCount: Int?

    package init(documentCount: Int) { self.documentCount = documentCount }

    package var reason: Reason {
        if isExact { return .requested }
        switch index {
        case .missing: return .noIndex
        case .otherMetric: return .otherMetric
        case .otherDimensions: return .otherDimensions
        case .unbuilt: return .notBuilt
        case .ready: break
        }
        if documentCount < documentCountMin { return .fewDocuments }
        if wantedCount > documentCount / 10 { return .manyResults }
        if let filteredCount, !isEstimated, filteredCount <= narrowCountMax { return .narrowFilter }
        return .index
    }

    /// Up to this many filtered documents, scoring them all is cheaper than reading partitions
    /// until enough are found.
    package var narrowCountMax: Int {
        isFilterIndexed ? max(IndexBatch.countMax, countMax(atCost: 1 / Self.keyCheckShare)) : countMax(atCost: 1)
    }

    /// Whether to pre-filter (`FilterKeys`): the filter's index entries cost less than the lookups
    /// that they save.
    package var readsFilterKeys: Bool { isFilterIndexed && filteredCount ?? .max <= countMax(atCost: Self.entryShare) }

    /// Whether to pre-filter from an `IndexSummary` that yields about so many keys.
    package func wantsSummary(of count: Int) -> Bool {
        count > narrowCountMax / 2 && count <= min(documentCount / 2, countMax(atCost: Self.summaryShare))
    }

    /// The number of filtered documents that, at `cost` lookups each, cost as much as
    /// `documentsRead`.
    private func countMax(atCost cost: Double) -> Int {
        Int((3 * Double(max(wantedCount, 1)) * Double(documentCount) / cost).squareRoot())
    }

    /// The expected cost of the filter in an IVF search, in lookups; nil if its selectivity is
    /// unknown.
    var filterCost: Int? {
        if let summarisedCount { return 2 * wantedCount + Int(Double(summarisedCount) * Self.summaryShare) }
        guard let filteredCount else { return nil }
        if readsFilterKeys { return 2 * wantedCount + Int(Double(filteredCount) * Self.entryShare) }
        return Self.documentsRead(wantedCount, share: Double(filteredCount) / Double(max(1, documentCount)))
    }

    /// The expected number of documents to fetch in distance order to find the nearest matches, at
    /// selectivity `share`.
    static func documentsRead(_ wantedCount: Int, share: Double) -> Int {
        Int(min(1e12, 3 * Double(max(wantedCount, 1)) / max(share, 1e-9)))
    }

    /// Whether an exact search is cheaper than reading more partitions, given the matches so far.
    package func isRare(matchedCount: Int, among examinedCount: Int) -> Bool {
        let share = Double(matchedCount + 1) / Double(examinedCount + 1)
        let left = Self.documentsRead(wantedCount, share: share) - examinedCount
        return Double(left) * Self.lookUpCost > Double(documentCount)
    }
}
