// MessagePack timestamps: ext type -1 in three widths.
//
//     4 bytes:  u32 seconds
//     8 bytes:  u30 nanoseconds | u34 seconds
//     12 bytes: u32 nanoseconds | i64 seconds

/// An instant: seconds and nanoseconds since 1970-01-01T00:00:00Z.
package struct Timestamp: Sendable, Hashable {
    package var seconds: Int64
    package var nanoseconds: UInt32

    package init(unixMilliseconds milliseconds: Int64) {
        let (seconds, rest) = milliseconds.quotientAndRemainder(dividingBy: 1000)
        self.init(seconds: seconds - (rest < 0 ? 1 : 0), nanoseconds: UInt32(rest < 0 ? rest + 1000 : rest) * 1_000_000)
    }

    package init(seconds: Int64, nanoseconds: UInt32) {
        precondition(nanoseconds < 1_000_000_000)
        self.seconds = seconds
        self.nanoseconds = nanoseconds
    }

    /// From the body of an ext of type -1; nil when it is none of the three forms.
    package init?(_ body: UnsafeRawBufferPointer) {
        switch body.count {
        case 4:
            seconds = Int64(UInt32(bigEndian: body.loadUnaligned(as: UInt32.self)))
            nanoseconds = 0
        case 8:
            let bits = UInt64(bigEndian: body.loadUnaligned(as: UInt64.self))
            seconds = Int64(bits & 0x3_FFFF_FFFF)
            nanoseconds = UInt32(bits >> 34)
        case 12:
            nanoseconds = UInt32(bigEndian: body.loadUnaligned(as: UInt32.self))
            seconds = Int64(bigEndian: body.loadUnaligned(fromByteOffset: 4, as: Int64.self))
        default: return nil
        }
        guard nanoseconds < 1_000_000_000 else { return nil }
    }

    /// The body of the shortest ext of type -1.
    package var body: [UInt8] {
        if seconds >= 0, seconds < 1 << 34 {
            let bits = UInt64(nanoseconds) << 34 | UInt64(seconds)
            if bits <= UInt64(UInt32.max) { return bigEndian(UInt32(bits)) }
            return bigEndian(bits)
        }
        return bigEndian(nanoseconds) + bigEndian(seconds)
    }

    /// ISO 8601 in UTC with as many decimals (0, 3, 6 or 9) as it takes. Years beyond 0...9999 have a sign, as ISO 8601 wants.
    package var text: String {
        let output = OutputBytes(capacity: 64)
        writeText(into: output)
        return output.withUnsafeBytes { String(decoding: $0, as: UTF8.self) }
    }

    func writeText(into output: OutputBytes) {
        let rest = seconds % 86400
        let days = seconds / 86400 - (rest < 0 ? 1 : 0)
        let second = Int(rest < 0 ? rest + 86400 : rest)
        let (year, month, day) = Timestamp.civil(days)
        func write(_ separator: Unicode.Scalar, _ number: Int, digitCount: Int = 2) {
            output.appendU8(UInt8(ascii: separator))
            output.appendDecimal(UInt64(number), digitCountMin: digitCount)
        }
        if year < 0 || year > 9999 { output.appendU8(year < 0 ? UInt8(ascii: "-") : UInt8(ascii: "+")) }
        output.appendDecimal(UInt64(year.magnitude), digitCountMin: 4)
        write("-", month)
        write("-", day)
        write("T", second / 3600)
        write(":", second / 60 % 60)
        write(":", second % 60)
        if nanoseconds % 1_000_000 == 0 {
            if nanoseconds > 0 { write(".", Int(nanoseconds / 1_000_000), digitCount: 3) }
        } else if nanoseconds % 1000 == 0 {
            write(".", Int(nanoseconds / 1000), digitCount: 6)
        } else {
            write(".", Int(nanoseconds), digitCount: 9)
        }
        output.appendU8(UInt8(ascii: "Z"))
    }

    /// Whether the year has four digits and no sign, as RFC 3339 requires.
    package var hasPlainYear: Bool { (-62_167_219_200..<253_402_300_800).contains(seconds) }

    // MARK: Calendar
    // Days from 1970-01-01 to the proleptic Gregorian date and back, counted in 400-year eras that begin on 1 March.

    package static func civil(_ days: Int64) -> (Int, Int, Int) {
        let shifted = days + 719_468
        let era = (shifted >= 0 ? shifted : shifted - 146_096) / 146_097
        let dayOfEra = shifted - era * 146_097
        let yearOfEra = (dayOfEra - dayOfEra / 1460 + dayOfEra / 36524 - dayOfEra / 146_096) / 365
        let dayOfYear = dayOfEra - (365 * yearOfEra + yearOfEra / 4 - yearOfEra / 100)
        let monthFromMarch = (5 * dayOfYear + 2) / 153
        let day = Int(dayOfYear - (153 * monthFromMarch + 2) / 5 + 1)
        let month = Int(monthFromMarch < 10 ? monthFromMarch + 3 : monthFromMarch - 9)
        return (Int(yearOfEra + era * 400) + (month <= 2 ? 1 : 0), month, day)
    }

    package static func days(year: Int, month: Int, day: Int) -> Int64 {
        let y = Int64(month <= 2 ? year - 1 : year)
        let era = (y >= 0 ? y : y - 399) / 400
        let yearOfEra = y - era * 400
        let dayOfYear = Int64((153 * (month > 2 ? month - 3 : month + 9) + 2) / 5 + day - 1)
        let dayOfEra = yearOfEra * 365 + yearOfEra / 4 - yearOfEra / 100 + dayOfYear
        return era * 146_097 + dayOfEra - 719_468
    }

    private func bigEndian<T: FixedWidthInteger>(_ value: T) -> [UInt8] {
        withUnsafeBytes(of: value.bigEndian) { Array($0) }
    }
}
