import NexaDocumentModel
import NexaWire

/// Sums with decimals. From the first decimal on, `floatCount` is negative and the two doubles of the
/// state hold the bits of a decimal: the sum of all but the integers. So the state is no larger.
extension AccumulatorState {
    var hasDecimals: Bool { floatCount < 0 }

    /// The sum of all but the integers, with doubles to 34 digits.
    var decimals: Decimal128 {
        if hasDecimals { return Decimal128(low: float.bitPattern, high: correction.bitPattern) }
        guard floatCount > 0 else { return Decimal128(0) }
        return Decimal128(nearest: float) + Decimal128(nearest: float.isFinite ? correction : 0)
    }

    /// Does not count the value.
    @inline(never)
    mutating func add(decimal value: Decimal128) {
        let sum: Decimal128 = decimals + value
        (float, correction, floatCount) = (Double(bitPattern: sum.low), Double(bitPattern: sum.high), -1)
    }

    var decimalSum: Decimal128 { decimals + Decimal128(integers) }

    /// Needs at least one value.
    var average: UpdateNumber {
        hasDecimals ? .decimal(decimalSum / Decimal128(Int128(count))) : .float(floatSum / Double(count))
    }
}
