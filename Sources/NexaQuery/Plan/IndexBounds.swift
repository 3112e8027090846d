import NexaDocumentModel
import NexaDocuments

/// What the planner knows of an index, at the position that a query reads.
struct PlannedIndex: Sendable {
    var name: String
    var keys: [SortSpec.Key]
    var isUnique = false
    /// Documents that have none of the fields have no entry.
    var isSparse = false
    /// Only documents that match this filter have an entry.
    var filter: FilterBounds?
    /// A document may have several entries.
    var isMultikey = false
    /// Long values were cut, so the order of their entries may differ from that of the values.
    var hasCutValues = false
    var collation: Collation = .binary
}

/// Where in an index the matches of a filter have entries.
///
///     index (city, age)      {"city": {"$in": ["Rome", "Oslo"]}, "age": {"$gte": 18}}
///
///     intervals   "Oslo" 18... · "Rome" 18...
struct IndexBounds: Equatable, Sendable {
    /// The most intervals of one filter.
    static let intervalCountMax = 1_000

    /// Of encoded entries, in the order of the index; none touches another.
    private(set) var intervals = [ValueRange(value: [])]
    /// Fields, from the first one on, that the filter bounds.
    private(set) var boundCount = 0
    /// Fields, from the first one on, that have the same value in all of the intervals.
    private(set) var fixedCount = 0
    /// Those values, encoded.
    private(set) var fixedValues: [UInt8] = []
    /// Fields, from the first one on, that have single values in each of the intervals.
    private(set) var pointCount = 0
    /// Every document with an entry in the intervals matches the filter.
    private(set) var isExact: Bool
    /// That of the index.
    let collation: Collation
    /// The query has the same collation, so strings are in its order.
    let sharesCollation: Bool

    /// Nil: documents that may match have no entry in the index. `readsMissing` false: documents that have none of the fields are
    /// not needed.
    init?(_ index: PlannedIndex, _ filter: FilterBounds, readsMissing: Bool = true) {
        (collation, sharesCollation) = (index.collation, filter.collation.agrees(with: index.collation))
        let filter: FilterBounds = filter.inIndex(with: index.collation)
        if let needed = index.filter, !filter.implies(needed) { return nil }
        isExact = filter.isWhole && filter.unions.isEmpty
        // Documents without a point have no entry.
        if index.keys.contains(where: { key in key.isSpherical && !filter.regions.contains { $0.path == key.path.text } }) {
            return nil
        }
        var usedCount = 0
        var skipsMissing = false
        for key in index.keys {
            let path = key.path.text
            let conditions = (key.isSpherical ? filter.regions : filter.conditions).filter { $0.path == path }
            guard let values = Self.values(conditions, isMultikey: index.isMultikey), extend(by: values, key) else { break }
            usedCount += index.isMultikey ? 1 : conditions.count
            if conditions.contains(where: { $0.certainty != .always }) { isExact = false }
            if index.isSparse, values.intersection(.missing).isEmpty { skipsMissing = true }
        }
        if usedCount < filter.conditions.count { isExact = false }
        if index.isSparse && !skipsMissing && readsMissing { return nil }
    }

    /// The values that an entry of a match has in one field; nil: any.
    private static func values(_ conditions: [FilterBounds.Condition], isMultikey: Bool) -> ValueRanges? {
        guard let first = conditions.first?.values else { return nil }
        // Each condition may be met by another element of an array. So only one condition, the narrowest, can bound the entries.
        if isMultikey { return conditions.dropFirst().reduce(first) { $1.values.width < $0.width ? $1.values : $0 } }
        return conditions.dropFirst().reduce(first) { $0.intersection($1.values) }
    }

    /// Adds the next field. False: the fields in front of it are not fixed, so its place in the index is unknown.
    private mutating func extend(by values: ValueRanges, _ key: SortSpec.Key) -> Bool {
        guard intervals.allSatisfy(\.isPoint), intervals.count * values.ranges.count <= Self.intervalCountMax || boundCount == 0
        else { return false }
        let ranges = key.isDescending ? values.ranges.reversed().map(\.inverted) : values.ranges
        intervals = boundCount == 0 ? ranges : intervals.flatMap { interval in ranges.map { $0.behind(interval.lower.bytes) } }
        if intervals.allSatisfy(\.isPoint) { pointCount = boundCount + 1 }
        if intervals.count == 1, pointCount > boundCount {
            fixedCount = pointCount
            fixedValues = intervals[0].lower.bytes
        }
        boundCount += 1
        return true
    }

    /// Whether there is at most one entry: the index is unique, and the filter gives values for all its fields.
    func isSingle(_ index: PlannedIndex) -> Bool { index.isUnique && fixedCount == index.keys.count }

    /// Whether no document has two entries in the intervals.
    func countsOnce(_ index: PlannedIndex) -> Bool { !index.isMultikey || fixedCount == index.keys.count }

    /// The direction in which the entries come in this order, those with equal values by the key of their documents; nil: in
    /// none.
    func direction(of order: [SortSpec.Key], in index: PlannedIndex) -> Direction? {
        // All fields have single values, so each document has one entry, and these are in the order of the documents' keys.
        if order.isEmpty { return fixedCount == index.keys.count ? .forward : nil }
        if index.isMultikey || index.hasCutValues || !sharesCollation { return nil }
        let fixed = index.keys[..<fixedCount].map(\.path)
        let open = index.keys[fixedCount...]
        var wanted = order.filter { !fixed.contains($0.path) }
        if wanted.count > open.count, collation.isBinary, wanted.last?.isDocumentKey ?? false { wanted.removeLast() }
        guard wanted.count == open.count, !open.contains(where: \.isSpherical) else { return nil }
        var reversedCount = 0
        for place in wanted.indices {
            guard wanted[place].path == open[fixedCount + place].path else { return nil }
            if wanted[place].isDescending != open[fixedCount + place].isDescending { reversedCount += 1 }
        }
        return reversedCount == 0 ? .forward : reversedCount == wanted.count ? .backward : nil
    }

    enum Direction: Sendable { case forward, backward }
}

extension ValueRanges {
    /// How little it restricts: 0 for single values, then by the number of open ends.
    fileprivate var width: Int {
        if ranges.allSatisfy(\.isPoint) { return 0 }
        guard let first = ranges.first, let last = ranges.last else { return 0 }
        // The bounds of whole kinds of values are a byte long.
        return 1 + (first.lower.bytes.count == 1 ? 1 : 0) + (last.upper.bytes.count == 1 ? 1 : 0)
    }
}

extension PagePosition {
    /// The values in the index entry of the document that ended a page, if the index gives the order of the pages. Nil: one is an
    /// empty array, which has a place in the order of a sort but not among the entries.
    func entryValues(_ order: [SortSpec.Key], _ bounds: IndexBounds, _ index: PlannedIndex) -> [UInt8]? {
        var entry = bounds.fixedValues
        for key in index.keys[bounds.fixedCount...] {
            guard let place = order.firstIndex(where: { $0.path == key.path }), let value = values[place] else { return nil }
            entry += bytes[value].withUnsafeBytes { EncodedValue($0, isDescending: key.isDescending, index.collation).bytes }
        }
        return entry
    }
}
