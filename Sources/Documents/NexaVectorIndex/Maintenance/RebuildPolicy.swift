/// Decides when enough vectors have changed to justify a rebuild.
///
/// A search reads every delta entry of a partition and, after a fold, skips its tombstone until a
/// compaction drops it. Centroids and depths also go stale as the data drifts. A rebuild fixes
/// both, and costs about as much as writing a quarter of the vectors. It waits for a lull in the
/// writes, since it would otherwise be stale at once.
package struct RebuildPolicy {
    /// A lull is this long, with changes to at most a 256th of the vectors. At that rate, the next
    /// rebuild is more than two minutes away.
    private static let lullNanoseconds: UInt64 = 2_000_000_000
    private static let lullDivisor: Int = 256
    /// The longest that continuous writes can defer a rebuild.
    static let delayNanosecondsMax: UInt64 = 600_000_000_000

    /// The start of the current candidate for a lull.
    private var lull: (changeCount: Int, at: UInt64)?
    private var wantedSince: UInt64?

    package init() {}

    /// `changeCount`: the entries written since the build, one per create or delete and up to two
    /// per update.
    package mutating func isDue(changeCount: Int, vectorCount: Int, now: UInt64) -> Bool {
        isDue(changeCount: changeCount, vectorCount: vectorCount, isWanted: changeCount > vectorCount / 4, now: now)
    }

    /// Whether work that `isWanted` has waited long enough for a lull.
    mutating func isDue(changeCount: Int, vectorCount: Int, isWanted: Bool, delayMax: UInt64 = delayNanosecondsMax, now: UInt64)
        -> Bool
    {
        if lull.map({ abs(changeCount - $0.changeCount) > vectorCount / Self.lullDivisor }) ?? true { lull = (changeCount, now) }
        wantedSince = isWanted ? wantedSince ?? now : nil
        guard let wantedSince, let lull else { return false }
        return now - lull.at >= Self.lullNanoseconds || now - wantedSince >= delayMax
    }
}
