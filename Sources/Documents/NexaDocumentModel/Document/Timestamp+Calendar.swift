import NexaWire

/// Dates of documents: MessagePack timestamps, and texts in ISO 8601 such as `_created_at`.
extension UnsafeRawBufferPointer {
    /// The instant of a MessagePack timestamp; nil for other values, and for instants that are farther away than
    /// `Timestamp.secondsMax`.
    package var timestamp: Timestamp? {
        // Whole seconds until 2106, the most common form.
        if count == 6, self[0] == 0xD6, self[1] == 0xFF {
            return Timestamp(seconds: Int64(UInt32(bigEndian: loadUnaligned(fromByteOffset: 2, as: UInt32.self))), nanoseconds: 0)
        }
        guard kind == .ext else { return nil }
        var reader = MessagePackReader(self)
        guard let (type, bytes) = try? reader.readExt(), type == -1, let date = Timestamp(bytes) else { return nil }
        return date.seconds.magnitude < Timestamp.secondsMax ? date : nil
    }

    /// The instant of a string in the format of `_created_at`, which operators take for a date.
    @inline(__always)
    package var serverTime: Timestamp? { storedTime.flatMap(TimestampFormatter.microseconds).map(Timestamp.init(microseconds:)) }

    /// The text without its zone, if this is a string as long as a server time: as that is stored,
    /// or as it is shown.
    @inline(__always)
    package var storedTime: UnsafeRawBufferPointer? {
        let zoneCount: Int = count &- 1 &- TimestampFormatter.byteCount
        guard zoneCount == 0 || (zoneCount == 1 && self[count - 1] == UInt8(ascii: "Z")), self[0] & 0xE0 == 0xA0 else {
            return nil
        }
        return UnsafeRawBufferPointer(rebasing: self[1...TimestampFormatter.byteCount])
    }

    /// The instant of a timestamp, or of a text in ISO 8601: without a zone it is in UTC.
    package var date: Timestamp? {
        timestamp ?? textBytes.flatMap { Timestamp(text: $0) }
    }
}

extension Timestamp {
    /// 285 million years before and after 1970: enough for any date, and small enough that no calculation with dates overflows.
    package static let secondsMax: UInt64 = 1 << 53

    package init(microseconds: Int64) {
        let seconds = microseconds.floorDivided(by: 1_000_000)
        self.init(seconds: seconds, nanoseconds: UInt32(microseconds - seconds * 1_000_000) * 1000)
    }

    package var milliseconds: Int128 { Int128(seconds) * 1000 + Int128(nanoseconds / 1_000_000) }

    /// Nil beyond `secondsMax`.
    package func adding(milliseconds count: Int128) -> Timestamp? {
        guard count.magnitude < 1 << 63 else { return nil }
        let total = Int128(nanoseconds) + count % 1000 * 1_000_000
        let carry: Int128 = total < 0 ? -1 : total / 1_000_000_000
        let sum = Int128(seconds) + count / 1000 + carry
        guard sum.magnitude < Self.secondsMax else { return nil }
        return Timestamp(seconds: Int64(sum), nanoseconds: UInt32(total - carry * 1_000_000_000))
    }
}

extension FixedWidthInteger {
    /// The quotient, rounded down.
    package func floorDivided(by divisor: Self) -> Self {
        let (quotient, remainder) = quotientAndRemainder(dividingBy: divisor)
        return remainder != 0 && (remainder < 0) != (divisor < 0) ? quotient - 1 : quotient
    }
}

/// The calendar fields of an instant, in a zone that is `offset` seconds ahead of UTC.
package struct CalendarTime {
    /// Days since 1970-01-01, and seconds of the day.
    let days: Int64
    let secondOfDay: Int64
    let nanoseconds: UInt32
    package let year: Int
    package let month: Int
    package let day: Int

    package init(_ date: Timestamp, offset: Int64) {
        let local = date.seconds + offset
        days = local.floorDivided(by: 86_400)
        secondOfDay = local - days * 86_400
        nanoseconds = date.nanoseconds
        (year, month, day) = Timestamp.civil(days)
    }

    package var hour: Int { Int(secondOfDay / 3600) }
    package var minute: Int { Int(secondOfDay / 60 % 60) }
    package var second: Int { Int(secondOfDay % 60) }
    package var millisecond: Int { Int(nanoseconds / 1_000_000) }
    /// 0: Sunday. 1970-01-01 was a Thursday.
    package var weekday: Int { Int((days + 4) - (days + 4).floorDivided(by: 7) * 7) }
    package var dayOfYear: Int { Int(days - Timestamp.days(year: year, month: 1, day: 1)) + 1 }

    /// Year and week of ISO 8601: a week belongs to the year of its Thursday.
    package var isoWeek: (year: Int, week: Int) {
        let thursday = days - Int64((weekday + 6) % 7) + 3
        let year = Timestamp.civil(thursday).0
        return (year, Int(thursday - Timestamp.days(year: year, month: 1, day: 1)) / 7 + 1)
    }
}
