// What a filter says about `_id`, so that a query can scan a range of keys, or read a few, instead of a whole collection.

/// Bounds on `_id` that every match of a filter lies within: keys (`DocumentKey`), in their order.
package struct KeyRange: Sendable, Equatable {
    /// Inclusive; nil: from the first key.
    package private(set) var lower: [UInt8]?
    /// Exclusive; nil: to the last key.
    package private(set) var upper: [UInt8]?
    /// When the filter names the keys themselves (a literal, `$eq`, `$in`): all that can match, sorted, each once.
    package private(set) var exactKeys: [[UInt8]]?

    package init(lower: [UInt8]? = nil, upper: [UInt8]? = nil) {
        self.lower = lower
        self.upper = upper
    }

    /// No key lies within.
    package var isEmpty: Bool {
        if let exactKeys, exactKeys.isEmpty { return true }
        guard let lower, let upper else { return false }
        return !lower.lexicographicallyPrecedes(upper)
    }

    /// Every key lies within.
    package var isUnbounded: Bool { lower == nil && upper == nil && exactKeys == nil }

    package func contains(_ key: [UInt8]) -> Bool {
        if let lower, key.lexicographicallyPrecedes(lower) { return false }
        if let upper, !key.lexicographicallyPrecedes(upper) { return false }
        return true
    }

    /// The first key after `key` in key order.
    package static func successor(of key: [UInt8]) -> [UInt8] { key + [0] }

    /// Excludes `key` and all keys before it.
    package mutating func begin(behind key: [UInt8]) {
        require(atLeast: Self.successor(of: key))
        settle()
    }

    mutating func require(atLeast key: [UInt8]) {
        if lower.map({ $0.lexicographicallyPrecedes(key) }) ?? true { lower = key }
    }

    package mutating func require(below key: [UInt8]) {
        if upper.map({ key.lexicographicallyPrecedes($0) }) ?? true { upper = key }
    }

    mutating func require(oneOf keys: [[UInt8]]) {
        var sorted: [[UInt8]] = []
        for key in keys.sorted(by: { $0.lexicographicallyPrecedes($1) }) where sorted.last != key { sorted.append(key) }
        if let exactKeys {
            let other = Set(exactKeys)
            sorted = sorted.filter { other.contains($0) }
        }
        exactKeys = sorted
    }

    /// The keys that lie within both ranges.
    package func intersection(_ other: KeyRange) -> KeyRange {
        var range = self
        if let key = other.lower { range.require(atLeast: key) }
        if let key = other.upper { range.require(below: key) }
        if let keys = other.exactKeys { range.require(oneOf: keys) }
        range.settle()
        return range
    }

    /// Removes the exact keys that lie outside the bounds, and narrows the bounds to the rest. Done once, after all conditions:
    /// for each condition, the cost would be the product of conditions and keys.
    mutating func settle() {
        guard let keys = exactKeys?.filter({ contains($0) }) else { return }
        exactKeys = keys
        if let first = keys.first, let last = keys.last {
            lower = first
            upper = KeyRange.successor(of: last)
        }
    }
}
