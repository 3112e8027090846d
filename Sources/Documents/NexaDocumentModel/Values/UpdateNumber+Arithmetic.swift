import Glibc
import NexaWire

/// Arithmetic of expressions, besides addition and multiplication. Nil: the result is an integer of more than 64 bits.
extension UpdateNumber {
    package var isZero: Bool {
        switch self {
        case .integer(let number): number == 0
        case .float(let number): number == 0
        case .decimal(let number): number.isZero
        }
    }

    var isFloat: Bool { if case .float = self { true } else { false } }

    package func subtracting(_ other: UpdateNumber) -> UpdateNumber? {
        guard case .integer(let left) = self, case .integer(let right) = other else {
            return isDecimal || other.isDecimal ? .decimal(asDecimal - other.asDecimal) : .float(asDouble - other.asDouble)
        }
        return Self.integer(left - right).inRange
    }

    /// The remainder has the sign of the dividend. `other` is not zero.
    func remainder(by other: UpdateNumber) -> UpdateNumber {
        guard case .integer(let left) = self, case .integer(let right) = other else {
            return isDecimal || other.isDecimal ? .decimal(asDecimal % other.asDecimal) : .float(fmod(asDouble, other.asDouble))
        }
        return .integer(left % right)
    }

    package func magnitude() -> UpdateNumber? {
        switch self {
        case .integer(let number): Self.integer(number < 0 ? -number : number).inRange
        case .float(let number): .float(number.magnitude)
        case .decimal(let number): .decimal(number.magnitude)
        }
    }

    /// An integer to the power of an integer is an integer, unless the result is a fraction.
    func power(_ exponent: UpdateNumber) -> UpdateNumber? {
        guard case .integer(let base) = self, case .integer(var rest) = exponent, rest >= 0 || base.magnitude == 1 else {
            return .float(pow(asDouble, exponent.asDouble))
        }
        if base == 0 || base == 1 { return .integer(rest == 0 ? 1 : base) }
        if base == -1 { return .integer(rest % 2 == 0 ? 1 : -1) }
        guard rest < 64 else { return nil }
        var result: Int128 = 1
        while rest > 0 {
            let (product, overflow) = result.multipliedReportingOverflow(by: base)
            guard !overflow, Self.integer(product).inRange != nil else { return nil }
            result = product
            rest -= 1
        }
        return .integer(result)
    }

    /// Rounded by `rule` to `place` digits after the decimal point, or before it if `place` is negative.
    func rounded(_ rule: FloatingPointRoundingRule, place: Int) -> UpdateNumber? {
        switch self {
        case .integer(let number):
            guard place < 0 else { return self }
            return Self.integer(number.droppingDigits(-place, rule) * .powerOfTen(-place)).inRange
        case .float(let number): return .float(number.rounded(rule, place: place))
        case .decimal(let number):
            guard number.isFinite else { return self }
            // As many of the places as 34 digits allow.
            let least =
                number.isZero ? -place : number.exponent + String(number.coefficient).utf8.count - Decimal128.digitCountMax
            return .decimal(number.quantized(exponent: max(-place, least), rule))
        }
    }

    /// Nil unless it is an integer of 64 bits, with a sign or without.
    var inRange: UpdateNumber? {
        guard case .integer(let number) = self else { return self }
        return number >= Int128(Int64.min) && number <= Int128(UInt64.max) ? self : nil
    }

    /// Writes the number in its shortest MessagePack form, and returns how many bytes that took: at most `byteCountMax`.
    package func write(to target: UnsafeMutableRawPointer) -> Int {
        switch self {
        case .float(let number): return Self.write(0xCB, number.bitPattern, to: target)
        case .decimal(let number):
            number.write(to: target)
            return Decimal128.encodedByteCount
        case .integer(let whole) where whole >= 0:
            let bits = UInt64(truncatingIfNeeded: whole)
            if bits < 0x80 {
                target.storeBytes(of: UInt8(bits), as: UInt8.self)
                return 1
            }
            if bits <= 0xFF { return Self.write(0xCC, UInt8(bits), to: target) }
            if bits <= 0xFFFF { return Self.write(0xCD, UInt16(bits), to: target) }
            if bits <= 0xFFFF_FFFF { return Self.write(0xCE, UInt32(bits), to: target) }
            return Self.write(0xCF, bits, to: target)
        case .integer(let whole):
            let number = Int64(truncatingIfNeeded: whole)
            if number >= -32 {
                target.storeBytes(of: UInt8(truncatingIfNeeded: number), as: UInt8.self)
                return 1
            }
            if let byte = Int8(exactly: number) { return Self.write(0xD0, UInt8(bitPattern: byte), to: target) }
            if let short = Int16(exactly: number) { return Self.write(0xD1, UInt16(bitPattern: short), to: target) }
            if let word = Int32(exactly: number) { return Self.write(0xD2, UInt32(bitPattern: word), to: target) }
            return Self.write(0xD3, UInt64(bitPattern: number), to: target)
        }
    }

    private static func write<T: FixedWidthInteger & BitwiseCopyable>(
        _ tag: UInt8, _ value: T, to target: UnsafeMutableRawPointer
    ) -> Int {
        target.storeBytes(of: tag, as: UInt8.self)
        target.storeBytes(of: value.bigEndian, toByteOffset: 1, as: T.self)
        return 1 + MemoryLayout<T>.size
    }
}
