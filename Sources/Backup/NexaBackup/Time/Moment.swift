import NexaDocumentModel
import NexaWire

/// Times in microseconds since 1970, as people write and read them.
package enum Moment {
    private static let units: [Substring: Int64] = [
        "s": 1, "sec": 1, "second": 1, "m": 60, "min": 60, "minute": 60, "h": 3_600, "hour": 3_600, "d": 86_400, "day": 86_400,
    ]

    /// Reads ISO 8601 with a zone, or an age such as `10m` or `2 hours ago`. A time without a zone
    /// is refused: a guess that is hours off would restore the wrong data.
    package static func parse(_ text: String, now: Int64) throws(BackupError) -> Int64 {
        let age: Substring = (text.hasSuffix(" ago") ? text.dropLast(4) : text[...]).filter { $0 != " " }[...]
        let unit: Substring = age.drop { $0.isASCII && $0.isNumber }
        if let count = Int64(age.dropLast(unit.count)), count < 1 << 24,
            let seconds = units[unit] ?? (unit.count > 3 && unit.hasSuffix("s") ? units[unit.dropLast()] : nil)
        {
            return max(0, now - count * seconds * 1_000_000)
        }
        guard let (instant, offset) = Array(text.utf8).withUnsafeBytes({ Timestamp.parse($0) }),
            (0..<1 << 37).contains(instant.seconds)
        else { throw .refused("'\(text)' is not a time: write 2026-11-26T14:05:00Z, '2026-11-26 15:05 +01:00' or '10m ago'") }
        guard offset != nil else { throw .refused("'\(text)' has no time zone: add Z for UTC, or an offset such as +01:00") }
        return instant.seconds * 1_000_000 + Int64(instant.nanoseconds / 1_000)
    }

    /// `2026-11-26T14:05:00.123456Z`
    package static func text(_ microseconds: Int64) -> String {
        let fraction = String(1_000_000 + max(0, microseconds) % 1_000_000)
        return BackupName.time(max(0, microseconds) / 1_000_000).dropLast() + "." + fraction.dropFirst() + "Z"
    }
}
