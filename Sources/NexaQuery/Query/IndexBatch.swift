import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaTable

/// The next entries of an index scan, with the keys of their documents, so that these can be looked up together.
/// Reused from batch to batch.
package struct IndexBatch: ~Copyable {
    /// Entries that are read ahead.
    package static let countMax = 128

    private struct Entry {
        /// The engine's key of the document.
        var document: Range<Int>
        /// Encoded.
        var values: Range<Int>
    }

    private var arena = ByteArena(capacity: 1024)
    private var entries: ContiguousArray<Entry> = []
    private var place = 0

    init() { entries.reserveCapacity(24) }

    /// Entries that are left, the current one among them.
    var count: Int { entries.count - place }
    var isEmpty: Bool { place == entries.count }

    /// Of the current entry.
    var documentKey: UnsafeRawBufferPointer { bytes(entries[place].document) }
    var values: UnsafeRawBufferPointer { bytes(entries[place].values) }

    private func bytes(_ range: Range<Int>) -> UnsafeRawBufferPointer { arena.bytes(at: range.lowerBound, count: range.count) }

    /// Reads the blocks of the next `count` documents in parallel.
    func loadBlocks(_ count: Int, _ engine: Engine, at lsn: LSN) {
        engine.loadBlocks(min(count, self.count), at: lsn) { bytes(entries[place + $0].document) }
    }

    mutating func pass() { place += 1 }

    mutating func removeAll() {
        arena.removeAll()
        entries.removeAll(keepingCapacity: true)
        place = 0
    }

    /// Adds the current entry of an iterator. False: it is damaged.
    mutating func append(_ key: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer, in collection: Collection) -> Bool {
        guard let documentKey = IndexEntry.documentKey(key, value), let values = IndexEntry.values(key, value) else {
            return false
        }
        let start = arena.append(count: Collection.prefixByteCount) { collection.writePrefix(to: $0) }
        _ = arena.append(documentKey)
        let end = arena.byteCount
        _ = arena.append(values)
        entries.append(Entry(document: start..<end, values: end..<arena.byteCount))
        return true
    }

    /// Removes the entries at the end that have these values, and returns whether there were any.
    mutating func removeLast(withValues values: UnsafeRawBufferPointer) -> Bool {
        let count = entries.count
        while let last = entries.last, areEqual(bytes(last.values), values) { entries.removeLast() }
        return entries.count < count
    }

    /// Reverses each group of entries with equal values.
    mutating func reverseTies() {
        var start = 0
        for end in 1..<entries.count + 1
        where end == entries.count || !areEqual(bytes(entries[end].values), bytes(entries[start].values)) {
            if end - start > 1 { entries[start..<end].reverse() }
            start = end
        }
    }

    /// The key of the last document, if the documents come in the order of their keys.
    var lastAscendingKey: UnsafeRawBufferPointer? {
        for next in entries.indices[(place + 1)...]
        where !isBelow(bytes(entries[next - 1].document), bytes(entries[next].document)) {
            return nil
        }
        return bytes(entries[entries.count - 1].document)
    }

    /// Whether these are the documents of the next entries.
    func beginsWith(_ documents: ShortRange) -> Bool {
        documents.count <= count
            && (0..<documents.count).allSatisfy { areEqual(documents.key($0), bytes(entries[place + $0].document)) }
    }

    /// Looks up the documents of the next entries.
    func lookUp(_ count: Int, in engine: Engine, at lsn: LSN, into documents: inout MultiGet) {
        documents.lookUp(count, in: engine, at: lsn) { bytes(entries[place + $0].document) }
    }
}
