import NexaReplication
import NexaStorage
import NexaSystem

/// The records `first...last` of one epoch, stored as `log/<epoch>-<first>-<last>.wal`. The numbers
/// have 20 digits, so keys sort by position.
///
/// Committed records are the same on every member, so segments that overlap agree.
package struct SegmentName: Hashable, Sendable {
    static let folder: String = "log"
    private static let digitCount: Int = 20

    package var epoch: Epoch
    package var first: LSN
    package var last: LSN

    package init(epoch: Epoch, first: LSN, last: LSN) {
        self.epoch = epoch
        self.first = first
        self.last = last
    }

    /// Nil unless `key` is a segment's.
    package init?(key: String) {
        guard key.hasSuffix(".wal"), let (numbers, _) = Self.parse(key), numbers.count == 3, numbers[1] > 0,
            numbers[1] <= numbers[2]
        else { return nil }
        self.init(epoch: numbers[0], first: numbers[1], last: numbers[2])
        guard self.key == key else { return nil }
    }

    package var key: String { Self.key([epoch, first, last], "wal") }

    static func key(_ numbers: [UInt64], _ ending: String) -> String {
        "\(folder)/\(numbers.map(padded).joined(separator: "-")).\(ending)"
    }

    static func numbers(in key: String) -> [UInt64]? { parse(key)?.numbers }

    /// The key of an epoch's head: the header of its newest segment, whose time says until when the
    /// archive is complete. It is the only object that is overwritten.
    package static func headKey(_ epoch: Epoch) -> String { key([epoch], "head") }

    /// The epoch of a head's key; nil for other keys.
    static func headEpoch(_ key: String) -> Epoch? {
        parse(key)?.numbers.first.flatMap { headKey($0) == key ? $0 : nil }
    }

    /// The key that an interrupted write of `key` was meant for, or `key` itself.
    static func finalKey(_ key: String) -> String { parse(key)?.key ?? key }

    private static func parse(_ key: String) -> (numbers: [UInt64], key: String)? {
        let parts: [Substring] = key.split(separator: ".")
        guard parts.count >= 2, key.hasPrefix(folder + "/") else { return nil }
        let fields: [Substring] = parts[0].dropFirst(folder.count + 1).split(separator: "-")
        let numbers: [UInt64] = fields.compactMap { UInt64($0) }.filter { $0 < 1 << 63 }
        return numbers.count == fields.count ? (numbers, parts[0] + "." + parts[1]) : nil
    }

    private static func padded(_ number: UInt64) -> String {
        String(repeating: "0", count: digitCount - String(number).count) + String(number)
    }
}

extension EpochHistory {
    /// Whether a log with this history has, or will have, the record at this position.
    package func contains(epoch: Epoch, lsn: LSN) -> Bool { lsn == 0 || self.epoch(at: lsn) == epoch }

    /// The last LSN of the epoch that `lsn` is in; `.max` in the newest.
    func endOfEpoch(at lsn: LSN) -> LSN { entries.first { $0.firstLSN > lsn }.map { $0.firstLSN - 1 } ?? .max }

    /// The records of a segment that belong to this history. A restore branches off inside a segment.
    func range(of segment: SegmentName) -> ClosedRange<LSN>? {
        guard contains(epoch: segment.epoch, lsn: segment.first) else { return nil }
        return segment.first...min(segment.last, endOfEpoch(at: segment.first))
    }
}
