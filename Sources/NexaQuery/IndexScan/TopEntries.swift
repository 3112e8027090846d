import NexaDocumentModel
import NexaDocuments
import NexaSystem

/// A top-k sort of index entries that are all matches and hold all fields of the order, so that only
/// the documents that are returned are fetched (late materialization).
///
/// It collects up to twice the entries that it needs, then sorts and truncates them. The entries of
/// one document are equal here, so that also removes duplicates.
final class TopEntries {
    /// The largest k.
    static let countMax = 1_024

    private struct Entry {
        var sortKey: Range<Int>
        /// The engine's key.
        var document: Range<Int>
    }

    private let order: MatchOrder
    private let presortedCount: Int
    private let count: Int
    /// Entries up to this one belong to earlier pages.
    private let start: (sortKey: [UInt8], document: [UInt8])?
    private var arena = ByteArena()
    private var entries: ContiguousArray<Entry> = []
    private var memory: MemoryReservation
    private var sortKey: [UInt8] = []
    private var truncatedAt: Int
    /// The first `count` entries are sorted, and no later one is needed.
    private var hasCutoff = false
    private var returnedCount = 0
    private(set) var isFinished = false

    var isAtEnd: Bool { isFinished && returnedCount == entries.count }

    /// Entries are offered in the order of their first `presortedCount` fields.
    init(
        _ order: MatchOrder, presortedCount: Int, count: Int, after start: (sortKey: [UInt8], document: [UInt8])?,
        _ context: WorkContext
    ) {
        (self.order, self.presortedCount, self.count, self.start, truncatedAt) = (order, presortedCount, count, start, count)
        memory = MemoryReservation(context, for: "The sort")
    }

    /// Takes the current entry of `batch`. Finishes the sort if no later entry can be needed.
    func offer(_ batch: borrowing IndexBatch, _ run: IndexRun) throws(DocumentError) {
        sortKey.removeAll(keepingCapacity: true)
        run.appendSortKey(batch.values, order, fields: 0..<presortedCount, to: &sortKey)
        if hasCutoff, !bytes(entries[count - 1].sortKey).starts(with: sortKey) { return finish() }
        run.appendSortKey(batch.values, order, fields: presortedCount..<order.fields.count, to: &sortKey)
        let isKept = sortKey.withUnsafeBytes { key in
            let isAfterStart = start.map { start in
                start.sortKey.withUnsafeBytes { first in
                    start.document.withUnsafeBytes { compare(key, batch.documentKey, first, $0) > 0 }
                }
            }
            guard hasCutoff else { return isAfterStart ?? true }
            return isAfterStart ?? true
                && compare(key, batch.documentKey, bytes(entries[count - 1].sortKey), bytes(entries[count - 1].document)) < 0
        }
        guard isKept else { return }
        // A small sort needs no reservation. The arena exists twice while it is truncated.
        if arena.byteCount > 32 << 10 { try memory.grow(to: 2 * arena.byteCount) }
        let (first, second) = (sortKey.withUnsafeBytes { arena.append($0) }, arena.append(batch.documentKey))
        entries.append(Entry(sortKey: first..<second, document: second..<arena.byteCount))
        if entries.count >= truncatedAt { truncate() }
    }

    func finish() {
        if !isFinished { truncate() }
        isFinished = true
    }

    /// Once finished: appends the next entries, without their values.
    func fill(_ batch: inout IndexBatch) {
        while batch.count < IndexBatch.countMax, returnedCount < entries.count {
            _ = batch.append(document: bytes(entries[returnedCount].document))
            returnedCount += 1
        }
    }

    private func truncate() {
        var sorted = exchange(&entries, with: [])
        sorted.sort { compare($0, $1) < 0 }
        var kept = ByteArena(capacity: arena.byteCount)
        entries.reserveCapacity(2 * min(count, sorted.count))
        for place in sorted.indices where entries.count < count && (place == 0 || compare(sorted[place - 1], sorted[place]) != 0)
        {
            let (first, second) = (kept.append(bytes(sorted[place].sortKey)), kept.append(bytes(sorted[place].document)))
            entries.append(Entry(sortKey: first..<second, document: second..<kept.byteCount))
        }
        arena = kept
        (hasCutoff, truncatedAt) = (entries.count == count, entries.count + max(count, 32))
    }

    private func bytes(_ range: Range<Int>) -> UnsafeRawBufferPointer { arena.bytes(at: range.lowerBound, count: range.count) }

    private func compare(_ left: Entry, _ right: Entry) -> Int {
        compare(bytes(left.sortKey), bytes(left.document), bytes(right.sortKey), bytes(right.document))
    }

    private func compare(
        _ key: UnsafeRawBufferPointer, _ document: UnsafeRawBufferPointer, _ otherKey: UnsafeRawBufferPointer,
        _ otherDocument: UnsafeRawBufferPointer
    ) -> Int {
        let comparison = compareKeys(key, otherKey)
        return comparison != 0 ? comparison : compareKeys(document, otherDocument) * (order.isKeyDescending ? -1 : 1)
    }
}
