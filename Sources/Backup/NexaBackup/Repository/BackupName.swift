import Glibc

/// The name of a backup within its repository: 1 to 64 letters, digits, `.`, `_` and `-`, the first a letter or a digit. The
/// name becomes a file's name; these rules keep that file inside the repository's directory.
package struct BackupName: Hashable, Comparable, Sendable, CustomStringConvertible {
    package static let byteCountMax = 64

    package let text: String

    /// Nil if `text` breaks these rules.
    package init?(_ text: String) {
        func isAlphanumeric(_ byte: UInt8) -> Bool {
            switch byte {
            case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"),
                UInt8(ascii: "0")...UInt8(ascii: "9"):
                true
            default: false
            }
        }
        guard let first = text.utf8.first, isAlphanumeric(first), text.utf8.count <= Self.byteCountMax,
            text.utf8.allSatisfy({ isAlphanumeric($0) || [UInt8(ascii: "."), UInt8(ascii: "_"), UInt8(ascii: "-")].contains($0) })
        else { return nil }
        self.text = text
    }

    /// The time as a name, so that names sort by time: `20261126T070012Z`.
    package init(at seconds: Int64) { text = Self.format(seconds, "%Y%m%dT%H%M%SZ") }

    /// For the backup of one database: `20261126T070012Z-shop`, truncated if it is too long.
    package init(at seconds: Int64, of database: String) {
        let time = BackupName(at: seconds)
        self = BackupName(String("\(time)-\(database)".prefix(Self.byteCountMax))) ?? time
    }

    /// The name of a backup that a node takes by itself: `auto-20261126T070012Z`.
    package init(scheduledAt seconds: Int64) { text = "auto-" + BackupName(at: seconds).text }

    /// Only such backups are removed by a node's retention.
    package var isScheduled: Bool { String(text.map { $0.isNumber ? "0" : $0 }) == "auto-00000000T000000Z" }

    package var description: String { text }

    package static func < (left: BackupName, right: BackupName) -> Bool { left.text < right.text }

    /// The time of the backup in UTC, for output: `2026-11-26T07:00:12Z`.
    package static func time(_ seconds: Int64) -> String { format(seconds, "%Y-%m-%dT%H:%M:%SZ") }

    private static func format(_ seconds: Int64, _ pattern: String) -> String {
        var (time, fields) = (time_t(seconds), tm())
        gmtime_r(&time, &fields)
        return withUnsafeTemporaryAllocation(of: CChar.self, capacity: 64) { buffer in
            let count = strftime(buffer.baseAddress!, buffer.count, pattern, &fields)
            return String(decoding: UnsafeRawBufferPointer(buffer)[..<count], as: UTF8.self)
        }
    }
}
