import Glibc
import NexaDocumentModel
import NexaStorage
import NexaSystem

/// The documents of one batch of index entries, which helpers look up and copy ahead of the scan, a
/// `MultiGet` at a time. The copies are only a hint: the scan fetches any other document itself, so
/// its results and errors are those of one thread, and it never waits for a helper.
///
/// `@unchecked Sendable`: `lock` guards the variables, and a group is immutable once it is stored.
final class ParallelFetch: @unchecked Sendable {
    final class Group {
        /// Larger documents gain little from a helper that has to copy them.
        fileprivate static let byteCountMax = 32 << 10

        private var bytes: ByteArena
        private var documents: [(range: Range<Int>, lsn: LSN)?] = []

        fileprivate init(_ found: borrowing MultiGet) {
            bytes = ByteArena(capacity: Self.byteCountMax / 2)
            documents.reserveCapacity(found.count)
            for place in 0..<found.count {
                if case .value(let value) = found[place], bytes.byteCount + value.bytes.count <= Self.byteCountMax {
                    let start = bytes.append(value.bytes)
                    documents.append((start..<bytes.byteCount, value.lsn))
                } else {
                    documents.append(nil)
                }
            }
        }

        var count: Int { documents.count }

        /// Valid as long as the group.
        subscript(place: Int) -> StoredValue? {
            documents[place].map { StoredValue(bytes: bytes.bytes(at: $0.range.lowerBound, count: $0.range.count), lsn: $0.lsn) }
        }
    }

    /// Entries of a batch: 1 to 4 ms of lookups, beside which waking a helper costs little.
    static let entryCountMax = 1024
    /// A scan of larger documents gets no helpers.
    static let documentByteCountMax = Group.byteCountMax / MultiGet.countMax
    /// Beyond this, the scan's own work on the documents is the limit.
    static let helperCountMax = 3

    private let engine: Engine
    private let snapshot: Snapshot
    private let keys: IndexBatch
    private let lock = NexaLock()
    private var groups: [Group?]
    private var claimedCount = 0

    /// The work memory for a batch: its keys, the copies, and the buffers of the lookups.
    static func byteCount(for batch: borrowing IndexBatch) -> Int {
        batch.byteCount + batch.count * documentByteCountMax + 256 << 10
    }

    init(_ batch: borrowing IndexBatch, _ engine: Engine, _ snapshot: Snapshot) {
        var keys = IndexBatch()
        for offset in 0..<batch.count { keys.append(.init(document: batch[offset].document)) }
        self.keys = keys
        (self.engine, self.snapshot) = (engine, snapshot)
        groups = Array(repeating: nil, count: (batch.count - 1) / MultiGet.countMax + 1)
    }

    /// On a helper thread: looks up some groups. False: none is left.
    func step() -> Bool {
        var lookups = MultiGet()
        return (0..<8).allSatisfy { _ in
            // Lets a point request that has woken on this core run.
            sched_yield()
            return lookUpNext(&lookups)
        }
    }

    /// The group that begins `remainingCount` entries before the end of the batch; nil if the scan
    /// has to look it up. While a helper is at it, the scan takes later groups instead.
    func take(remainingCount: Int, _ lookups: inout MultiGet) -> Group? {
        let (number, offset) = (keys.count - remainingCount).quotientAndRemainder(dividingBy: MultiGet.countMax)
        guard offset == 0 else { return nil }
        for attempt in 0...2 {
            let (group, isOpen) = lock.withLock {
                defer { claimedCount = max(claimedCount, number + 1) }
                return (groups[number].take(), claimedCount <= number)
            }
            guard group == nil, !isOpen, attempt < 2, lookUpNext(&lookups) else { return group }
        }
        return nil
    }

    func cancel() { lock.withLock { claimedCount = groups.count } }

    private func lookUpNext(_ lookups: inout MultiGet) -> Bool {
        let number = lock.withLock { exchange(&claimedCount, with: claimedCount + 1) }
        let first = number * MultiGet.countMax
        guard first < keys.count else { return false }
        lookups.lookUp(min(keys.count - first, MultiGet.countMax), in: engine, at: snapshot.lsn) { keys[first + $0].document }
        let group = Group(lookups)
        lookups.removeAll()
        lock.withLock { groups[number] = group }
        return true
    }
}
