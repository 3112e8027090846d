/// Decides when to measure the recall of recently written vectors.
///
/// A measurement scans the collection, so it is amortized: it needs changes to a 64th of the
/// vectors, or a few changes and a wait of hundreds of times its duration. Like a rebuild it waits
/// for a lull in the writes, but for no longer than that wait. Without writes there is none.
package struct RecallSchedule {
    private static let changeCountMin: Int = 64
    private static let waitNanosecondsPerVector: UInt64 = 2_000_000

    private var lull = RebuildPolicy()
    /// Nil: any number of changes may be unmeasured, as on a new leader.
    private var last: (changeCount: Int, at: UInt64)?

    package init() {}

    /// `changeCount` as in `RebuildPolicy`. A result of true counts as a measurement.
    package mutating func takeDue(changeCount: Int, vectorCount: Int, now: UInt64) -> Bool {
        let wait: UInt64 = UInt64(vectorCount) * Self.waitNanosecondsPerVector
        let isWanted: Bool =
            last.map { last in
                let hasWaited: Bool = now - last.at >= wait
                return changeCount - last.changeCount >= max(Self.changeCountMin, hasWaited ? 0 : vectorCount / 64)
            } ?? true
        let delayMax: UInt64 = min(wait, RebuildPolicy.delayNanosecondsMax)
        guard lull.isDue(changeCount: changeCount, vectorCount: vectorCount, isWanted: isWanted, delayMax: delayMax, now: now)
        else { return false }
        (lull, last) = (RebuildPolicy(), (changeCount, now))
        return true
    }
}
