import CSupport
import NexaWire

/// What a condition that the filter program does not evaluate itself implies for the fields of its
/// matches, with the current values of its parameters.
package struct ExpressionBounds {
    /// Each match has a value in one of the intervals among those that an index holds for the path.
    package private(set) var fields: [(path: FieldPath, intervals: [ValueInterval])] = []
    /// For a match, at least one element of each list holds.
    package var unions: [[ExpressionBounds]] = []
    /// Every document within the bounds is a match.
    package private(set) var isExact = false

    private static let arrays = ValueInterval(from: .array([]), below: .binary([]))

    package init() {}

    /// Those of the filter `{path: {$in: values}}`.
    package init(_ path: FieldPath, oneOf values: some Sequence<UnsafeRawBufferPointer>) {
        (fields, isExact) = ([(path, values.map { ValueInterval(point: Array($0)) })], true)
    }

    /// Adds comparisons with the expression `"$path"` on stored documents.
    package mutating func require(_ path: FieldPath, satisfies comparisons: [ExpressionComparison], _ collation: Collation) {
        let isTime = path.text.withUnsafeBytes(FilterSubject(times: .stored).holdsTime)
        let intervals = ExpressionComparison.intervals(of: comparisons, holdsServerTimes: isTime, collation)
        // Through an array, a path in an expression yields an array that no index holds as such.
        guard path.segmentCount == 1 || intervals.intersection([Self.arrays], collation).isEmpty else { return }
        fields.append((path, intervals))
    }
}

/// The keys of the documents whose `_id` lies in some intervals, and perhaps others.
struct KeyBounds {
    private(set) var range = KeyRange()
    /// As `CompiledFilter.keyAlternatives`.
    private(set) var alternatives: [KeyRange] = []

    /// The strings that begin with U+0000 and whose keys sort below those of the integers.
    static let lowStrings = KeyRange(upper: DocumentKey.integerBounds.lower)

    init(_ intervals: [ValueInterval], _ collation: Collation) {
        func isString(_ bound: ValueInterval.Bound?) -> Bool { bound?.value.withUnsafeBytes { $0.kind == .string } ?? false }
        // Keys are in the order of their bytes, which strings under a collation are not.
        guard collation.isBinary || !intervals.contains(where: { isString($0.lower) || isString($0.upper) }) else { return }
        guard !intervals.allSatisfy(\.isPoint) else {
            range.require(oneOf: intervals.compactMap { $0.lower?.value.withUnsafeBytes(DocumentKey.init(id:))?.bytes })
            range.settle()
            return
        }
        let precedes: ([UInt8], [UInt8]) -> Bool = { $0.lexicographicallyPrecedes($1) }
        let lower = intervals.map { $0.lower.map(Self.firstKey) ?? [] }.min(by: precedes) ?? []
        let upper = intervals.map { $0.upper.map(Self.endKey) ?? Self.end }.max(by: precedes) ?? Self.end
        range = KeyRange(lower: lower.isEmpty ? nil : lower, upper: upper == Self.end ? nil : upper)
        // From an integer into the strings: the lowest of those have keys before the range.
        let reachesLowStrings = intervals.contains {
            ($0.lower?.value.withUnsafeBytes(UpdateNumber.init)) != nil
                && ($0.upper?.value.withUnsafeBytes(UpdateNumber.init)) == nil
        }
        if reachesLowStrings { (alternatives, range) = ([range, Self.lowStrings], KeyRange(upper: range.upper)) }
    }

    /// Above all keys.
    private static let end: [UInt8] = [0xFF]

    private static func firstKey(_ bound: ValueInterval.Bound) -> [UInt8] {
        bound.value.withUnsafeBytes { value in
            if let key = DocumentKey(id: value)?.bytes { return bound.isInclusive ? key : KeyRange.successor(of: key) }
            if let number = UpdateNumber(value) { return key(of: number, .down) ?? [] }
            return value.kind == .null ? [] : DocumentKey.extensionBound
        }
    }

    private static func endKey(_ bound: ValueInterval.Bound) -> [UInt8] {
        bound.value.withUnsafeBytes { value in
            let integers = DocumentKey.integerBounds.upper
            if let key = DocumentKey(id: value)?.bytes {
                // Every string is above the integers, even if its key is not.
                if value.kind == .string, key.lexicographicallyPrecedes(integers) { return integers }
                return bound.isInclusive ? KeyRange.successor(of: key) : key
            }
            if let number = UpdateNumber(value) { return key(of: number, .up).map(KeyRange.successor) ?? integers }
            return value.kind == .ext ? end : value.kind == .null ? integers : DocumentKey.extensionBound
        }
    }

    /// Nil if a double is too coarse for the number.
    private static func key(of number: UpdateNumber, _ rule: FloatingPointRoundingRule) -> [UInt8]? {
        number.asDouble.magnitude < 0x1p52 ? DocumentKey(.double(number.asDouble.rounded(rule)))?.bytes : nil
    }
}
