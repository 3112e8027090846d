import NexaDocumentModel
import NexaWire

/// One field that `$group` computes from the rows of each group.
struct Accumulator {
    enum Operation: String {
        case sum = "$sum"
        case avg = "$avg"
        case min = "$min"
        case max = "$max"
        case first = "$first"
        case last = "$last"
        case push = "$push"
        case addToSet = "$addToSet"
        case count = "$count"
        case stdDevPop = "$stdDevPop"
        case stdDevSamp = "$stdDevSamp"
        case percentile = "$percentile"
        case median = "$median"
        case mergeObjects = "$mergeObjects"
        case concatArrays = "$concatArrays"
        case setUnion = "$setUnion"
        case firstN = "$firstN"
        case lastN = "$lastN"
        case minN = "$minN"
        case maxN = "$maxN"
        case top = "$top"
        case topN = "$topN"
        case bottom = "$bottom"
        case bottomN = "$bottomN"
    }

    let operation: Operation
    /// The name of the field in the result, as MessagePack text.
    let name: [UInt8]
    /// The expression whose values are gathered. `$count` counts rows and has a constant here.
    let argument: Int32
    /// Of `$percentile` and `$median`: which percentiles to compute, as numbers from 0 to 1.
    var shares: [Double] = []
    /// Of the operations that keep at most `n` values.
    var selection: Selection?
    /// For error messages.
    var stage: Int = 0
}

/// What an accumulator has gathered from the rows of one group so far.
struct AccumulatorState: BitwiseCopyable {
    /// The halves of the sum of the integers, which has 128 bits. Operations that keep values store addresses in the table's memory
    /// here instead: see `GroupTable.held` and `GroupTable.append`.
    var low: UInt64 = 0
    var high: Int64 = 0
    /// The sum of the floating-point numbers, and the part that rounding has cut off it. `$stdDevPop`: the mean, and the sum of
    /// the squared distances from it.
    var float: Double = 0
    var correction: Double = 0
    /// How many values were gathered.
    var count: Int64 = 0
    var floatCount: Int64 = 0

    /// Of a list, which has no use for `floatCount`: the bytes of its elements.
    var listByteCount: Int {
        get { Int(floatCount) }
        set { floatCount = Int64(newValue) }
    }

    @inline(__always)
    mutating func add(_ integer: Int64) {
        let (sum, carry) = low.addingReportingOverflow(UInt64(bitPattern: integer))
        low = sum
        high &+= integer &>> 63 &+ (carry ? 1 : 0)
        count &+= 1
    }

    mutating func add(_ number: UpdateNumber) {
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
    mutating func add(float value: Double) {
        let sum = float + value
        if sum.isFinite {
            correction += float.magnitude >= value.magnitude ? (float - sum) + value : (value - sum) + float
        }
        float = sum
    }

    /// One step of Welford's algorithm for the variance.
    mutating func addToDeviation(_ value: Double) {
        count += 1
        let distance = value - float
        float += distance / Double(count)
        correction += distance * (value - float)
    }

    /// The standard deviation; nil if there are too few numbers.
    func deviation(isOfSample: Bool) -> Double? {
        let divisor: Int64 = isOfSample ? count - 1 : count
        return divisor > 0 ? (correction / Double(divisor)).squareRoot() : nil
    }

    var integers: Int128 {
        get { Int128(high) << 64 | Int128(low) }
        set {
            low = UInt64(truncatingIfNeeded: newValue)
            high = Int64(truncatingIfNeeded: newValue >> 64)
        }
    }

    /// The sum of all numbers; nil: an integer of more than 64 bits.
    var sum: UpdateNumber? {
        floatCount > 0 ? .float(floatSum) : hasDecimals ? .decimal(decimalSum) : UpdateNumber.integer(integers).inRange
    }

    /// The sum of the integers is added in two parts, so that one beyond 2^53 is not rounded twice.
    var floatSum: Double {
        var total = self
        let upper = integers.asDouble
        total.add(float: upper)
        if upper.magnitude >= 0x1p53 { total.add(float: Double(integers - Int128(upper))) }
        return total.float.isFinite ? total.float + total.correction : total.float
    }
}
