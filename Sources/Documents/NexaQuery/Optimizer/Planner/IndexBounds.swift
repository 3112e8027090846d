import NexaDocumentModel
import NexaDocuments

/// Where in an index the matches of a filter have entries.
///
///     index (city, age, plan)   {"city": {"$in": ["Rome", "Oslo"]}, "age": {"$gte": 18}, "plan": 2}
///
///     intervals   "Oslo" 18... · "Rome" 18...
///     residual    plan 2
struct IndexBounds: Equatable, Sendable {
    /// The most intervals that several fields are expanded to. Further fields are residual.
    static let intervalCountMax = 1_000
    private static let intervalByteCountMax = 1 << 20
    private static let unbounded = [ValueRange(value: [])]

    /// Of encoded entries, in the order of the index; none touches another.
    private(set) var intervals = unbounded
    /// The leading fields that the intervals bound.
    private(set) var boundCount = 0
    /// The leading fields that have one value in each interval.
    private(set) var pointCount = 0
    /// The bounds of later fields, by their position and in the order of the index. A scan tests
    /// them on each entry and seeks past the entries that cannot pass (`EntryFilter`).
    private(set) var residual: [(field: Int, ranges: [ValueRange])] = []
    /// Fields that have the same value in all entries within the bounds.
    private(set) var constant = IndexFields()
    /// Fields in which each document within the bounds is known to have one value.
    private(set) var scalar = IndexFields()
    /// Fields that are known to hold no strings within the bounds. Set only without
    /// `sharesCollation`.
    private var stringless = IndexFields()
    /// The documents for which the other properties do not hold.
    var outliers = Outliers()
    /// The position of the disjunction of the filter whose branches the intervals list.
    private(set) var listedUnion: Int?
    /// Every document with an entry within the bounds matches the filter.
    private(set) var isExact = false
    /// The number of values of `alternative` that give different bounds.
    private(set) var alternativeCount = 1
    /// That of the index.
    let collation: Collation
    /// The query has the same collation, so strings are in its order.
    let sharesCollation: Bool

    static func == (left: IndexBounds, right: IndexBounds) -> Bool {
        left.intervals == right.intervals && left.residual.elementsEqual(right.residual, by: ==)
    }

    /// Nil if documents that may match have no entry in the index.
    ///
    /// - Parameters:
    ///   - alternative: which of several conditions on an array bounds it.
    ///   - data: is probed for outliers where they matter; nil: any field may have many.
    init?(
        _ index: PlannedIndex, _ filter: FilterBounds, _ requirements: PlanRequirements, alternative: Int = 0,
        probing data: IndexStatistics? = nil
    ) throws(DocumentError) {
        (collation, sharesCollation) = (index.collation, filter.collation.agrees(with: index.collation))
        var filter = filter.inIndex(with: index.collation)
        if let needed = index.filter, !filter.implies(needed) { return nil }
        var bounded = IndexFields()
        var skipsMissing = false
        var mayTestEntries = requirements.optimizations.contains(.skipScan)
        var listedEnd = 0
        for (field, key) in index.keys.enumerated() {
            if field < listedEnd { continue }
            let path = key.path.text
            if key.isSpherical {
                // Documents without a point have no entry.
                let regions = filter.regions.filter { $0.path == path }.map(\.values)
                guard let first = regions.first else { return nil }
                let region = index.isMultikey ? first : regions.reduce(first) { $0.intersection($1) }
                _ = extend(field, through: field + 1, by: region.ranges)
                mayTestEntries = false
                continue
            }
            let mayProbe = pointCount == field || mayTestEntries
            if listedUnion == nil, pointCount == field, !filter.unions.isEmpty, requirements.optimizations.contains(.indexUnion),
                let list = RowList(filter, index, from: field), case let before = self,
                extend(field, through: list.fields.upperBound, by: list.ranges)
            {
                (listedUnion, listedEnd) = (list.union, list.fields.upperBound)
                filter.unions.remove(at: list.union)
                for field in list.fields {
                    _ = try findMultiplicity(of: field, index, filter, requirements, within: before, mayTestEntries ? data : nil)
                }
                continue
            }
            var multiplicity = Multiplicity.one
            if index.isMultikey {
                multiplicity = try findMultiplicity(of: field, index, filter, requirements, within: self, mayProbe ? data : nil)
            } else {
                scalar.insert(field)
            }
            let alternatives = filter.values(at: path, multiplicity)
            if !sharesCollation, multiplicity == .one, requirements.names(key.path) {
                if alternatives.first?.intersection(ValueRanges(.collated)).isEmpty == true {
                    stringless.insert(field)
                } else if mayProbe, let keys = try data?.outliers(index, field: field, .collated, within: self) {
                    stringless.insert(field)
                    outliers.add(keys)
                }
            }
            if key.path == requirements.distinctPath { skipsMissing = true }
            guard var values = alternatives.first else { continue }
            if alternativeCount == 1, alternatives.count > 1 {
                (values, alternativeCount) = (alternatives[alternative], alternatives.count)
            }
            if index.isSparse, values.intersection(.missing).isEmpty || filter.requiresField(at: path) { skipsMissing = true }
            let ranges = key.isDescending ? values.ranges.reversed().map(\.inverted) : values.ranges
            if ranges.isEmpty {
                (intervals, boundCount) = ([], max(1, boundCount))
            } else if !extend(field, through: field + 1, by: ranges) {
                guard mayTestEntries else { continue }
                residual.append((field, ranges))
            }
            bounded.insert(field)
            if ranges.count == 1, ranges[0].isPoint { constant.insert(field) }
        }
        if index.isSparse && !skipsMissing { return nil }
        var given = index.filter
        if index.isSparse, index.keys.count == 1 {
            given = given ?? FilterBounds(unknownWith: collation)
            given?.conditions.append(.exists(at: index.keys[0].path.text))
        }
        isExact =
            index.index != nil
            && filter.isDecided(given: given) { [scalar] path in
                index.keys.indices.first { bounded.contains($0) && index.keys[$0].path.text == path }
                    .map { scalar.contains($0) ? .one : .many }
            }
    }

