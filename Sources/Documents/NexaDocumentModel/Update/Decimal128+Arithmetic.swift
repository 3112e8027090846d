import CDecimal
import NexaWire

/// The arithmetic of IEEE 754: a result is exact if it has at most 34 digits, and otherwise rounded
/// with ties to even.
extension Decimal128 {
    package init(_ result: nexa_decimal) { self.init(low: result.low, high: result.high) }

    package var bits: nexa_decimal { nexa_decimal(low: low, high: high) }

    /// The double to 34 digits.
    package init(nearest number: Double) { self.init(nexa_decimal_from_double(number)) }

    /// The double to 15 digits, which are those that were written for it: 0.1 is 0.100000000000000.
    package init(written number: Double) {
        let nearest = Decimal128(nearest: number)
        guard number.isFinite, number != 0 else {
            self = nearest
            return
        }
        let exponent = nearest.exponent + String(nearest.coefficient).utf8.count - 15
        let rounded = nearest.quantized(exponent: exponent, .toNearestOrEven)
        // A carry adds a digit.
        self = rounded.coefficient < 1_000_000_000_000_000 ? rounded : rounded.quantized(exponent: exponent + 1, .towardZero)
    }

    package var asDouble: Double { nexa_decimal_to_double(bits) }

    /// The integer toward zero; nil if there is none of at most 34 digits.
    package var truncated: Int128? {
        let whole = quantized(exponent: 0, .towardZero)
        return whole.isFinite ? (isNegative ? -1 : 1) * Int128(whole.coefficient) : nil
    }

    package static func + (left: Self, right: Self) -> Self { Self(nexa_decimal_add(left.bits, right.bits)) }
    package static func - (left: Self, right: Self) -> Self { Self(nexa_decimal_subtract(left.bits, right.bits)) }
    package static func * (left: Self, right: Self) -> Self { Self(nexa_decimal_multiply(left.bits, right.bits)) }
    package static func / (left: Self, right: Self) -> Self { Self(nexa_decimal_divide(left.bits, right.bits)) }
    package static func % (left: Self, right: Self) -> Self { Self(nexa_decimal_remainder(left.bits, right.bits)) }

    package func squareRoot() -> Self { Self(nexa_decimal_square_root(bits)) }

    /// The value with this exponent; NaN if that takes more than 34 digits.
    package func quantized(exponent: Int, _ rule: FloatingPointRoundingRule) -> Self {
        let rounding: nexa_decimal_rounding =
            switch rule {
            case .down: NEXA_DECIMAL_DOWN
            case .up: NEXA_DECIMAL_UP
            case .towardZero: NEXA_DECIMAL_TOWARD_ZERO
            case .toNearestOrAwayFromZero: NEXA_DECIMAL_TO_NEAREST_AWAY
            default: NEXA_DECIMAL_TO_NEAREST_EVEN
            }
        return Self(nexa_decimal_quantize(bits, Decimal128(coefficient: 1, exponent: exponent).bits, rounding))
    }
}
