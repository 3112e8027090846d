import NexaStorage
import NexaWire

/// Writes the index entries of the documents that are older than the index, while other writes go on.
///
///     scan ──► entries of some hundred documents ──► latches of these documents ──► unchanged? ──► commit, with the position
///
/// A document that was written after the index was created has its entries already (`Index.hasEntries`). The build skips it, and
/// also the documents that change between the scan and the latches. Each commit stores the position of the build: after a
/// restart, or on a new leader, the build goes on there. Confined to one thread.
package final class IndexBuild {
    /// The most documents of one record: enough that the cost of a record hardly matters, and few enough that writers hardly wait
    /// for their latches.
    private static let documentCountMax = 256
    private static let entryByteCountMax = 512 << 10
    /// The bytes of documents after which a step ends, so that it takes milliseconds.
    private static let documentByteCountMax: Int = 4 << 20
    /// What an entry takes beside its values and its document's key.
    private static let entryOverheadByteCount: Int = 32
    /// The documents after which a new iterator is opened, because an iterator keeps its memtable in memory. Not more often,
    /// because a seek sorts all keys that were written to the memtable before it, and the new entries are among them.
    private static let iteratorDocumentCountMax = 1 << 16
    /// Documents after which the entries get a memtable of their own.
    private static let massDocumentCount = 1 << 14

    private struct Found {
        var key: Range<Int>
        var hash: UInt64
        var lsn: LSN
        /// The place of its entries in `entries`.
        var entries: Range<Int>
    }

    package let index: Index
    /// Documents that were passed, with or without entries, since this build began or was resumed.
    package private(set) var documentCount = 0
    package let memory: JobMemory
    private let store: DocumentStore
    private let reader: Reader
    private var batch = WriteBatch(reserve: 64 << 10)
    private var values = IndexValues()
    /// Keys of the engine, and encoded values.
    private var arena = ByteArena(capacity: 64 << 10)
    private var found: ContiguousArray<Found> = []
    private var entries: ContiguousArray<Range<Int>> = []
    /// The size of `entries` in a batch, where each repeats the key of its document.
    private var entryByteCount: Int = 0
    private var position: [UInt8]?
    /// The scan, at the document behind `position`. It may show an old state: `commit` skips the documents that have changed
    /// since.
    private var documents: EngineIterator?
    private var iteratorDocumentCount = 0
    /// The position that the iterator reads, or that of the build's last commit if no other writer has committed since.
    private var quietLSN: LSN = 0
    private var isMass = false
    private var notes: Set<IndexNote> = []

    /// Goes on where the notes of the index say that an earlier build ended.
    package init(_ store: DocumentStore, _ index: Index) throws(DocumentError) {
        self.store = store
        self.index = index
        memory = JobMemory(store.memory, for: "The index build")
        reader = store.engine.makeReader()
        position = try index.note(.position, reader, at: .max)
        index.pass(through: position, in: store.engine.epoch)
        for note in [IndexNote.hasArrays, .hasCutValues] where try index.note(note, reader, at: .max) != nil {
            notes.insert(note)
        }
    }

    /// Processes the next documents. True when there are no more, or when the index no longer has to be built.
    /// Does nothing while `memory` is waiting.
    package func step() throws(DocumentError) -> Bool {
        guard index.state == .building, let collection = store.catalog.view.collection(id: index.collectionID),
            collection.indexes.contains(where: { $0 === index })
        else { return true }
        defer { reader.release() }
        if memory.isWaiting { return false }
        do throws(DocumentError) {
            let isAtEnd = try scan(collection)
            // The entries exist in the arena and in the batch, and both grow by doubling.
            guard try memory.reserve((128 << 10) + 2 * (arena.byteCount + entryByteCount)) else {
                free()
                return false
            }
            try commit(collection)
            guard isAtEnd else { return false }
            try store.catalog.finishIndex(index, .ready)
        } catch  where error.code == .duplicate || error.code == .tooLarge {
            // One of two documents with the same value may have expired. If so it is removed, and the build goes on.
            let keys = error.details.compactMap(\.value.stringValue).map { Array($0.utf8) }
            if try store.makeWorker().removeEnded(keys, of: collection) > 0 {
                documents = nil
                return false
            }
            try store.catalog.finishIndex(index, .failed(error.message))
        }
        return true
    }

    /// Releases the engine's memory between two steps.
    package func park() {
        documents = nil
        reader.release()
    }

    /// Discards the collected entries: the next scan reads their documents again.
    private func free() {
        park()
        arena.removeAll(keeping: 0)
        entries = []
        batch = WriteBatch(reserve: 256)
        values = IndexValues()
    }

    /// Collects the entries of the next documents; true at the end of the collection.
    private func scan(_ collection: Collection) throws(DocumentError) -> Bool {
        arena.removeAll()
        found.removeAll(keepingCapacity: true)
        entries.removeAll(keepingCapacity: true)
        entryByteCount = 0
        var documentByteCount: Int = 0
        let documents = try openDocuments(collection)
        while documents.isValid {
            if found.count == Self.documentCountMax || entryByteCount > Self.entryByteCountMax { return false }
            if documentByteCount > Self.documentByteCountMax { return false }
            documentByteCount += documents.value.count
            try take(documents)
            iteratorDocumentCount += 1
            do throws(StorageError) { try documents.next() } catch { throw DocumentError(error) }
        }
        return true
    }

    private func openDocuments(_ collection: Collection) throws(DocumentError) -> EngineIterator {
        if let documents, iteratorDocumentCount < Self.iteratorDocumentCountMax { return documents }
        let space = collection.keySpace
        let lower = position.map { space.lower + $0 + [0] } ?? space.lower
        quietLSN = store.engine.appliedLSN
        let opened = reader.makeIterator(lowerBound: lower, upperBound: space.upper, at: quietLSN)
        opened.releaseUnneededMemTables()
        do throws(StorageError) { try opened.seekToFirst() } catch { throw DocumentError(error) }
        (documents, iteratorDocumentCount) = (opened, 0)
        return opened
    }

    private func take(_ documents: EngineIterator) throws(DocumentError) {
        let engineKey = documents.key
        guard let document = DocumentView(key: DocumentWorker.documentKey(engineKey), value: documents.value, lsn: documents.lsn)
        else {
            throw QueryCursor.damage(DocumentWorker.documentKey(engineKey))
        }
        let first = entries.count
        if document.lsn <= index.start {
            do throws(DocumentError) { try values.load(document.bytes, index) } catch {
                let key = document.key.text
                throw DocumentError(
                    error.code, "Document '\(key)': \(error.message)", details: [.init("id", .string(key))] + error.details)
            }
            for place in 0..<values.count {
                let start = arena.append(values[place])
                entries.append(start..<arena.byteCount)
                entryByteCount += arena.byteCount - start + engineKey.count + Self.entryOverheadByteCount
            }
            if values.hasArrays { notes.insert(.hasArrays) }
            if values.hasCutValues { notes.insert(.hasCutValues) }
        }
        let start = arena.append(engineKey)
        found.append(
            Found(
                key: start..<arena.byteCount, hash: DocumentWorker.hash(engineKey), lsn: document.lsn,
                entries: first..<entries.count))
    }

    /// Writes the collected entries, except those of documents that have changed meanwhile.
    private func commit(_ collection: Collection) throws(DocumentError) {
        guard let last = found.last else { return }
        if !isMass, documentCount >= Self.massDocumentCount {
            isMass = true
            do throws(StorageError) { try store.engine.beginMemTable() } catch { throw DocumentError(error) }
        }
        let stripes = Set(found.map { KeyLatches.stripe(of: $0.hash) }).sorted()
        let passed = Array(bytes(last.key).dropFirst(Collection.prefixByteCount))
        // A writer checks the values of a unique index, and commits, under this latch. It is taken after those of the documents.
        let unique = index.definition.isUnique ? [KeyLatches.stripe(of: UInt64(index.id))] : []
        try store.engine.latches.withLatches(stripes) { () throws(DocumentError) in
            try store.uniqueLatches.withLatches(unique) { () throws(DocumentError) in
                // An entry that is written after the index was dropped would never be removed.
                guard !collection.isDropped, index.state == .building, collection.indexes.contains(where: { $0 === index })
                else { return }
                batch.removeAll()
                // A write to one of these documents takes its position in the log before it releases the latch. So none of them
                // has changed if the newest position is still that of the scan.
                let isQuiet = store.engine.newestLSN == quietLSN
                var owners: [[UInt8]: Int] = [:]
                for place in found.indices where !found[place].entries.isEmpty {
                    if !isQuiet, try !isUnchanged(found[place]) { continue }
                    let key = UnsafeRawBufferPointer(rebasing: bytes(found[place].key)[Collection.prefixByteCount...])
                    for entry in found[place].entries {
                        let values = bytes(entries[entry])
                        if index.definition.isUnique { try checkIsFree(values, key, place, &owners) }
                        IndexEntry.put(values, of: key, in: index, to: batch)
                    }
                }
                for note in notes where !index.hasNoted(note, in: store.engine.epoch) { note.put([], of: index, to: batch) }
                IndexNote.position.put(passed, of: index, to: batch)
                // These thousands of records are not synced one by one. A record that is lost takes its note of the position with
                // it, and the record that makes the index ready is synced, with all records before it.
                do throws(StorageError) {
                    let lsn = try store.engine.commit(batch, durability: .os)
                    if lsn == quietLSN + 1 { quietLSN = lsn }
                } catch { throw DocumentError(error) }
                for note in notes { index.didNote(note, in: store.engine.epoch) }
                index.pass(through: passed, in: store.engine.epoch)
            }
        }
        position = passed
        documentCount += found.count
    }

    private func bytes(_ range: Range<Int>) -> UnsafeRawBufferPointer { arena.bytes(at: range.lowerBound, count: range.count) }

    private func isUnchanged(_ document: Found) throws(DocumentError) -> Bool {
        do throws(StorageError) {
            return try reader.get(bytes(document.key), hash: document.hash, at: .max, mayBlock: true)?.lsn == document.lsn
        } catch {
            throw DocumentError(error)
        }
    }

    /// DUPLICATE, which names both documents, if another one has the same value.
    private func checkIsFree(
        _ values: UnsafeRawBufferPointer, _ key: UnsafeRawBufferPointer, _ place: Int, _ owners: inout [[UInt8]: Int]
    ) throws(DocumentError) {
        let entryKey = IndexEntry.withKey(values, .none, index.id) { Array($0) }
        var other: String?
        if let owner = owners.updateValue(place, forKey: entryKey) {
            other = UnsafeRawBufferPointer(rebasing: bytes(found[owner].key)[Collection.prefixByteCount...]).text
        } else {
            do throws(StorageError) {
                other = try entryKey.span.withUnsafeBytes { entryKey throws(StorageError) -> String? in
                    let stored = try reader.get(entryKey, hash: DocumentWorker.hash(entryKey), at: .max, mayBlock: true)
                    return stored.flatMap { IndexEntry.documentKey(entryKey, $0.bytes)?.text }
                }
            } catch {
                throw DocumentError(error)
            }
        }
        guard let other else { return }
        throw DocumentError(
            .duplicate, "Documents '\(other)' and '\(key.text)' have the same value, and the index is unique",
            details: [.init("id", .string(other)), .init("id", .string(key.text))])
    }
}
