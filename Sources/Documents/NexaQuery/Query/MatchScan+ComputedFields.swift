import CSupport
import NexaDocumentModel
import NexaDocuments
import NexaStorage

/// What the planner may assume of a query that names `_rev`.
///
/// An index on `_rev` has the stored values, and null for each document whose `_rev` is computed.
/// Most collections store it in all documents or in none, and a short probe of the snapshot tells
/// whether the matches do. If all store it, the index serves as it does for any field. Otherwise the
/// field is not used for planning.
struct ComputedFieldPlan {
    private(set) var bounds: FilterBounds
    let keyRange: KeyRange
    /// The fields whose order, and whose distinct values, are not those of an index.
    private(set) var unindexed: ComputedFields = []

    /// The most documents that a probe reads, beside those whose keys the filter names.
    private static let probeCountMax = 64

    init(
        _ fields: ComputedFields, _ store: DocumentStore, _ collection: Collection, _ filter: CompiledFilter,
        _ snapshot: Snapshot, mayBlock: Bool
    ) throws(DocumentError) {
        let (stored, path) = (filter.bounds(), Array("_rev".utf8))
        /// Whether it is certain that every match stores the field.
        func isStored() throws(DocumentError) -> Bool {
            if stored.excludesRevisions { return true }
            var missing = stored.ignoring(fields)
            missing.conditions.append(.init(path: path, values: .missing, certainty: .perhaps))
            var request = MatchRequest()
            (request.snapshot, request.mayBlock, request.count) = (snapshot, mayBlock, 1)
            let scan = try MatchScan(store, collection, filter, request, bounds: missing, keyRange: filter.keyRange)
            var isFound = false
            for _ in 0...Self.probeCountMax + (filter.keyRange.exactKeys?.count ?? 0) where !isFound {
                if try scan.next({ isFound = !fields.missing(from: $0).isEmpty }) == nil { return true }
            }
            return false
        }

        // Without an index the collection is scanned in any case.
        let isIndexed = collection.secondaryIndexes.contains { index in
            index.definition.keys.contains { $0.path.text == path } || index.filterBounds?.names(path) ?? false
        }
        let isServed: Bool = isIndexed ? try isStored() : false
        (bounds, keyRange) = (isServed ? stored : stored.ignoring(fields), filter.keyRange)
        if isServed { bounds.distrustMissing(at: path) } else { unindexed = fields }
    }
}

extension FilterBounds {
    /// The bounds without what they say about these fields.
    fileprivate func ignoring(_ fields: ComputedFields) -> FilterBounds {
        var rest = removing { !fields.isDisjoint(with: ComputedFields(path: $0.path)) }
        rest.isKnown = false
        return rest
    }

    /// Whether a condition on `_rev` asks for other types than numbers.
    fileprivate var excludesRevisions: Bool {
        let computed: [ValueRanges] = [ValueRanges(ValueRange(NEXA_ORDER_NAN, through: NEXA_ORDER_POSITIVE)), .missing]
        return conditions.contains { condition in
            ComputedFields(path: condition.path) == .revision && computed.allSatisfy { condition.values.intersection($0).isEmpty }
        }
    }

    /// The entry of a missing field is that of a computed one, and so is never a match for certain.
    fileprivate mutating func distrustMissing(at path: [UInt8]) {
        if conditions.contains(where: { $0.path == path && !$0.values.intersection(.missing).isEmpty }) { isKnown = false }
        if unions.joined().contains(where: { $0.names(path) }) { isKnown = false }
    }
}
