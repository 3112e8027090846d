extension OutputBytes {
    /// Appends the decimal digits of `number`, with leading zeros up to `digitCountMin`.
    package func appendDecimal(_ number: UInt64, digitCountMin: Int = 1) {
        var digitCount: Int = 1
        var bound: UInt64 = 10
        while digitCount < 20, number >= bound { (digitCount, bound) = (digitCount &+ 1, bound &* 10) }
        let count: Int = max(digitCount, digitCountMin)
        append(atMost: count) { start in
            var (rest, digit) = (number, start + count)
            repeat {
                digit -= 1
                digit.storeBytes(of: UInt8(ascii: "0") &+ UInt8(truncatingIfNeeded: rest % 10), as: UInt8.self)
                rest /= 10
            } while digit != start
            return start + count
        }
    }
}
