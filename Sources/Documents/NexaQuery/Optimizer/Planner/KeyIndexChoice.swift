import NexaDocumentModel
import NexaDocuments
import NexaStorage

/// The cheapest `KeyAccessPath` for a filter. Any other path is correct too, because the filter can
/// always be evaluated on the document.
struct KeyIndexChoice {
    let path: any KeyAccessPath
    let access: QueryPlan.Access

    init?(
        _ store: DocumentStore, _ collection: Collection, _ filter: CompiledFilter, _ request: MatchRequest, _ snapshot: Snapshot
    ) throws(DocumentError) {
        guard snapshot.transaction == nil, let context = request.context else { return nil }
        let wanted = KeyPathRequest(store, filter, snapshot, context, mayBlock: request.mayBlock, isHinted: request.hint != nil)
        var best: (path: any KeyAccessPath, index: any CatalogIndex)?
        for index in collection.delegatedIndexes where request.hint.map({ $0 == index.name }) ?? true {
            if let path = try index.keyPath(for: wanted), path.estimate < best?.path.estimate ?? .max { best = (path, index) }
        }
        guard let best else { return nil }
        path = best.path
        access = .keyIndex(kind: best.index.traits.noun, name: best.index.name)
    }

    var rejection: QueryPlan.Rejected { .init(access: access, estimate: path.estimate) }

    /// Whether it costs less than the scan of a secondary index in `other`. `count` matches are
    /// needed; nil: all.
    func isCheaper(than other: QueryPlan, count: Int?) -> Bool {
        let candidateCount = Double(path.estimate)
        // A plan without an estimate finds a single document.
        var examined = Double(other.estimate ?? 1)
        // An index that has the requested order stops early, while these candidates must all be
        // sorted.
        if other.order == .index, let count { examined *= min(1, Double(count) / max(1, min(examined, candidateCount))) }
        return candidateCount <= examined * path.filterCostFactor
    }
}
