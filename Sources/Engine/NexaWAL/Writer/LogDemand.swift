/// How much disk the log should hold in advance, as a function of the recent write rate.
///
/// A segment is sized for about a minute at the peak rate of a sliding window. A new segment has
/// to be filled with zeros, so a load that returns soon after the log has shrunk widens the window:
/// periodic bursts keep their files.
package struct LogDemand: Sendable {
    package struct Target: Equatable, Sendable {
        package var segmentByteCount: UInt64
        /// Retired segments that are kept for reuse.
        package var spareCount: Int

        package init(segmentByteCount: UInt64, spareCount: Int) {
            self.segmentByteCount = segmentByteCount
            self.spareCount = spareCount
        }
    }

    /// A flush of three large memtables retires as many segments at once.
    package static let spareCountMax: Int = 4
    package static let windowSecondsMin: Int = 30
    package static let windowSecondsMax: Int = 600
    private static let segmentSeconds: UInt64 = 64

    /// The target of an idle log.
    package let smallest: Target
    private let segmentByteCountMax: UInt64
    /// The bytes written so far, once a second, oldest first.
    private var totals: [UInt64] = []
    private var windowSeconds: Int = LogDemand.windowSecondsMin
    /// For how long the smallest segments have been enough, up to `windowSecondsMax`.
    private var idleSeconds: Int = LogDemand.windowSecondsMax

    package init(segmentByteCountMax: UInt64) {
        self.segmentByteCountMax = segmentByteCountMax
        smallest = Target(segmentByteCount: max(segmentByteCountMax / 16, min(segmentByteCountMax, 8 << 10)), spareCount: 0)
    }

    /// A whole window was observed, so a low target does not just mean that the node has started.
    package var isSettled: Bool { totals.count > Self.windowSecondsMin }

    /// To be called once a second with the number of bytes written so far.
    package mutating func sample(total: UInt64) {
        if totals.count > Self.windowSecondsMax { totals.removeFirst() }
        totals.append(total)
        guard target(total: total).segmentByteCount > smallest.segmentByteCount else {
            idleSeconds = min(idleSeconds + 1, Self.windowSecondsMax)
            return
        }
        if idleSeconds == Self.windowSecondsMax {
            windowSeconds = Self.windowSecondsMin
        } else if idleSeconds > 0 {
            windowSeconds = min(2 * (windowSeconds + idleSeconds), Self.windowSecondsMax)
        }
        idleSeconds = 0
    }

    /// Without samples the rate is unknown, and the target is the largest.
    package func target(total: UInt64) -> Target {
        let window: ArraySlice<UInt64> = totals.suffix(windowSeconds + 1)
        guard let first = window.first, let last = window.last else {
            return Target(segmentByteCount: segmentByteCountMax, spareCount: Self.spareCountMax)
        }
        let peak: UInt64 = zip(window, window.dropFirst()).reduce(total - last) { max($0, $1.1 - $1.0) }
        var byteCount: UInt64 = smallest.segmentByteCount
        while byteCount < min(peak * Self.segmentSeconds, segmentByteCountMax) { byteCount *= 2 }
        byteCount = min(byteCount, segmentByteCountMax)
        // One spare for each segment's worth in the window, from an eighth of a segment on.
        let spareCount: UInt64 = (total - first + byteCount - byteCount / 8) / byteCount
        return Target(segmentByteCount: byteCount, spareCount: Int(min(spareCount, UInt64(Self.spareCountMax))))
    }
}
