import NexaSystem

/// Chooses the write rate of a database whose target does not catch up.
///
/// It halves the rate until the target applies the WAL twice as fast as the source extends it, and
/// raises it again when there is slack. So it need not know what a write costs: a short request may
/// change many documents.
package struct MoveThrottleControl {
    /// One chunk of the WAL, read and applied.
    package struct Round {
        let end: ContinuousClock.Instant
        /// The end of the source's WAL.
        let sourceLSN: LSN
        let targetLSN: LSN
        let byteCount: Int
        let hasCaughtUp: Bool

        package init(end: ContinuousClock.Instant, sourceLSN: LSN, targetLSN: LSN, byteCount: Int, hasCaughtUp: Bool) {
            (self.end, self.sourceLSN, self.targetLSN) = (end, sourceLSN, targetLSN)
            (self.byteCount, self.hasCaughtUp) = (byteCount, hasCaughtUp)
        }
    }

    private static let window: Duration = .milliseconds(500)
    /// In a row, before the first throttle. A burst is no reason for one.
    private static let outrunWindowCount: Int = 2
    /// Writes never stop, and above the range the throttle ends.
    private static let rates: ClosedRange<UInt64> = (16 << 10)...(256 << 20)
    /// A round with no more than this is slow for another reason than the writes of this database.
    private static let smallByteCount: Int = 16 << 10

    /// Nil: no throttle.
    package private(set) var bytesPerSecond: UInt64?
    /// The round after which the current window began.
    private var start: Round?
    private var byteCount: Int = 0
    /// Of the rounds that have not caught up.
    private var behindByteCount: Int = 0
    private var outrunCount: Int = 0

    package init() {}

    package mutating func note(_ round: Round) {
        // A new copy, or another leader, may be at earlier LSNs.
        guard let start, start.sourceLSN <= round.sourceLSN, start.targetLSN <= round.targetLSN else {
            return begin(after: round)
        }
        byteCount += round.byteCount
        if !round.hasCaughtUp, round.byteCount > Self.smallByteCount { behindByteCount += round.byteCount }
        guard round.end - start.end >= Self.window else { return }
        let (written, applied): (UInt64, UInt64) = (round.sourceLSN - start.sourceLSN, round.targetLSN - start.targetLSN)
        let isBehind: Bool = behindByteCount > byteCount / 2
        outrunCount = isBehind && written > applied / 2 ? outrunCount + 1 : 0
        if outrunCount >= (bytesPerSecond == nil ? Self.outrunWindowCount : 1) {
            let speed = UInt64(Double(byteCount) / ((round.end - start.end) / .seconds(1)))
            bytesPerSecond = max(Self.rates.lowerBound, min(bytesPerSecond ?? .max, speed, Self.rates.upperBound) / 2)
            // The next round still shows what was written at the former rate.
            return begin(after: nil)
        }
        if let rate = bytesPerSecond, !isBehind || written < applied / 4 {
            let raised: UInt64 = rate + rate / 4
            bytesPerSecond = raised > Self.rates.upperBound ? nil : raised
        }
        begin(after: round)
    }

    private mutating func begin(after round: Round?) { (start, byteCount, behindByteCount) = (round, 0, 0) }
}
