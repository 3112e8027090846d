import NexaWire

/// How far the clocks of a place are ahead of UTC: always the same, or as the tz database says for each instant.
final class TimeZone: Sendable {
    /// The instants at which the offset from UTC changes, in seconds since 1970. `offsets` has the offset from each of them on.
    private let changes: [Int64]
    private let offsets: [Int64]
    /// The offset before the first change.
    private let first: Int64
    /// The rule for instants from the last change on; nil: the last offset stays.
    private let rule: ZoneRule?

    /// Whether the clocks always show UTC.
    var isUTC: Bool { first == 0 && changes.isEmpty && rule == nil }

    init(offset: Int64, changes: [(time: Int64, offset: Int64)] = [], then rule: ZoneRule? = nil) {
        first = offset
        self.changes = changes.map(\.time)
        offsets = changes.map(\.offset)
        self.rule = rule
    }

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
    func offset(at seconds: Int64) -> Int64 {
        if changes.isEmpty && rule == nil { return first }
        return changingOffset(at: seconds)
    }

    private func changingOffset(at seconds: Int64) -> Int64 {
        if let rule, changes.last.map({ seconds >= $0 }) ?? true { return rule.offset(at: seconds) }
        // The first change after the instant.
        var (low, high) = (0, changes.count)
        while low < high {
            let middle = (low + high) / 2
            if changes[middle] <= seconds { low = middle + 1 } else { high = middle }
        }
        return low == 0 ? first : offsets[low - 1]
    }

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
