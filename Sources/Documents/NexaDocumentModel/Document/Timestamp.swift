import NexaWire

/// Text of a point in time as `_created_at` and `_updated_at` store it: 26 bytes of ISO 8601, UTC, microseconds, no zone.
///
///     2026-11-22T14:22:46.595872
///     |---- per second ---|micro|
///
/// The part up to the second is kept between calls, so that most calls write only the six digits. Years 0000 to 9999.
/// Confined to one thread.
package struct TimestampFormatter {
    package static let byteCount = 26

    private var second = Int64.min
    private var text: InlineArray<20, UInt8> = .init(repeating: 0)

    package init() {}

    /// Writes the 26 bytes for `microseconds` (since 1970) to the start of `target`.
    package mutating func write(_ microseconds: Int64, to target: UnsafeMutableRawPointer) {
        let clamped = min(max(microseconds, -62_167_219_200_000_000), 253_402_300_799_999_999)
        let (quotient, remainder) = clamped.quotientAndRemainder(dividingBy: 1_000_000)
        let seconds = remainder < 0 ? quotient - 1 : quotient
        let fraction = remainder < 0 ? remainder + 1_000_000 : remainder
        if seconds != second { format(seconds: seconds) }
        withUnsafeBytes(of: &text) { target.copyMemory(from: $0.baseAddress!, byteCount: 20) }
        let digits = UInt32(truncatingIfNeeded: fraction)
        Self.putPair(digits / 10_000, to: target + 20)
        Self.putPair(digits / 100 % 100, to: target + 22)
        Self.putPair(digits % 100, to: target + 24)
    }

    /// The string for an instant, truncated to microseconds and clamped to the years 0000 to 9999.
    package static func text(of instant: Timestamp) -> String {
        let seconds = min(max(instant.seconds, -(1 << 40)), 1 << 40)
        var formatter = TimestampFormatter()
        return String(unsafeUninitializedCapacity: byteCount) { text in
            formatter.write(seconds * 1_000_000 + Int64(instant.nanoseconds / 1000), to: text.baseAddress!)
            return byteCount
        }
    }

    /// Writes a number below 100 as two digits.
    @inline(__always)
    private static func putPair(_ number: UInt32, to target: UnsafeMutableRawPointer) {
        target.storeBytes(of: UInt16(truncatingIfNeeded: 0x3030 | (number / 10) << 8 | number % 10).bigEndian, as: UInt16.self)
    }

    private mutating func format(seconds: Int64) {
        second = seconds
        let days = seconds >= 0 ? seconds / 86_400 : (seconds - 86_399) / 86_400
        let time = Int(seconds - days * 86_400)
        let (year, month, day) = Timestamp.civil(days)
        putDigits(year, count: 4, at: 0)
        text[4] = UInt8(ascii: "-")
        putDigits(month, count: 2, at: 5)
        text[7] = UInt8(ascii: "-")
        putDigits(day, count: 2, at: 8)
        text[10] = UInt8(ascii: "T")
        putDigits(time / 3600, count: 2, at: 11)
        text[13] = UInt8(ascii: ":")
        putDigits(time / 60 % 60, count: 2, at: 14)
        text[16] = UInt8(ascii: ":")
        putDigits(time % 60, count: 2, at: 17)
        text[19] = UInt8(ascii: ".")
    }

    /// The microseconds since 1970 of a text that `write` made; nil for a text of another form.
    package static func microseconds(_ text: UnsafeRawBufferPointer) -> Int64? {
        guard text.count == byteCount, text[10] == UInt8(ascii: "T"), text[19] == UInt8(ascii: "."),
            let (instant, offset) = Timestamp.parse(text), offset == nil
        else { return nil }
        return instant.seconds * 1_000_000 + Int64(instant.nanoseconds / 1000)
    }

    /// Whether `write` could have made this text. Only such texts sort by time.
    package static func isCanonical(_ text: UnsafeRawBufferPointer) -> Bool {
        guard let time = microseconds(text), time >= 0 else { return false }
        return withUnsafeTemporaryAllocation(byteCount: byteCount, alignment: 1) { written in
            var formatter = TimestampFormatter()
            formatter.write(time, to: written.baseAddress!)
            return written.elementsEqual(text)
        }
    }

    private mutating func putDigits(_ value: Int, count: Int, at offset: Int) {
        var rest = value
        for index in stride(from: offset + count - 1, through: offset, by: -1) {
            text[index] = UInt8(ascii: "0") + UInt8(rest % 10)
            rest /= 10
        }
    }
}
