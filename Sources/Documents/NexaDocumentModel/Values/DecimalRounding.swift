import Glibc

/// Rounding at a decimal place, by the exact value of the double: 2.675 is 2.67499999999999982...
/// and rounds to 2.67, although 2.675 * 100 is 267.5.
extension Double {
    /// The powers of ten that a double holds exactly.
    private static let powersOfTen: [Double] = (0...22).map { pow(10, Double($0)) }

    /// `rule` is `toNearestOrEven` or `towardZero`. A negative `place` is left of the decimal point.
    func rounded(_ rule: FloatingPointRoundingRule, place: Int) -> Double {
        guard place != 0, isFinite, self != 0 else { return rounded(rule) }
        guard abs(place) < Self.powersOfTen.count else { return roundedByDigits(rule, place: place) }
        let unit = Self.powersOfTen[abs(place)]
        var scaled = place > 0 ? self * unit : self / unit
        // The place is below half the distance to the next double.
        if scaled.magnitude >= 0x1p55 { return self }
        guard scaled.magnitude < 0x1p50 else { return roundedByDigits(rule, place: place) }
        // If scaling has rounded onto a tie or an integer, step back to the side of the exact value.
        if (2 * scaled).rounded() == 2 * scaled, scaled != 0 {
            let error = place > 0 ? (-scaled).addingProduct(self, unit) : addingProduct(-scaled, unit)
            if error != 0 { scaled = error > 0 ? scaled.nextUp : scaled.nextDown }
        }
        return place > 0 ? scaled.rounded(rule) / unit : scaled.rounded(rule) * unit
    }

    /// The slow path, on 34 significant digits, which is the precision that MongoDB rounds with.
    private func roundedByDigits(_ rule: FloatingPointRoundingRule, place: Int) -> Double {
        var buffer = [CChar](repeating: 0, count: 48)
        let count = withVaList([magnitude]) { vsnprintf(&buffer, 48, "%.33e", $0) }
        // d.ddd...e+xx
        let text: [UInt8] = buffer[..<Int(count)].map { UInt8(bitPattern: $0) }
        let digits: Int128 = (text[..<1] + text[2..<35]).reduce(0) { $0 * 10 + Int128($1 - UInt8(ascii: "0")) }
        let dropped = 33 - place - Int(String(decoding: text[36...], as: UTF8.self))!
        guard dropped > 0 else { return self }
        let kept = digits.droppingDigits(Swift.min(dropped, 35), rule)
        return Double(signOf: self, magnitudeOf: strtod("\(kept)e\(-place)", nil))
    }
}

extension Int128 {
    /// `exponent` is at most 38.
    static func powerOfTen(_ exponent: Int) -> Int128 { (0..<exponent).reduce(1) { power, _ in power * 10 } }

    /// The quotient by 10 to the power of `count`. `rule` is `toNearestOrEven` or `towardZero`.
    func droppingDigits(_ count: Int, _ rule: FloatingPointRoundingRule) -> Int128 {
        let unit = Self.powerOfTen(count)
        let (quotient, remainder) = quotientAndRemainder(dividingBy: unit)
        let twice = remainder.magnitude * 2
        let isAway = twice > unit.magnitude || (twice == unit.magnitude && quotient % 2 != 0)
        return rule == .toNearestOrEven && isAway ? quotient + signum() : quotient
    }
}
