import NexaSystem

/// One key, or the keys from `lower` up to but excluding `upper`.
package struct KeyInterval: Hashable, Sendable {
    package var lower: [UInt8]
    /// Nil for a single key.
    package var upper: [UInt8]?

    package init(lower: [UInt8], upper: [UInt8]? = nil) {
        self.lower = lower
        self.upper = upper
    }

    /// Whether all its keys are below `key`.
    package func ends(before key: UnsafeRawBufferPointer) -> Bool {
        guard let upper else { return lower.withUnsafeBytes { compareKeys($0, key) < 0 } }
        return upper.withUnsafeBytes { compareKeys($0, key) <= 0 }
    }

    fileprivate func compareStart(to key: UnsafeRawBufferPointer) -> Int { lower.withUnsafeBytes { Int(compareKeys($0, key)) } }
}

/// A union of intervals, sorted and disjoint.
package struct KeyIntervals: Sendable {
    package private(set) var intervals: [KeyInterval] = []

    package init(_ unsorted: [KeyInterval]) {
        intervals.reserveCapacity(unsorted.count)
        for next in unsorted.sorted(by: { left, right in right.lower.withUnsafeBytes { left.compareStart(to: $0) < 0 } }) {
            if next.lower.withUnsafeBytes(next.ends) { continue }
            guard let last = intervals.last, !next.lower.withUnsafeBytes(last.ends) else {
                intervals.append(next)
                continue
            }
            if let upper = next.upper, upper.withUnsafeBytes(last.ends) { intervals[intervals.count - 1].upper = upper }
        }
    }

    /// The interval that contains `key`. O(log n).
    package func interval(containing key: UnsafeRawBufferPointer) -> KeyInterval? {
        first(reaching: key).flatMap { $0.compareStart(to: key) <= 0 ? $0 : nil }
    }

    /// The first interval that overlaps `lower..<upper`. O(log n).
    package func interval(from lower: UnsafeRawBufferPointer, below upper: UnsafeRawBufferPointer) -> KeyInterval? {
        first(reaching: lower).flatMap { $0.compareStart(to: upper) < 0 ? $0 : nil }
    }

    private func first(reaching key: UnsafeRawBufferPointer) -> KeyInterval? {
        var (low, high): (Int, Int) = (0, intervals.count)
        while low < high {
            let middle: Int = (low + high) / 2
            if intervals[middle].ends(before: key) { low = middle + 1 } else { high = middle }
        }
        return low < intervals.count ? intervals[low] : nil
    }
}
