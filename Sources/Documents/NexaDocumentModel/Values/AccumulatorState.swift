import NexaWire

/// What an accumulator has gathered from the rows of one group so far.
package struct AccumulatorState: BitwiseCopyable {
    /// The halves of the sum of the integers, which has 128 bits. Operations that keep values store addresses in the table's memory
    /// here instead: see `GroupTable.held` and `GroupTable.append`.
    package var low: UInt64 = 0
    package var high: Int64 = 0
    /// The sum of the floating-point numbers, and the part that rounding has cut off it. `$stdDevPop`: the mean, and the sum of
    /// the squared distances from it.
    package var float: Double = 0
    package var correction: Double = 0
    /// How many values were gathered.
    package var count: Int64 = 0
    package var floatCount: Int64 = 0

    package init() {}

    /// Of a list, which has no use for `floatCount`: the bytes of its elements.
    package var listByteCount: Int {
        get { Int(floatCount) }
        set { floatCount = Int64(newValue) }
    }

    @inline(__always)
    package mutating func add(_ integer: Int64) {
        let (sum, carry) = low.addingReportingOverflow(UInt64(bitPattern: integer))
        low = sum
        high &+= integer &>> 63 &+ (carry ? 1 : 0)
        count &+= 1
    }

    package mutating func add(_ number: UpdateNumber) {
        switch number {
        case .integer(let whole):
            integers &+= whole
            count += 1
        case .float(let value):
            guard !hasDecimals else { return add(.decimal(Decimal128(nearest: value))) }
            add(float: value)
            count += 1
            floatCount += 1
        case .decimal(let value):
            add(decimal: value)
            count += 1
        }
    }

    /// Adds with the correction of Kahan and Neumaier, so that the sum of many numbers hardly depends on their order.
    package mutating func add(float value: Double) {
        let sum = float + value
        if sum.isFinite {
            correction += float.magnitude >= value.magnitude ? (float - sum) + value : (value - sum) + float
        }
        float = sum
    }

    /// One step of Welford's algorithm for the variance.
    package mutating func addToDeviation(_ value: Double) {
        count += 1
        let distance = value - float
        float += distance / Double(count)
        correction += distance * (value - float)
    }

    /// The standard deviation; nil if there are too few numbers.
    package func deviation(isOfSample: Bool) -> Double? {
        let divisor: Int64 = isOfSample ? count - 1 : count
        return divisor > 0 ? (correction / Double(divisor)).squareRoot() : nil
    }

    package var integers: Int128 {
        get { Int128(high) << 64 | Int128(low) }
        set {
            low = UInt64(truncatingIfNeeded: newValue)
            high = Int64(truncatingIfNeeded: newValue >> 64)
        }
    }

    /// The sum of all numbers; nil: an integer of more than 64 bits.
    package var sum: UpdateNumber? {
        floatCount > 0 ? .float(floatSum) : hasDecimals ? .decimal(decimalSum) : UpdateNumber.integer(integers).inRange
    }

    /// The sum of the integers is added in two parts, so that one beyond 2^53 is not rounded twice.
    package var floatSum: Double {
        var total = self
        let upper = integers.asDouble
        total.add(float: upper)
        if upper.magnitude >= 0x1p53 { total.add(float: Double(integers - Int128(upper))) }
        return total.float.isFinite ? total.float + total.correction : total.float
    }

    /// The position of a percentile among `count` ascending numbers.
    package static func rank(ofShare share: Double, among count: Int) -> Int {
        max(0, min(count, Int((share * Double(count)).rounded(.up))) - 1)
    }

    // MARK: Decimals

    /// From the first decimal on, `floatCount` is negative and the two doubles hold the bits of a
    /// decimal: the sum of all but the integers. So the state is no larger.
    package var hasDecimals: Bool { floatCount < 0 }

    /// The sum of all but the integers, with doubles to 34 digits.
    package var decimals: Decimal128 {
        if hasDecimals { return Decimal128(low: float.bitPattern, high: correction.bitPattern) }
        guard floatCount > 0 else { return Decimal128(0) }
        return Decimal128(nearest: float) + Decimal128(nearest: float.isFinite ? correction : 0)
    }

    /// Does not count the value.
    @inline(never)
    package mutating func add(decimal value: Decimal128) {
        let sum: Decimal128 = decimals + value
        (float, correction, floatCount) = (Double(bitPattern: sum.low), Double(bitPattern: sum.high), -1)
    }

    package var decimalSum: Decimal128 { decimals + Decimal128(integers) }

    /// Needs at least one value.
    package var average: UpdateNumber {
        hasDecimals ? .decimal(decimalSum / Decimal128(Int128(count))) : .float(floatSum / Double(count))
    }
}
