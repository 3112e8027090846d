import NexaSystem
import NexaTable

/// Accounts for the deletions and old versions that one `UserIterator` skips. Long runs of them go
/// to `EmptyRanges`, so that later readers pass them with one seek, and their sum goes to
/// `SkippedEntries`, so that a compaction removes them.
struct DeletedRuns: ~Copyable {
    /// What was skipped between two visible keys.
    struct Run {
        /// In entries.
        var cost = 0
        var keyCount = 0
        /// The `keyCount` at which the empty ranges are asked next, and the distance to the time
        /// after that.
        fileprivate var nextLookUp = 2
        fileprivate var lookUpDistance = 1
    }

    /// A run is reported from this cost on. After the first few of an iterator only long ones are:
    /// a scan must not push out the ranges that other readers need.
    static let reportedCostMin = 16
    private static let shortRunCountMax = 8
    private static let longRunCost = 1024
    /// What a seek costs, in entries.
    private static let seekCost = 4

    var skipping: SkippedEntries?
    /// Keys that were shown, and deleted ones that were passed.
    var shownCount = 0
    private(set) var deletedCount = 0
    private var emptyRanges: EmptyRanges?
    private var lsn: LSN = 0
    private var isSettled = false
    /// Entries that were read in vain, and about where they begin.
    private var skippedCount = 0
    private var firstSkipped: [UInt8]?
    private var reportedRunCount = 0

    /// `isSettled`: the iterator's source has all writes up to `lsn`, so it may report ranges.
    mutating func use(_ emptyRanges: EmptyRanges?, at lsn: LSN, isSettled: Bool) {
        (self.emptyRanges, self.lsn, self.isSettled) = (emptyRanges, lsn, isSettled)
    }

    /// Adds a deleted key to `run`, and returns the far end of a known empty range at that key.
    /// Looks that up less and less often while there is none.
    @inline(__always)
    mutating func pass(_ key: UnsafeRawBufferPointer, isReverse: Bool, _ run: inout Run) -> [UInt8]? {
        run.keyCount &+= 1
        run.cost &+= 1
        deletedCount &+= 1
        guard run.keyCount == run.nextLookUp else { return nil }
        let end = isReverse ? emptyRanges?.start(before: Array(key), at: lsn) : emptyRanges?.end(from: key, at: lsn)
        run.lookUpDistance = end == nil ? min(run.lookUpDistance + 1, 64) : 1
        run.nextLookUp += run.lookUpDistance
        if end != nil { run.cost += Self.seekCost }
        return end
    }

    /// Ends a run that began near `start`. Returns whether its range is worth a call of `report`.
    mutating func end(_ run: Run, from start: UnsafeRawBufferPointer) -> Bool {
        skippedCount += run.cost
        if skippedCount >= 64, firstSkipped == nil { firstSkipped = Array(start) }
        return run.cost >= (reportedRunCount < Self.shortRunCountMax ? Self.reportedCostMin : Self.longRunCost)
            && run.keyCount > 0 && isSettled && emptyRanges != nil
    }

    mutating func report(from lower: [UInt8], below upper: [UInt8]) {
        reportedRunCount += 1
        emptyRanges?.note(from: lower, below: upper, at: lsn)
    }

    /// The iterator ends near `key`.
    func close(at key: UnsafeRawBufferPointer) {
        guard let firstSkipped, skippedCount >= max(256, 4 * shownCount) else { return }
        let ends = [firstSkipped, Array(key)].sorted(by: isBelow)
        ends[1].withUnsafeBytes { skipping?.note(skippedCount, from: ends[0], through: $0) }
    }
}
