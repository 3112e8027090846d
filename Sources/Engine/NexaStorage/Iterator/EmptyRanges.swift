// Ranges of keys in which a reader found only deletions, so that later readers seek past them. The
// head of a queue is one: without this, each read walks over every job that was ever taken.
//
//     a reader finds a range empty ──► candidate ── a later reader finds it empty ──► confirmed
//     a put splits the range that holds its key, before its batch counts as applied
//
// Invariant: no batch above a candidate's `lsn` has put a key into it. A reader at or above that
// LSN sees all other batches, so its finding confirms the range for every LSN from its own on. The
// first reader cannot do that, because it may miss a put that is in flight.
//
// A transaction has its own, for what it has deleted. Their LSNs are the versions of its write set.
//
// They are in memory only. To forget one costs time and never changes a result.

import NexaSystem
import NexaTable
import Synchronization

/// The empty ranges of one engine or one transaction. Any thread.
final class EmptyRanges: Sendable {
    private struct Entry {
        var lower: [UInt8]
        /// Exclusive.
        var upper: [UInt8]
        var isConfirmed: Bool
        var lsn: LSN
        /// The `tick` of its last use by a reader.
        var lastUse: Int
        /// Puts that split it since then, and whether the last of them made its lower end.
        var splitCount: Int = 0
        var wasSplitBelow: Bool = false
    }

    /// With `keyByteCountMax`, about 1 MiB at worst. The least recently used range makes room.
    static let countMax: Int = 1024
    private static let keyByteCountMax: Int = 480
    /// Adjacent ranges are joined beyond this many, unless a snapshot could use only one of them.
    private static let chainCountMin: Int = 3
    /// Beyond this many they are joined anyway.
    private static let chainCountMax: Int = 64
    /// After this many splits, as by ascending keys, only one part of a range is kept.
    private static let splitCountMax: Int = 16
    /// An unused range is forgotten after this many calls of `expire`.
    private static let unusedTickCountMax: Int = 30

    /// Both are nil for a transaction, which calls `didBuffer`.
    private let pipeline: CommitPipeline?
    private let snapshots: SnapshotList?
    /// One bit for each key prefix that may lie in a range: other reads and puts take no lock.
    private let prefixBits: Atomic<UInt64> = Atomic(0)
    /// Taken before the pipeline's gate.
    private let lock = NexaLock()
    /// Disjoint and ascending. Guarded by `lock`, like the next three.
    nonisolated(unsafe) private var entries: [Entry] = []
    nonisolated(unsafe) private var tick: Int = 0
    nonisolated(unsafe) private var bufferedLSN: LSN = 0
    /// Batches are observed while there is a range.
    nonisolated(unsafe) private var observer: ObserverToken?

    init(_ pipeline: CommitPipeline? = nil, _ snapshots: SnapshotList? = nil) {
        self.pipeline = pipeline
        self.snapshots = snapshots
    }

    deinit { stopObserving() }

    // MARK: - Readers

    /// A key above `key` such that a reader at `lsn` finds nothing from `key` up to it, if one is known.
    func end(from key: UnsafeRawBufferPointer, at lsn: LSN) -> [UInt8]? {
        guard mayHold(key) else { return nil }
        return lock.withLock {
            var index: Int = entries.partitioningIndex { isBelow(key, $0.upper) }
            guard use(index, at: lsn), !isBelow(key, entries[index].lower) else { return nil }
            while isAdjacent(index), use(index + 1, at: lsn) { index += 1 }
            return entries[index].upper
        }
    }

    /// The same backward: a key below `key` such that nothing lies from it up to `key`.
    func start(before key: [UInt8], at lsn: LSN) -> [UInt8]? {
        guard key.withUnsafeBytes(mayHold) else { return nil }
        return lock.withLock {
            var index: Int = entries.partitioningIndex { !isBelow($0.upper, key) }
            guard use(index, at: lsn), isBelow(entries[index].lower, key) else { return nil }
            while index > 0, isAdjacent(index - 1), use(index - 1, at: lsn) { index -= 1 }
            return entries[index].lower
        }
    }

    /// A reader found no key in `lower..<upper` at `lsn`, and all batches up to there were applied
    /// before it began.
    func note(from lower: [UInt8], below upper: [UInt8], at lsn: LSN) {
        guard max(lower.count, upper.count) <= Self.keyByteCountMax, isBelow(lower, upper) else { return }
        let oldestRead: LSN = snapshots?.oldest ?? lsn
        lock.withLock {
            let newest: LSN = observe(from: lower, below: upper)
            let first: Int = entries.partitioningIndex { isBelow(lower, $0.upper) }
            let end: Int = entries.partitioningIndex { !isBelow($0.lower, upper) }
            var parts: [Entry] = []
            func add(_ lower: [UInt8], _ upper: [UInt8], _ isConfirmed: Bool, _ lsn: LSN) {
                guard isBelow(lower, upper) else { return }
                parts.append(Entry(lower: lower, upper: upper, isConfirmed: isConfirmed, lsn: lsn, lastUse: tick))
            }
            var covered: [UInt8] = lower
            for entry in entries[first..<end] {
                add(covered, entry.lower, newest <= lsn, newest)
                covered = entry.upper
                if entry.isConfirmed || entry.lsn > lsn {
                    add(entry.lower, entry.upper, entry.isConfirmed, entry.lsn)
                } else {
                    add(entry.lower, lower, false, entry.lsn)
                    add(
                        isBelow(entry.lower, lower) ? lower : entry.lower, isBelow(upper, entry.upper) ? upper : entry.upper,
                        true, lsn)
                    add(upper, entry.upper, false, entry.lsn)
                }
            }
            add(covered, upper, newest <= lsn, newest)
            entries.replaceSubrange(first..<end, with: parts)
            join(around: first, oldestRead: oldestRead)
            while entries.count > Self.countMax {
                entries.remove(at: entries.indices.min { entries[$0].lastUse < entries[$1].lastUse }!)
            }
        }
    }

