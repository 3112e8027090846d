/// How many helpers may run: one fewer whenever a thread of a scan had to share its core, and one
/// more after a pause. The pause doubles with each contention, so a busy node is rarely probed.
package struct HelperLimit: Sendable {
    private static let pauseNanoseconds: ClosedRange<UInt64> = 500_000...256_000_000

    private let countMax: Int
    private var count: Int
    private var pause: UInt64 = HelperLimit.pauseNanoseconds.lowerBound
    private var changedAt: UInt64 = 0

    package init(countMax: Int) { (self.countMax, count) = (countMax, countMax) }

    /// Times are in nanoseconds, and never decrease.
    package mutating func count(at now: UInt64) -> Int {
        if count < countMax, now - changedAt >= pause { (count, changedAt) = (count + 1, now) }
        return count
    }

    package mutating func record(isContended: Bool, runningCount: Int, at now: UInt64) {
        guard isContended else {
            pause = max(pause - pause / 4, Self.pauseNanoseconds.lowerBound)
            return
        }
        (count, changedAt) = (max(0, min(count, runningCount) - 1), now)
        pause = min(2 * pause, Self.pauseNanoseconds.upperBound)
    }
}