    /// Updates `scalar` and `outliers` for a field. `bounds` cover only fields before it.
    private mutating func findMultiplicity(
        of field: Int, _ index: PlannedIndex, _ filter: FilterBounds, _ requirements: PlanRequirements,
        within bounds: IndexBounds, _ data: IndexStatistics?
    ) throws(DocumentError) -> Multiplicity {
        if index.isMultikey {
            let path = index.keys[field].path
            // A skip scan needs one value in each field up to those of its groups.
            let isGrouped = requirements.firstOf.contains { index.field($0) ?? -1 > field }
            guard
                isGrouped || requirements.names(path) || filter.dependsOnMultiplicity(of: path.text)
                    || requirements.restores(path, from: index),
                let keys = try data?.arrays(index, field: field, within: bounds)
            else { return .many }
            outliers.add(keys)
            guard let others = path.segmentCount == 1 ? [] : try data?.fanOuts(index, list: field) else { return .onePerElement }
            outliers.add(others)
        }
        scalar.insert(field)
        return .one
    }

    /// Adds the fields from `field` up to `end` to the intervals; false if those before them have no
    /// single values.
    private mutating func extend(_ field: Int, through end: Int, by ranges: [ValueRange]) -> Bool {
        guard pointCount == field else { return false }
        if field > 0, intervals.count > 1 || ranges.count > 1 {
            func byteCount(_ ranges: [ValueRange]) -> Int {
                ranges.reduce(0) { $0 + 48 + $1.lower.bytes.count + $1.upper.bytes.count }
            }
            guard ranges.count == 1 || intervals.count * ranges.count <= Self.intervalCountMax,
                byteCount(intervals) * ranges.count + byteCount(ranges) * intervals.count <= Self.intervalByteCountMax
            else { return false }
        }
        intervals = field == 0 ? ranges : intervals.flatMap { interval in ranges.map { $0.behind(interval.lower.bytes) } }
        (boundCount, pointCount) = (end, ranges.allSatisfy(\.isPoint) ? end : end - 1)
        return true
    }

    /// While the bounds are derived: those of the entries that have a value in `range` in the next
    /// field.
    func probing(_ field: Int, for range: ValueRange) -> IndexBounds {
        var probe = self
        if !probe.extend(field, through: field + 1, by: [range]) { probe.residual.append((field, [range])) }
        return probe
    }

    /// Whether the values of a field sort as the query sorts their documents.
    func isSorted(by field: Int) -> Bool { scalar.contains(field) && (sharesCollation || stringless.contains(field)) }

    /// No document matches.
    var isEmpty: Bool { intervals.isEmpty && outliers.matches.isEmpty }

    /// The part in one interval, where more fields are constant.
    func restricted(to interval: ValueRange) -> IndexBounds {
        var part = self
        (part.intervals, part.constant) = ([interval], constant.union(count: pointCount))
        return part
    }

    /// The encoded value of a constant field.
    func value(of field: Int, in index: PlannedIndex) -> [UInt8] {
        if let ranges = residual.first(where: { $0.field == field })?.ranges { return ranges[0].lower.bytes }
        return intervals[0].lower.bytes.withUnsafeBytes { Array(index.value(of: field, in: $0)) }
    }

    /// Whether there is at most one entry: the index is unique, and all its fields are constant.
    func isSingle(_ index: PlannedIndex) -> Bool {
        intervals.isEmpty || (index.isUnique && pointCount == index.keys.count && intervals.count == 1)
    }

    /// Whether a document may have several entries within the bounds.
    func mayRepeat(_ index: PlannedIndex) -> Bool {
        !index.keys.indices.allSatisfy { scalar.contains($0) || constant.contains($0) } && index.isMultikey
    }
}
