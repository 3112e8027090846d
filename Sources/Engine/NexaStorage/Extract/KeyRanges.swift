import NexaSystem
import NexaTable

/// A set of keys, as ascending ranges that neither overlap nor touch.
package struct KeyRanges: Sendable {
    package typealias Bounds = (lower: [UInt8], upper: [UInt8])

    let all: [Bounds]

    /// Upper bounds are exclusive.
    package init(_ ranges: [Bounds]) {
        var merged: [Bounds] = []
        for range in ranges.sorted(by: { isBelow($0.lower, $1.lower) }) where isBelow(range.lower, range.upper) {
            if let last = merged.last, !isBelow(last.upper, range.lower) {
                if isBelow(last.upper, range.upper) { merged[merged.count - 1].upper = range.upper }
            } else {
                merged.append(range)
            }
        }
        all = merged
    }

    /// The range that contains `key`, or else the next one.
    func first(endingAfter key: UnsafeRawBufferPointer) -> Bounds? {
        let index: Int = all.partitioningIndex { isBelow(key, $0.upper) }
        return index < all.count ? all[index] : nil
    }

    func contains(_ key: UnsafeRawBufferPointer) -> Bool { first(endingAfter: key).map { !isBelow(key, $0.lower) } ?? false }

    func meets(from first: [UInt8], through last: [UInt8]) -> Bool {
        first.withUnsafeBytes(self.first(endingAfter:)).map { !isBelow(last, $0.lower) } ?? false
    }
}
