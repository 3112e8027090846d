import CZones

/// How far the clocks of a place are ahead of UTC: always the same, or as the tz database says for each instant.
final class TimeZone: Sendable {
    /// The offset of a zone without `rules`.
    private let fixedOffset: Int64
    /// Immutable, and safe to read from any thread.
    nonisolated(unsafe) private let rules: OpaquePointer?

    /// Whether the clocks always show UTC.
    var isUTC: Bool { fixedOffset == 0 && rules == nil }

    init(offset: Int64) { (fixedOffset, rules) = (offset, nil) }

    /// Nil if the file is not a zone, or if it counts leap seconds.
    init?(path: String) {
        guard let rules = nexa_zone_open(path) else { return nil }
        (fixedOffset, self.rules) = (0, rules)
    }

    deinit { nexa_zone_close(rules) }

    /// `UTC`, or an offset below 24 hours such as `+02:00`, `-0330` or `+09`; nil for other strings.
    convenience init?(distance text: String) {
        if ["UTC", "GMT", "Z"].contains(text) {
            self.init(offset: 0)
            return
        }
        var bytes = Array(text.utf8.dropFirst())
        if bytes.count == 5 && bytes[2] == UInt8(ascii: ":") { bytes.remove(at: 2) }
        let digits = bytes.map { Int64($0) - 0x30 }
        guard text.first == "+" || text.first == "-", digits.count == 2 || digits.count == 4,
            digits.allSatisfy({ (0...9).contains($0) })
        else { return nil }
        let hours = digits[0] * 10 + digits[1]
        let minutes = digits.count == 4 ? digits[2] * 10 + digits[3] : 0
        guard hours < 24, minutes < 60 else { return nil }
        self.init(offset: (text.first == "-" ? -60 : 60) * (hours * 60 + minutes))
    }

    /// Seconds ahead of UTC at an instant.
    @inline(__always)
    func offset(at seconds: Int64) -> Int64 { rules == nil ? fixedOffset : nexa_zone_offset(rules, seconds) }

    /// The instant at which the clocks show this local time. If they show it twice, the one with the `preferred` offset, or
    /// else the second. A time that they skip is read with the offset before the change.
    func instant(ofLocal local: Int64, preferring preferred: Int64?) -> Int64 {
        if let preferred, offset(at: local - preferred) == preferred { return local - preferred }
        let after: Int64 = offset(at: local + 86_400)
        return local - (offset(at: local - after) == after ? after : offset(at: local - 86_400))
    }

    /// The first instant at which the clocks of the zone show this local time, in seconds since 1970-01-01 00:00 local time. If
    /// they are set forward past it, the instant of that change.
    func instant(ofLocal local: Int64) -> Int64 {
        let (before, after) = (offset(at: local - 86_400), offset(at: local + 86_400))
        if offset(at: local - before) == before { return local - before }
        if offset(at: local - after) == after { return local - after }
        // The clocks are set forward past this time. The instant of that change is between these two.
        var (low, high) = (local - after, local - before)
        while high - low > 1 {
            let middle = low + (high - low) / 2
            if offset(at: middle) == before { low = middle } else { high = middle }
        }
        return high
    }
}
