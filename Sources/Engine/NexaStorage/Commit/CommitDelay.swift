import NexaSystem

/// Adaptive commit delay: decides when the WAL writer waits for more commits before it syncs.
///
/// Clients that wait for each response fall into two groups that take turns, because the next sync
/// begins just before the clients of the last one return. Each write then waits for two syncs:
///
///     without a delay   [ sync A ][ sync B C D ][ sync A ][ sync B C D ]
///     with a delay      [ sync A ]··[ sync A B C D ]··[ sync A B C D ]
///
/// So after a sync of n records the writer waits for n new ones, for at most two thirds of the
/// sync latency. It does so only while they have lately arrived within that time, which is observed
/// whether or not it waits. A single client is never delayed, and an open-loop load seldom.
package struct CommitDelay {
    private static let delayNanosecondsMax: UInt64 = 10_000_000
    /// The part of a sync's time that is put down to its size: 500 MB/s.
    private static let nanosecondsPerByte: UInt64 = 2
    /// The score grows while more than four of five predictions hold.
    private static let missPenalty: Int = 4
    private static let scoreMin: Int = 8

    /// The moving average of the time that a small group takes to write and sync.
    package private(set) var syncNanoseconds: UInt64 = 0
    /// The record that completes the next group; `.max` once it has arrived.
    private var awaitedLSN: LSN = .max
    private var deadline: UInt64 = 0
    private var score: Int = 0

    package init() {}

    /// Call before the group is acknowledged. `newest` is the newest LSN that was assigned.
    package mutating func noteSync(recordCount: LSN, byteCount: Int, newest: LSN, from start: UInt64, to end: UInt64) {
        if awaitedLSN != .max { noteArrival(at: .max) }
        let fixed: UInt64 = (end - start) - min(end - start, UInt64(byteCount) * Self.nanosecondsPerByte)
        syncNanoseconds = (7 * syncNanoseconds + fixed) / 8
        awaitedLSN = recordCount > 0 ? newest + recordCount : .max
        deadline = end + min(2 * syncNanoseconds / 3, Self.delayNanosecondsMax)
    }

    /// Call for each new LSN. The clock is read once per group.
    @inline(__always)
    package mutating func noteAssigned(_ lsn: LSN, at now: @autoclosure () -> UInt64) {
        if lsn >= awaitedLSN { noteArrival(at: now()) }
    }

    private mutating func noteArrival(at now: UInt64) {
        awaitedLSN = .max
        score = min(max(score + (now <= deadline ? 1 : -Self.missPenalty), 0), 2 * Self.scoreMin)
    }

    /// How much longer to wait for the awaited record; nil: sync now.
    package func remainingNanoseconds(at now: UInt64) -> UInt64? {
        awaitedLSN != .max && score >= Self.scoreMin && now < deadline ? deadline - now : nil
    }
}
