// The only parser of ISO 8601: TTL, filters, expressions, extended JSON, import and the Swift
// client all use it, so a string means the same instant everywhere.
//
//     instant = date [ ("T" | " ") time [ [" "] zone ] ]
//     date    = YYYY-MM-DD | ("+" | "-") YYYY[YY]-MM-DD
//     time    = HH:MM[:SS[("." | ",") fraction]] | HH
//     zone    = "Z" | "UTC" | "GMT" | ("+" | "-") HH[[:]MM[:SS]] ["[" name "]"]
//
// The basic format (20261122T142246Z) needs its time, because eight digits alone are more often a
// number or an id. The name in brackets is the suffix of RFC 9557; the offset decides.

extension Timestamp {
    /// Parses ISO 8601. A time without a zone is in UTC, and a date means its midnight.
    package init?(text: String) {
        var text = text
        guard let parsed = text.withUTF8({ Timestamp(text: UnsafeRawBufferPointer($0)) }) else { return nil }
        self = parsed
    }

    /// As `init(text:)`, without allocating.
    package init?(text: UnsafeRawBufferPointer) {
        guard let parsed = Self.parse(text) else { return nil }
        self = parsed.instant
    }

    /// The instant, and the offset from UTC in seconds if the string has a zone.
    package static func parse(_ text: UnsafeRawBufferPointer) -> (instant: Timestamp, offset: Int64?)? {
        var scan = Scanner(bytes: text)
        guard let days = scan.date() else { return nil }
        if scan.isAtEnd { return scan.isBasic ? nil : (Timestamp(seconds: days * 86_400, nanoseconds: 0), nil) }
        guard let time = scan.time() else { return nil }
        var offset: Int64?
        if !scan.isAtEnd {
            offset = scan.zone()
            guard offset != nil, scan.isAtEnd else { return nil }
        }
        return (Timestamp(seconds: days * 86_400 + time.seconds - (offset ?? 0), nanoseconds: time.nanoseconds), offset)
    }
}

private struct Scanner {
    let bytes: UnsafeRawBufferPointer
    var position = 0
    /// The date has no hyphens, so the time has no colons.
    var isBasic = false

    var isAtEnd: Bool { position == bytes.count }

    /// Days since 1970-01-01.
    mutating func date() -> Int64? {
        let sign = sign()
        isBasic = sign == nil && digitCount == 8
        let yearWidth = sign == nil ? 4 : digitCount
        guard (4...6).contains(yearWidth), let magnitude = number(yearWidth), isBasic || take("-"), let month = number(2),
            isBasic || take("-"), let day = number(2), (1...12).contains(month)
        else { return nil }
        let year = magnitude * (sign ?? 1)
        let days = Timestamp.days(year: year, month: month, day: day)
        return Timestamp.civil(days) == (year, month, day) ? days : nil
    }

    /// The time of day. A leap second is the first second of the next minute, as in POSIX.
    mutating func time() -> (seconds: Int64, nanoseconds: UInt32)? {
        let hasDesignator = take("T") || take("t")
        guard hasDesignator || (!isBasic && take(" ")), let hour = number(2), hour < 24 else { return nil }
        guard takeTimeSeparator() else { return hasDesignator ? (Int64(hour * 3600), 0) : nil }
        guard let minute = number(2), minute < 60 else { return nil }
        let start = Int64(hour * 3600 + minute * 60)
        guard takeTimeSeparator() else { return (start, 0) }
        guard let second = number(2), second <= (minute == 59 ? 60 : 59), let nanoseconds = fraction() else { return nil }
        return (start + Int64(second), nanoseconds)
    }

    /// The offset from UTC in seconds.
    mutating func zone() -> Int64? {
        _ = take(" ")
        var offset = 0
        if let sign = sign() {
            guard let hours = number(2), hours < 24 else { return nil }
            offset = hours * 3600
            if take(":") || digitCount > 0 {
                guard let minutes = number(2), minutes < 60, let seconds = take(":") ? number(2) : 0, seconds < 60 else {
                    return nil
                }
                offset += minutes * 60 + seconds
            }
            offset *= sign
        } else if !(take("Z") || take("z") || take("UTC") || take("GMT")) {
            return nil
        }
        if take("[") {
            guard bytes.last == UInt8(ascii: "]") else { return nil }
            position = bytes.count
        }
        return Int64(offset)
    }

    /// The optional fraction of a second, truncated to nanoseconds.
    private mutating func fraction() -> UInt32? {
        guard take(".") || take(",") else { return 0 }
        let count = digitCount
        let end = position + count
        guard count > 0, var nanoseconds = number(min(count, 9)) else { return nil }
        for _ in min(count, 9)..<9 { nanoseconds *= 10 }
        position = end
        return UInt32(nanoseconds)
    }

    private mutating func takeTimeSeparator() -> Bool { isBasic ? digitCount > 0 : take(":") }

    private mutating func sign() -> Int? { take("+") ? 1 : take("-") ? -1 : nil }

    private mutating func take(_ word: StaticString) -> Bool {
        let count = word.utf8CodeUnitCount
        guard bytes.count - position >= count else { return false }
        for index in 0..<count where bytes[position + index] != word.utf8Start[index] { return false }
        position += count
        return true
    }

    /// The number of digits that follow.
    private var digitCount: Int {
        var end = position
        while end < bytes.count, bytes[end] &- 0x30 < 10 { end += 1 }
        return end - position
    }

    private mutating func number(_ width: Int) -> Int? {
        guard bytes.count - position >= width else { return nil }
        var result = 0
        for index in position..<position + width {
            let digit = bytes[index] &- 0x30
            guard digit < 10 else { return nil }
            result = result * 10 + Int(digit)
        }
        position += width
        return result
    }
}
