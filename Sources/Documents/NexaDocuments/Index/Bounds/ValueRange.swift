import CSupport
import NexaSystem

/// A place between the encoded values of an index (`nexa_order_encode`): in front of all that begin with `bytes`, or behind them.
///
/// No encoding is the beginning of another one. So a cut, whose `bytes` are a whole encoding or the beginning of some, divides
/// the values in the same way whatever follows them in a key.
package struct ValueCut: Equatable, Sendable {
    package var bytes: [UInt8]
    package var isBehind: Bool

    package init(before bytes: [UInt8]) { (self.bytes, isBehind) = (bytes, false) }
    package init(behind bytes: [UInt8]) { (self.bytes, isBehind) = (bytes, true) }

    /// The same place among the values of a descending field.
    var inverted: ValueCut {
        var cut = self
        for index in cut.bytes.indices { cut.bytes[index] = ~cut.bytes[index] }
        cut.isBehind.toggle()
        return cut
    }

    /// Whether the cut precedes the value with which `values` begins.
    package func precedes(_ values: UnsafeRawBufferPointer) -> Bool {
        let order = bytes.withUnsafeBytes { compareKeys($0, UnsafeRawBufferPointer(rebasing: values.prefix($0.count))) }
        return order == 0 ? !isBehind : order < 0
    }

    static func < (left: ValueCut, right: ValueCut) -> Bool {
        let common = min(left.bytes.count, right.bytes.count)
        for index in 0..<common where left.bytes[index] != right.bytes[index] { return left.bytes[index] < right.bytes[index] }
        if left.bytes.count == right.bytes.count { return !left.isBehind && right.isBehind }
        return left.bytes.count < right.bytes.count ? !left.isBehind : right.isBehind
    }
}

/// Encoded values from one place to another.
package struct ValueRange: Equatable, Sendable {
    package var lower: ValueCut
    package var upper: ValueCut
    /// One value, or several that were cut to the same bytes: nothing but other fields can follow these bytes.
    package private(set) var isPoint = false

    package init(_ lower: ValueCut, _ upper: ValueCut) { (self.lower, self.upper) = (lower, upper) }

    /// All values that begin with `bytes`.
    init(beginningWith bytes: [UInt8]) { self.init(ValueCut(before: bytes), ValueCut(behind: bytes)) }

    /// The value that is encoded as `bytes`.
    package init(value bytes: [UInt8]) {
        self.init(beginningWith: bytes)
        isPoint = true
    }

    /// All values of kinds from one to another.
    package init(_ first: nexa_order_kind, through last: nexa_order_kind) {
        self.init(ValueCut(before: [UInt8(first.rawValue)]), ValueCut(behind: [UInt8(last.rawValue)]))
    }

    /// The same values of a descending field.
    package var inverted: ValueRange {
        var range = self
        (range.lower, range.upper) = (upper.inverted, lower.inverted)
        return range
    }

    /// The same values behind those of other fields.
    package func behind(_ fields: [UInt8]) -> ValueRange {
        var range = self
        range.lower.bytes = fields + lower.bytes
        range.upper.bytes = isPoint && upper.bytes == lower.bytes ? range.lower.bytes : fields + upper.bytes
        return range
    }

    /// Nil: they have nothing in common.
    package func intersection(_ other: ValueRange) -> ValueRange? {
        var common = ValueRange(lower < other.lower ? other.lower : lower, upper < other.upper ? upper : other.upper)
        common.isPoint = isPoint || other.isPoint
        return common.lower < common.upper ? common : nil
    }

    /// Extends the range to `end`, for a range that follows without a gap.
    fileprivate mutating func extend(through end: ValueCut) { if upper < end { (upper, isPoint) = (end, false) } }
}

/// A set of encoded values: ranges that ascend and do not touch.
package struct ValueRanges: Equatable, Sendable {
    package private(set) var ranges: [ValueRange]

    static let nothing = ValueRanges(ranges: [])
    static let everything = ValueRanges(ValueRange(NEXA_ORDER_NOWHERE, through: NEXA_ORDER_EXT))

    private init(ranges: [ValueRange]) { self.ranges = ranges }

    package init(_ range: ValueRange) { ranges = range.lower < range.upper ? [range] : [] }

    /// The union of any ranges.
    package init(union ranges: [ValueRange]) {
        self.ranges = []
        for range in ranges.sorted(by: { $0.lower < $1.lower }) where range.lower < range.upper {
            if let last = self.ranges.last, !(last.upper < range.lower) {
                self.ranges[self.ranges.count - 1].extend(through: range.upper)
            } else {
                self.ranges.append(range)
            }
        }
    }

    package var isEmpty: Bool { ranges.isEmpty }

    package func intersection(_ other: ValueRanges) -> ValueRanges {
        var common: [ValueRange] = []
        var (left, right) = (0, 0)
        while left < ranges.count, right < other.ranges.count {
            let (a, b) = (ranges[left], other.ranges[right])
            if let range = a.intersection(b) { common.append(range) }
            if a.upper < b.upper { left += 1 } else { right += 1 }
        }
        return ValueRanges(ranges: common)
    }

    func isSubset(of other: ValueRanges) -> Bool { intersection(other) == self }

    /// The other values of the kinds from `first` on.
    func complement(from first: nexa_order_kind) -> ValueRanges {
        let all = ValueRange(first, through: NEXA_ORDER_EXT)
        let gaps = zip([all.lower] + ranges.map(\.upper), ranges.map(\.lower) + [all.upper])
        return ValueRanges(ranges: gaps.filter(<).map(ValueRange.init))
    }
}

extension [ValueRange] {
    /// Binary search in ascending ranges: the position of the first one that does not end before
    /// the value with which `values` begins, and whether it contains that value.
    package func search(_ values: UnsafeRawBufferPointer) -> (position: Int, isContained: Bool) {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if self[middle].upper.precedes(values) { low = middle + 1 } else { high = middle }
        }
        return (low, low < count && self[low].lower.precedes(values))
    }
}
