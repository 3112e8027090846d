import CSupport
import NexaWire

/// The values between two bounds in the order of `sort`, across types. A missing field counts as
/// null.
package struct ValueInterval {
    package struct Bound {
        /// MessagePack.
        package let value: [UInt8]
        package var isInclusive = true
    }

    /// Nil: unbounded.
    package private(set) var lower: Bound?
    package private(set) var upper: Bound?
    package private(set) var isPoint = false

    package init(point value: [UInt8]) { (lower, upper, isPoint) = (Bound(value: value), Bound(value: value), true) }

    init(lower: Bound? = nil, upper: Bound? = nil) { (self.lower, self.upper) = (lower, upper) }

    /// The values that compare with `value` in this way. `isInclusive`: and `value` itself.
    init(_ op: nexa_filter_op, _ value: [UInt8], isInclusive: Bool = false) {
        switch op {
        case NEXA_FILTER_EQ: self.init(point: value)
        case NEXA_FILTER_GT, NEXA_FILTER_GTE:
            self.init(lower: Bound(value: value, isInclusive: isInclusive || op == NEXA_FILTER_GTE))
        default: self.init(upper: Bound(value: value, isInclusive: isInclusive || op == NEXA_FILTER_LTE))
        }
    }

    init(from lower: MessagePackValue, below upper: MessagePackValue) {
        self.init(lower: Bound(value: lower.encoded()), upper: Bound(value: upper.encoded(), isInclusive: false))
    }

    /// Nil if it is empty.
    func intersection(_ other: ValueInterval, _ collation: Collation) -> ValueInterval? {
        func order(_ left: Bound, _ right: Bound) -> Int32 {
            left.value.withUnsafeBytes { left in right.value.withUnsafeBytes { collation.compare(left, $0) } }
        }
        func tighter(_ left: Bound?, _ right: Bound?, inwards sign: Int32) -> Bound? {
            guard let left, let right else { return left ?? right }
            let order = order(left, right).signum() * sign
            return order > 0 || (order == 0 && !left.isInclusive) ? left : right
        }
        let common = ValueInterval(
            lower: tighter(lower, other.lower, inwards: 1), upper: tighter(upper, other.upper, inwards: -1))
        guard let first = common.lower, let last = common.upper, case let order = order(first, last), order >= 0 else {
            return common
        }
        return order == 0 && first.isInclusive && last.isInclusive ? ValueInterval(point: first.value) : nil
    }
}

extension [ValueInterval] {
    /// Of two unions of intervals.
    func intersection(_ other: [ValueInterval], _ collation: Collation) -> [ValueInterval] {
        flatMap { interval in other.compactMap { interval.intersection($0, collation) } }
    }
}
