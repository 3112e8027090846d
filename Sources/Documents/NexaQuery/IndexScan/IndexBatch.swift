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
        /// In a merge, the position of the run that it comes from.
        var run = 0
        /// Nil unless it was read from an index.
        var types: EntryTypes?
    }

    /// An entry, valid until the batch changes.
    struct View {
        var values = UnsafeRawBufferPointer.none
        /// The engine's key.
        let document: UnsafeRawBufferPointer
        var run = 0
        var types: EntryTypes?
    }

    private var arena: ByteArena
    private var entries: ContiguousArray<Entry> = []
    private var place = 0

    /// `capacity`: the expected number of entries.
    init(capacity: Int = 24) {
        arena = ByteArena(capacity: min(64 * capacity, 1024))
        entries.reserveCapacity(capacity)
    }

    /// Entries that are left, the current one among them.
    var count: Int { entries.count - place }
    var passedCount: Int { place }
    var isEmpty: Bool { place == entries.count }

    /// Of the current entry.
    var documentKey: UnsafeRawBufferPointer { bytes(entries[place].document) }
    var values: UnsafeRawBufferPointer { bytes(entries[place].values) }

    var run: Int { entries[place].run }
    var types: EntryTypes? { entries[place].types }

    /// Counts from the current entry.
    subscript(offset: Int) -> View {
        let entry = entries[place + offset]
        return View(values: bytes(entry.values), document: bytes(entry.document), run: entry.run, types: entry.types)
    }

    var byteCount: Int { arena.byteCount + entries.count * MemoryLayout<Entry>.stride }
    var lastValues: UnsafeRawBufferPointer { bytes(entries[entries.count - 1].values) }

    private func bytes(_ range: Range<Int>) -> UnsafeRawBufferPointer { arena.bytes(at: range.lowerBound, count: range.count) }

    /// Reads the blocks of the next `count` documents in parallel.
    func loadBlocks(_ count: Int, _ engine: Engine, at lsn: LSN) {
        engine.loadBlocks(min(count, self.count), at: lsn) { bytes(entries[place + $0].document) }
    }

    mutating func pass(_ count: Int = 1) { place += count }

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
        entries.append(Entry(document: start..<end, values: end..<arena.byteCount, types: EntryTypes(entry: value)))
        return true
    }

    /// Entries of the primary index have no values.
    mutating func append(_ entry: View) {
        let (start, end) = (arena.append(entry.document), arena.append(entry.values))
        entries.append(Entry(document: start..<end, values: end..<arena.byteCount, run: entry.run, types: entry.types))
    }

    mutating func append(_ other: borrowing IndexBatch, from start: Int) {
        for offset in start..<other.count { append(other[offset]) }
    }

    /// Keeps the first of consecutive entries of one document.
    mutating func removeAdjacentDuplicates() {
        var previous = UnsafeRawBufferPointer.none
        filter { !areEqual(exchange(&previous, with: $0.document), $0.document) }
    }

    mutating func truncate(to count: Int) { entries.removeSubrange((place + count)...) }

    mutating func sortByDocument(_ offsets: Range<Int>, isDescending: Bool) {
        guard offsets.count > 1 else { return }
        let (all, range) = (bytes(0..<arena.byteCount), place + offsets.lowerBound..<place + offsets.upperBound)
        entries[range].sort { isBelow(.init(rebasing: all[$0.document]), .init(rebasing: all[$1.document])) }
        if isDescending { entries[range].reverse() }
    }

    /// Removes the last entries, not before `start`, whose values begin with `prefix`.
    mutating func removeLast(from start: Int, beginningWith prefix: ArraySlice<UInt8>) {
        while count > start, lastValues.starts(with: prefix) { entries.removeLast() }
    }

    /// Removes the entries after the current one whose values begin with `prefix`.
    mutating func removeNext(beginningWith prefix: ArraySlice<UInt8>) {
        var end = place + 1
        while end < entries.count, bytes(entries[end].values).starts(with: prefix) { end += 1 }
        entries.removeSubrange(place + 1..<end)
    }

    /// Keeps the entries for which `isKept` returns true, and calls it in their order.
    mutating func filter<Failure: Error>(
        _ isKept: (View) throws(Failure) -> Bool
    ) throws(Failure) {
        var end = place
        for position in place..<entries.count where try isKept(self[position - place]) {
            entries[end] = entries[position]
            end += 1
        }
        entries.removeSubrange(end...)
    }

    /// From `start` on, reverses each group of entries that are equal in the first `length` bytes
    /// of their values.
    mutating func reverseTies(from start: Int, _ length: (UnsafeRawBufferPointer) -> Int) {
        var first = place + start
        while first < entries.count {
            let values = bytes(entries[first].values)
            let prefix = UnsafeRawBufferPointer(rebasing: values[..<length(values)])
            var end = first + 1
            while end < entries.count, areEqual(.init(rebasing: bytes(entries[end].values).prefix(prefix.count)), prefix) {
                end += 1
            }
            if end - first > 1 { entries[first..<end].reverse() }
            first = end
        }
    }

    /// Whether the keys of the next `count` documents all ascend, or all descend.
    func isSorted(_ count: Int, isDescending: Bool) -> Bool {
        (1..<max(1, count)).allSatisfy { compareKeys(self[$0 - 1].document, self[$0].document) * (isDescending ? -1 : 1) < 0 }
    }

    /// Looks up the documents of the next entries.
    func lookUp(_ count: Int, in engine: Engine, at lsn: LSN, into documents: inout MultiGet) {
        documents.lookUp(count, in: engine, at: lsn) { bytes(entries[place + $0].document) }
    }
}
