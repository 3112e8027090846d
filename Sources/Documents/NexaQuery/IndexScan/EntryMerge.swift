import CSupport
import NexaDocumentModel
import NexaStorage
import NexaSystem

/// A k-way merge of runs that are each sorted by the same fields.
final class EntryMerge {
    private final class Stream {
        let position: Int
        var cursor: EntryCursor
        var batch: IndexBatch
        /// Of the batch's current entry.
        var sortKey: [UInt8] = []
        /// Doubles with each batch: most streams of a query with a limit contribute little.
        var countMax: Int

        init(_ position: Int, _ run: IndexRun, countMax: Int) {
            (self.position, cursor, self.countMax) = (position, EntryCursor(run), countMax)
            batch = IndexBatch(capacity: countMax)
        }
    }

    /// A stream and the first 16 bytes of its sort key, which decide most comparisons.
    private struct Head {
        let prefix: (UInt64, UInt64)
        let position: Int
    }

    /// Batches up to this size are read without an iterator.
    private static let shortCountMax = 24
    /// Bounds the entries that all streams have read ahead.
    private static let bufferedCountMax = 4_096
    /// With more streams, none keeps its iterator between batches.
    private static let iteratorCountMax = 16

    private let isKeyDescending: Bool
    private let fieldCount: Int
    private let isTotal: Bool
    private let streams: [Stream]
    /// A binary min-heap of the streams that have a current entry.
    private var heap: ContiguousArray<Head> = []
    /// Streams that need a batch before the next entry is known.
    private var pending: [Stream]
    /// The entries that the streams have rejected.
    private(set) var rejectedCount = 0

    var isAtEnd: Bool { heap.isEmpty && pending.isEmpty }
    /// The entries that were compared but not returned.
    var headCount: Int { heap.count }

    /// Merges by the first `fieldCount` fields of `order`, then by document key if `isTotal`.
    /// `count`: how many entries are wanted; nil: all.
    init(_ runs: [IndexRun], _ order: MatchOrder, fieldCount: Int, isTotal: Bool, count: Int?) {
        (isKeyDescending, self.fieldCount, self.isTotal) = (order.isKeyDescending, fieldCount, isTotal)
        // A second batch costs a seek, so the first has more than an even share.
        let share = min(min(count ?? 0, IndexBatch.countMax) * 3 / 2 / runs.count + 2, Self.shortCountMax)
        streams = runs.enumerated().map { Stream($0, $1, countMax: $1.isDense ? share : 2) }
        pending = streams
        heap.reserveCapacity(runs.count)
    }

    /// As `EntryCursor.fill`.
    func fill(_ batch: inout IndexBatch, countMax: Int, _ source: EntrySource) throws(StorageError) {
        var fillCount = 0
        let end = batch.count + countMax
        while batch.count < end {
            if let stream = pending.last {
                if fillCount == 16 { return }
                fillCount += 1
                try fill(stream, source)
                continue
            }
            guard let position = heap.first?.position else { return }
            let first = streams[position]
            var entry = first.batch[0]
            entry.run = first.position
            batch.append(entry)
            first.batch.pass()
            if first.batch.isEmpty {
                pending.append(first)
                _ = heap.popTop { precedes($0, $1) }
            } else {
                heap[0] = loadHead(first)
                heap.siftDown { precedes($0, $1) }
            }
        }
    }

    func park() { for stream in streams { stream.cursor.park() } }

    private func fill(_ stream: Stream, _ source: EntrySource) throws(StorageError) {
        stream.batch.removeAll()
        rejectedCount -= stream.cursor.rejectedCount
        if stream.countMax <= Self.shortCountMax { stream.cursor.expectShortRead() }
        try stream.cursor.fill(&stream.batch, countMax: stream.countMax, source)
        rejectedCount += stream.cursor.rejectedCount
        stream.countMax = max(2, min(2 * stream.countMax, IndexBatch.countMax, Self.bufferedCountMax / streams.count))
        if streams.count > Self.iteratorCountMax { stream.cursor.park() }
        guard !stream.batch.isEmpty || stream.cursor.isAtEnd else { return }
        pending.removeLast()
        guard !stream.batch.isEmpty else { return }
        heap.append(loadHead(stream))
        heap.siftLastUp { precedes($0, $1) }
    }

    private func loadHead(_ stream: Stream) -> Head {
        stream.sortKey.removeAll(keepingCapacity: true)
        stream.cursor.run.appendSortKey(stream.batch.values, fields: 0..<fieldCount, to: &stream.sortKey)
        return stream.sortKey.withUnsafeBufferPointer { key in
            func word(at start: Int) -> UInt64 {
                start < key.count ? nexa_load_be64_padded(key.baseAddress! + start, key.count - start) : 0
            }
            return Head(prefix: (word(at: 0), word(at: 8)), position: stream.position)
        }
    }

    @inline(__always)
    private func precedes(_ left: Head, _ right: Head) -> Bool {
        left.prefix != right.prefix ? left.prefix < right.prefix : precedes(streams[left.position], streams[right.position])
    }

    /// Of a document's entries in several runs, that of the first run comes first.
    private func precedes(_ left: Stream, _ right: Stream) -> Bool {
        var comparison = left.sortKey.withUnsafeBytes { key in right.sortKey.withUnsafeBytes { compareKeys(key, $0) } }
        if comparison == 0, isTotal {
            comparison = compareKeys(left.batch.documentKey, right.batch.documentKey) * (isKeyDescending ? -1 : 1)
        }
        return comparison == 0 ? left.position < right.position : comparison < 0
    }
}
