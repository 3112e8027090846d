import CSupport
import NexaDocumentModel
import NexaDocuments
import NexaStorage

/// What the planner may assume of a query that names computed fields.
///
/// An index on `id` has the stored values, and null for each document whose `id` is computed. Most
/// collections store `id` in all documents or in none, and a short probe of the snapshot tells
/// whether the matches do: if all store it, the index serves as it does for any field; if none
/// does, the conditions bound the keys. Otherwise the field is not used for planning.
struct ComputedFieldPlan {
    private(set) var bounds: FilterBounds
    private(set) var keyRange: KeyRange
    /// The fields whose order, and whose distinct values, are not those of an index.
    private(set) var unindexed: ComputedFields = []

    /// The most documents that a probe reads, beside those whose keys the filter names.
    private static let probeCountMax = 64

    init(
        _ fields: ComputedFields, _ store: DocumentStore, _ collection: Collection, _ filter: CompiledFilter,
        _ snapshot: Snapshot, mayBlock: Bool
    ) throws(DocumentError) {
        /// Whether it is certain that no match within the bounds is `unwanted`.
        func findsNone(_ bounds: FilterBounds, _ range: KeyRange, _ unwanted: (DocumentView) -> Bool) throws(DocumentError)
            -> Bool
        {
            var request = MatchRequest()
            (request.snapshot, request.mayBlock, request.count) = (snapshot, mayBlock, 1)
            let scan = try MatchScan(store, collection, filter, request, bounds: bounds, keyRange: range)
            var isFound = false
            for _ in 0...Self.probeCountMax + (range.exactKeys?.count ?? 0) where !isFound {
                if try scan.next({ isFound = unwanted($0) }) == nil { return true }
            }
            return false
        }

        let stored = filter.bounds()
        let unbound = stored.ignoring(fields)
        bounds = stored
        keyRange = filter.keyRange
        for (field, name) in [(ComputedFields.id, "id"), (.revision, "_rev")] where fields.contains(field) {
            let path = Array(name.utf8)
            // Without an index the collection is scanned in any case.
            let isIndexed = collection.secondaryIndexes.contains { index in
                index.definition.keys.contains { $0.path.text == path } || index.filterBounds?.names(path) ?? false
            }
            var computedBounds = unbound
            computedBounds.conditions.append(.init(path: path, values: .missing, certainty: .perhaps))
            let computedRange = field == .id ? filter.keyRange.intersection(filter.computedIDRange) : filter.keyRange
            if isIndexed {
                let isStored =
                    stored.excludesComputedValues(field)
                    ? true : try findsNone(computedBounds, computedRange) { !field.missing(from: $0).isEmpty }
                if isStored {
                    bounds.distrustMissing(at: path)
                    continue
                }
                if computedRange != filter.keyRange,
                    try findsNone(stored.ignoring(.revision), filter.keyRange, { field.missing(from: $0).isEmpty })
                {
                    keyRange = computedRange
                }
            }
            bounds = bounds.ignoring(field)
            unindexed.insert(field)
        }
    }
}

extension FilterBounds {
    /// The bounds without what they say about these fields.
    fileprivate func ignoring(_ fields: ComputedFields) -> FilterBounds {
        var rest = removing { !fields.isDisjoint(with: ComputedFields(path: $0.path)) }
        rest.isKnown = false
        return rest
    }

    /// Whether a condition asks for other types than that of the computed field.
    fileprivate func excludesComputedValues(_ field: ComputedFields) -> Bool {
        let numbers = ValueRange(NEXA_ORDER_NAN, through: NEXA_ORDER_POSITIVE)
        let others: [ValueRange] = [
            ValueRange(NEXA_ORDER_STRING, through: NEXA_ORDER_MAP), ValueRange(NEXA_ORDER_BIN, through: NEXA_ORDER_EXT),
        ]
        let computed: [ValueRanges] = ([numbers] + (field == .id ? others : [])).map { ValueRanges($0) } + [.missing]
        return conditions.contains { condition in
            ComputedFields(path: condition.path) == field && computed.allSatisfy { condition.values.intersection($0).isEmpty }
        }
    }

    /// The entry of a missing field is that of a computed one, and so is never a match for certain.
    fileprivate mutating func distrustMissing(at path: [UInt8]) {
        if conditions.contains(where: { $0.path == path && !$0.values.intersection(.missing).isEmpty }) { isKnown = false }
        if unions.joined().contains(where: { $0.names(path) }) { isKnown = false }
    }
}
