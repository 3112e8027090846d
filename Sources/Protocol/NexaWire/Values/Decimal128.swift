/// An IEEE 754 decimal128 in the binary integer decimal (BID) encoding, as in BSON: 34 digits and an
/// exponent. It keeps trailing zeros, so 1.0 and 1.00 are equal numbers with different bits.
///
///     [1 bit sign][14 bits exponent + 6176][113 bits coefficient]
///
/// This is the encoding and the text; `NexaDocumentModel` adds arithmetic.
package struct Decimal128: Sendable, BitwiseCopyable {
    package let low: UInt64
    package let high: UInt64

    package static let digitCountMax = 34
    package static let exponents = -6176...6111
    package static let nan = Decimal128(low: 0, high: 0x7C << 56)
    private static let coefficientLimit: UInt128 = 10_000_000_000_000_000_000_000_000_000_000_000

    package init(low: UInt64, high: UInt64) { (self.low, self.high) = (low, high) }

    package init(isNegative: Bool = false, coefficient: UInt128, exponent: Int) {
        precondition(coefficient < Self.coefficientLimit && Self.exponents.contains(exponent))
        low = UInt64(truncatingIfNeeded: coefficient)
        high = (isNegative ? 1 << 63 : 0) | UInt64(exponent + 6176) << 49 | UInt64(truncatingIfNeeded: coefficient >> 64)
    }

    /// Integers have at most 34 digits here: even a sum of 2^48 integers of 64 bits.
    package init(_ integer: Int128) { self.init(isNegative: integer < 0, coefficient: integer.magnitude, exponent: 0) }

    package var isNegative: Bool { high >> 63 != 0 }
    package var isFinite: Bool { high >> 59 & 15 != 15 }
    package var isNaN: Bool { high >> 58 & 31 == 31 }
    package var isZero: Bool { isFinite && coefficient == 0 }
    package var magnitude: Decimal128 { Decimal128(low: low, high: high & ~(1 << 63)) }

    /// Of a finite value. One of more than 34 digits stands for 0.
    package var coefficient: UInt128 {
        let bits = UInt128(high & (1 << 49 - 1)) << 64 | UInt128(low)
        return hasLongForm || bits >= Self.coefficientLimit ? 0 : bits
    }

    /// Of a finite value.
    package var exponent: Int { Int(high >> (hasLongForm ? 47 : 49) & 0x3FFF) - 6176 }

    private var hasLongForm: Bool { high >> 61 & 3 == 3 }

    // MARK: Text

    /// The scientific string of the General Decimal Arithmetic specification, such as `12.50` or `1.2E+7`.
    package var text: String {
        if isNaN { return "NaN" }
        let sign = isNegative ? "-" : ""
        guard isFinite else { return sign + "Infinity" }
        let digits = String(coefficient)
        let adjusted = exponent + digits.utf8.count - 1
        if exponent > 0 || adjusted < -6 {
            let fraction = digits.utf8.count > 1 ? ".\(digits.dropFirst())" : ""
            return "\(sign)\(digits.prefix(1))\(fraction)E\(adjusted < 0 ? "" : "+")\(adjusted)"
        }
        if exponent == 0 { return sign + digits }
        let padded = String(repeating: "0", count: max(0, -adjusted)) + digits
        return "\(sign)\(padded.dropLast(-exponent)).\(padded.suffix(-exponent))"
    }

    /// Nil unless `text` is a number that a decimal holds exactly. With `truncates`, digits after
    /// the 34th are dropped.
    package init?(text: String, truncates: Bool = false) {
        let isNegative = text.utf8.first == UInt8(ascii: "-")
        let body = text.utf8.dropFirst(isNegative || text.utf8.first == UInt8(ascii: "+") ? 1 : 0)
        switch body.count <= 8 ? String(decoding: body, as: UTF8.self).lowercased() : "" {
        case "nan": self = .nan
        case "inf", "infinity": self.init(low: 0, high: (isNegative ? 0xF8 : 0x78) << 56)
        default:
            let mantissa = body.prefix { $0 | 0x20 != UInt8(ascii: "e") }
            let written = String(decoding: body.dropFirst(mantissa.count + 1), as: UTF8.self)
            guard let power: Int32 = mantissa.count == body.count ? 0 : Int32(written),
                var (coefficient, exponent) = Self.digits(mantissa, truncates: truncates)
            else { return nil }
            exponent += Int(power)
            if coefficient == 0 { exponent = min(max(exponent, Self.exponents.lowerBound), Self.exponents.upperBound) }
            while exponent > Self.exponents.upperBound, coefficient < Self.coefficientLimit / 10 {
                (coefficient, exponent) = (coefficient * 10, exponent - 1)
            }
            while exponent < Self.exponents.lowerBound, coefficient % 10 == 0 {
                (coefficient, exponent) = (coefficient / 10, exponent + 1)
            }
            guard Self.exponents.contains(exponent) else { return nil }
            self.init(isNegative: isNegative, coefficient: coefficient, exponent: exponent)
        }
    }

    /// Reads digits with at most one point among them.
    private static func digits(_ text: Substring.UTF8View, truncates: Bool) -> (coefficient: UInt128, exponent: Int)? {
        var (coefficient, exponent): (UInt128, Int) = (0, 0)
        var (hasPoint, hasDigit) = (false, false)
        for byte in text {
            if byte == UInt8(ascii: "."), !hasPoint {
                hasPoint = true
                continue
            }
            let digit = byte &- UInt8(ascii: "0")
            guard digit <= 9 else { return nil }
            hasDigit = true
            if hasPoint { exponent -= 1 }
            if coefficient < coefficientLimit / 10 {
                coefficient = coefficient * 10 + UInt128(digit)
            } else {
                guard digit == 0 || truncates else { return nil }
                exponent += 1
            }
        }
        return hasDigit ? (coefficient, exponent) : nil
    }

    // MARK: MessagePack

    /// The size of the whole value: an ext 8 whose body is "d128" and the bits, little-endian.
    package static let encodedByteCount = 23
    private static let marker: UInt32 = 0x3832_3164

    /// From the body of an ext of type `ExtensionType.decimal`.
    package init?(body: UnsafeRawBufferPointer) {
        guard body.count == 20, body.loadUnaligned(as: UInt32.self) == Self.marker.littleEndian else { return nil }
        low = UInt64(littleEndian: body.loadUnaligned(fromByteOffset: 4, as: UInt64.self))
        high = UInt64(littleEndian: body.loadUnaligned(fromByteOffset: 12, as: UInt64.self))
    }

    /// From a MessagePack value; nil if it is another one.
    package init?(_ value: UnsafeRawBufferPointer) {
        guard value.count >= Self.encodedByteCount, (0xC7...0xC9).contains(value[0]) else { return nil }
        var reader = MessagePackReader(value)
        guard let (type, body) = try? reader.readExt(), type == ExtensionType.decimal else { return nil }
        self.init(body: body)
    }

    /// Writes `encodedByteCount` bytes.
    package func write(to target: UnsafeMutableRawPointer) {
        target.storeBytes(of: (0xC7, 20, ExtensionType.decimal), as: (UInt8, UInt8, Int8).self)
        target.storeBytes(of: Self.marker.littleEndian, toByteOffset: 3, as: UInt32.self)
        target.storeBytes(of: low.littleEndian, toByteOffset: 7, as: UInt64.self)
        target.storeBytes(of: high.littleEndian, toByteOffset: 15, as: UInt64.self)
    }

    package var body: [UInt8] {
        var bytes = [UInt8](repeating: 0, count: Self.encodedByteCount)
        bytes.withUnsafeMutableBytes { write(to: $0.baseAddress!) }
        return Array(bytes.dropFirst(3))
    }
}
