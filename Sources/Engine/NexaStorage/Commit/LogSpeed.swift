/// Decides whether large records are worth compressing. LZ4 takes about 4 ns for each byte that it
/// saves, which is more than a fast disk needs to write that byte. So records are logged raw during a
/// bulk load that the disk keeps up with, and compressed at all other times, which saves space.
///
/// Each large synced group votes. A single slow sync therefore changes nothing, and a throttled
/// volume wins within 32 groups.
package struct LogSpeed {
    /// Smaller groups do not vote, and smaller payloads are always compressed.
    package static let largeByteCount: Int = 64 << 10
    /// A bulk load ends with a pause of this length.
    package static let pauseNanoseconds: UInt64 = 100_000_000
    /// 125 MB/s, including the fixed cost of the sync.
    private static let nanosecondsPerByteMax: UInt64 = 8
    private static let scoreMin: Int = 32

    private var score: Int = 0
    private var lastEnd: UInt64 = 0

    package init() {}

    /// Large payloads are logged raw before this time.
    package var rawUntil: UInt64 { score >= Self.scoreMin ? lastEnd + Self.pauseNanoseconds : 0 }

    /// Notes a group that was written and synced between two times.
    package mutating func note(byteCount: Int, from start: UInt64, to end: UInt64) {
        guard byteCount >= Self.largeByteCount else { return }
        if start > lastEnd + Self.pauseNanoseconds { score = 0 }
        let isFast: Bool = end - start <= UInt64(byteCount) * Self.nanosecondsPerByteMax
        score = min(max(score + (isFast ? 1 : -1), 0), 2 * Self.scoreMin - 1)
        lastEnd = end
    }
}
