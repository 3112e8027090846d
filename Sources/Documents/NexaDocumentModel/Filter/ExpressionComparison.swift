import CSupport
import NexaWire

/// A comparison of a field with known values in an expression. Unlike a condition of a filter, it
/// compares across types and takes an array as one value.
package struct ExpressionComparison {
    private let op: nexa_filter_op
    /// Alternatives; several only for `$in`. A missing value has no bytes.
    private let operands: [[UInt8]]
    /// The operand as a time, if the comparison may be one of instants.
    private let instant: Timestamp?
    private let isServerTime: Bool

    package init(_ op: nexa_filter_op, _ operand: UnsafeRawBufferPointer) {
        (self.op, operands, instant, isServerTime) = (op, [Array(operand)], operand.date, operand.serverTime != nil)
    }

    /// `$in`.
    package init(oneOf values: [[UInt8]]) {
        let only: [UInt8] = values.count == 1 ? values[0] : []
        (op, operands) = (NEXA_FILTER_EQ, values)
        instant = only.withUnsafeBytes { $0.date }
        isServerTime = only.withUnsafeBytes { $0.serverTime != nil }
    }

    /// Intervals that contain every value that satisfies all of `comparisons`, which is not empty.
    /// `holdsServerTimes`: the field has no other values.
    package static func intervals(of comparisons: [Self], holdsServerTimes: Bool, _ collation: Collation) -> [ValueInterval] {
        // The cost stays linear: of several lists only the shortest is used, with few other bounds.
        let list = comparisons.lazy.filter { $0.operands.count != 1 }.min { $0.operands.count < $1.operands.count }
        var comparisons = comparisons
        comparisons.removeAll { $0.operands.count != 1 }
        comparisons.removeLast(max(0, comparisons.count - 8))
        guard let list else { return intervals(ofScalars: comparisons, holdsServerTimes, collation) }
        let members: [ValueInterval] = list.operands.flatMap { (operand: [UInt8]) -> [ValueInterval] in
            let member = Self(oneOf: [operand])
            return member.instant == nil ? member.inValueOrder : intervals(ofScalars: [member], holdsServerTimes, collation)
        }
        if comparisons.isEmpty { return members }
        return intervals(ofScalars: comparisons, holdsServerTimes, collation).intersection(members, collation)
    }

    private static func intervals(ofScalars comparisons: [Self], _ holdsServerTimes: Bool, _ collation: Collation)
        -> [ValueInterval]
    {
        func all(_ intervals: (Self) -> [ValueInterval]) -> [ValueInterval] {
            comparisons.dropFirst().reduce(intervals(comparisons[0])) { $0.intersection(intervals($1), collation) }
        }
        guard comparisons.contains(where: { $0.instant != nil }) else { return all(\.inValueOrder) }
        // A server time and any other time compare as instants, so each form has its own intervals.
        let serverTimes = all(\.amongServerTimes).intersection([Self.strings], collation)
        if holdsServerTimes { return serverTimes }
        guard comparisons.contains(where: \.isServerTime) else { return all(\.inValueOrder) + serverTimes }
        let texts = all { collation.isBinary ? $0.amongTimeStrings : [Self.strings] }
        return all(\.inValueOrder) + serverTimes + texts.intersection([Self.strings], collation)
            + all(\.amongTimestamps).intersection([Self.timestamps], collation)
    }

    private static let strings = ValueInterval(from: "", below: .map([]))
    private static let timestamps = ValueInterval(lower: .init(value: MessagePackValue.bool(true).encoded(), isInclusive: false))

    private var inValueOrder: [ValueInterval] {
        // Missing is below null, but the intervals do not tell them apart.
        operands.map {
            ValueInterval(op, $0.isEmpty ? [0xC0] : $0, isInclusive: $0.isEmpty || ($0[0] == 0xC0 && op == NEXA_FILTER_LT))
        }
    }

    private var amongServerTimes: [ValueInterval] {
        guard let instant else { return inValueOrder }
        // The text is rounded down to microseconds. A copy of a time may have its zone or lack it.
        let text: String = TimestampFormatter.text(of: instant)
        let (stored, zoned) = (MessagePackValue.string(text).encoded(), MessagePackValue.string(text + "Z").encoded())
        if op == NEXA_FILTER_EQ { return [ValueInterval(point: stored), ValueInterval(point: zoned)] }
        let isExact: Bool = instant.nanoseconds % 1000 == 0
        if op == NEXA_FILTER_GTE || (op == NEXA_FILTER_LT && isExact) { return [ValueInterval(op, stored)] }
        return [ValueInterval(op, zoned, isInclusive: op != NEXA_FILTER_GT)]
    }

    private var amongTimestamps: [ValueInterval] {
        guard let instant, isServerTime else { return inValueOrder }
        return [ValueInterval(op, MessagePackValue.ext(-1, instant.body).encoded())]
    }

    /// ISO 8601 strings begin with their local date, which is within a day of that in UTC, as
    /// `2026-11-22`, as `20261122` or with a signed year.
    private var amongTimeStrings: [ValueInterval] {
        guard let instant, isServerTime else { return inValueOrder }
        func date(hours: Int64) -> String {
            String(TimestampFormatter.text(of: Timestamp(seconds: instant.seconds + hours * 3600, nanoseconds: 0)).prefix(10))
        }
        let (first, last) = (date(hours: -25), date(hours: 25))
        let later = [ValueInterval(from: "+", below: "."), ValueInterval(from: .string(first), below: ":")]
        let earlier = [
            ValueInterval(from: "+", below: .string(last + "~")),
            ValueInterval(from: .string(String(last.prefix(4)) + "0"), below: .string(last.filter { $0 != "-" } + "~")),
        ]
        switch op {
        case NEXA_FILTER_EQ: return later.intersection(earlier, .binary)
        case NEXA_FILTER_GT, NEXA_FILTER_GTE: return later
        default: return earlier
        }
    }
}