    /// Forgets the ranges that no reader has used for long: a flush or a compaction has removed
    /// their deletions. Called about once a second.
    func expire() {
        lock.withLock {
            tick += 1
            guard observer != nil else { return }
            let oldestUse: Int = tick - Self.unusedTickCountMax
            entries.removeAll { $0.lastUse < oldestUse }
            prefixBits.store(entries.reduce(0) { $0 | Self.bits(from: $1.lower, through: $1.upper) }, ordering: .relaxed)
            if entries.isEmpty { stopObserving() }
        }
    }

    private func use(_ index: Int, at lsn: LSN) -> Bool {
        guard index < entries.count, entries[index].isConfirmed, entries[index].lsn <= lsn else { return false }
        entries[index].lastUse = tick
        entries[index].splitCount = 0
        return true
    }

    private func isAdjacent(_ index: Int) -> Bool {
        index + 1 < entries.count && entries[index].upper == entries[index + 1].lower
    }

    /// Shortens the chain of adjacent ranges at `index`. A joined range has the higher LSN of the
    /// two, so the oldest pairs go first.
    private func join(around index: Int, oldestRead: LSN) {
        var (first, last): (Int, Int) = (index, index)
        while first > 0, isAdjacent(first - 1) { first -= 1 }
        while isAdjacent(last) { last += 1 }
        func joinedLSN(_ left: Int) -> LSN { max(entries[left].lsn, entries[left + 1].lsn) }
        while last - first >= Self.chainCountMin {
            let pairs = (first..<last).lazy.filter { self.entries[$0].isConfirmed == self.entries[$0 + 1].isConfirmed }
            guard let left = pairs.min(by: { joinedLSN($0) < joinedLSN($1) }),
                joinedLSN(left) <= oldestRead || last - first >= Self.chainCountMax
            else { return }
            let lsn: LSN = joinedLSN(left)
            let right: Entry = entries.remove(at: left + 1)
            entries[left].upper = right.upper
            entries[left].lsn = lsn
            entries[left].lastUse = tick
            last -= 1
        }
    }

    // MARK: - Writers

    /// A transaction has added a batch to its write set, and no reader sees it yet.
    func didBuffer(_ payload: UnsafeRawBufferPointer, at lsn: LSN) {
        lock.withLock { bufferedLSN = lsn }
        split(byPutsOf: payload)
    }

    /// Returns the LSN above which every put into the range reaches `split`. Under `lock`.
    private func observe(from lower: [UInt8], below upper: [UInt8]) -> LSN {
        prefixBits.bitwiseOr(Self.bits(from: lower, through: upper), ordering: .relaxed)
        guard let pipeline else { return bufferedLSN }
        if observer == nil { observer = pipeline.watch { [unowned self] _, payload in split(byPutsOf: payload) }.token }
        // A batch that passes the gate later sees the bits and the observer.
        return pipeline.gate.withLock { pipeline.state.pointee.nextLSN - 1 }
    }

    private func stopObserving() {
        guard let token = observer, let pipeline else { return }
        observer = nil
        pipeline.unwatch(token)
    }

    private func split(byPutsOf payload: UnsafeRawBufferPointer) {
        var cursor = BatchCursor(payload)
        // The payload was applied, so it is a batch.
        while let operation = try? cursor.next() {
            if operation.kind == .put, mayHold(operation.key) { lock.withLock { split(at: operation.key) } }
        }
    }

    private func split(at key: UnsafeRawBufferPointer) {
        let index: Int = entries.partitioningIndex { isBelow(key, $0.upper) }
        guard index < entries.count, !isBelow(key, entries[index].lower) else { return }
        let whole: Entry = entries[index]
        var parts: [Entry] = []
        if key.count < Self.keyByteCountMax {
            var (below, above): (Entry, Entry) = (whole, whole)
            (below.upper, below.wasSplitBelow) = (Array(key), false)
            (above.lower, above.wasSplitBelow) = (below.upper + [0], true)
            below.splitCount += 1
            above.splitCount += 1
            // The part between two puts is the one that goes.
            let keepsBoth: Bool = whole.splitCount < Self.splitCountMax && entries.count < Self.countMax
            parts = keepsBoth ? [below, above] : [whole.wasSplitBelow ? above : below]
        }
        entries.replaceSubrange(index...index, with: parts.filter { isBelow($0.lower, $0.upper) })
    }

    // MARK: - Prefixes

    @inline(__always)
    private func mayHold(_ key: UnsafeRawBufferPointer) -> Bool {
        prefixBits.load(ordering: .relaxed) & Self.bit(keyPrefix(key)) != 0
    }

    @inline(__always)
    private static func bit(_ prefix: UInt32) -> UInt64 { 1 &<< UInt64((prefix &* 0x9E37_79B1) >> 26) }

    private static func bits(from lower: [UInt8], through upper: [UInt8]) -> UInt64 {
        let (first, last): (UInt32, UInt32) = (keyPrefix(lower), keyPrefix(upper))
        return last - first > 1 ? .max : bit(first) | bit(last)
    }
}
