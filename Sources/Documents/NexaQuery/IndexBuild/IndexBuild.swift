import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire

/// Writes the index entries of the documents that are older than the index, while other writes continue.
///
///     scan ──► entries of some hundred documents ──► latches of these documents ──► unchanged? ──► commit, with the position
///
/// A document that was written after the index was created has its entries already (`Index.hasEntries`). The build skips it, and
/// also the documents that change between the scan and the latches. Each commit stores the position of the build: after a
/// restart, or on a new leader, the build continues there. Helpers may compute entries ahead of it (`ParallelScan`).
/// Confined to one thread.
package final class IndexBuild {
    /// The most documents of one record: enough that the cost of a record hardly matters, and few enough that writers hardly wait
    /// for their latches.
    private static let documentCountMax = 256
    private static let entryByteCountMax = 512 << 10
    /// The bytes of documents after which a step ends, so that it takes milliseconds.
    private static let documentByteCountMax: Int = 4 << 20
    /// What an entry takes beside its values and its document's key.
    private static let entryOverheadByteCount: Int = 32
    /// The documents after which a new scan begins, because a scan keeps its memtable and its snapshot. Not more often,
    /// because a seek sorts all keys that were written to the memtable before it, and the new entries are among them.
    private static let iteratorDocumentCountMax = 1 << 16
    /// Documents after which the entries get a memtable of their own.
    private static let massDocumentCount = 1 << 14

    private struct Found {
        var key: Range<Int>
        var hash: UInt64
        var lsn: LSN
        var types: EntryTypes
        var fanOut: FanOut.Lists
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
    /// The scan, at the document after `position`. It may show an old state: `commit` skips the documents that have changed
    /// since.
    private var documents: MatchScan?
    /// Holds the memory of helpers, which the build does without rather than wait for it.
    private let scanContext: WorkContext
    /// The position that the scan reads, or that of the build's last commit if no other writer has committed since.
    private var quietLSN: LSN = 0
    private var isMass = false
    /// As `IndexValues.notes`.
    private var notes: UInt8 = 0

    /// Continues where the notes of the index say that an earlier build ended.
    package init(_ store: DocumentStore, _ index: Index, parallelism: Parallelism? = nil) throws(DocumentError) {
        scanContext = WorkContext(store.memory, .restartable)
        scanContext.parallelism = parallelism
        self.store = store
        self.index = index
        memory = JobMemory(store.memory, for: "The index build")
        reader = store.engine.makeReader()
        position = try index.note(.position, reader, at: .max)
        index.pass(through: position, in: store.engine.epoch)
        for note in IndexNote.facts where try index.note(note, reader, at: .max) != nil { notes |= note.rawValue }
    }

    /// Processes the next documents. True when there are no more, or when the index no longer has to be built.
    /// Does nothing while `memory` is waiting.
    package func step() throws(DocumentError) -> Bool {
        guard index.state == .building, let collection = store.catalog.view.collection(id: index.header.collectionID),
            collection.has(index)
        else { return true }
        defer { reader.release() }
        if memory.isWaiting { return false }
        // Most of a step lies outside the scan, whose own measurements are too short.
        let meter: CoreMeter? = scanContext.parallelism.map { _ in CoreMeter() }
        defer { if meter?.isContended == true { scanContext.parallelism?.threads.report(isContended: true) } }
        do throws(DocumentError) {
            let isAtEnd = try scan(collection)
            // The entries exist in the arena and in the batch, and both grow by doubling.
            guard try memory.reserve((128 << 10) + 2 * (arena.byteCount + entryByteCount)) else {
                free()
                return false
            }
            try commit(collection)
            guard isAtEnd else { return false }
            park()
            try store.catalog.finishIndex(index, .ready)
        } catch  where error.code == .duplicate || error.code == .tooLarge || error.code == .badRequest {
            // One of two documents with the same value may have expired. If so it is removed, and the build continues.
            let keys = error.details.compactMap(\.value.stringValue).map { Array($0.utf8) }
            park()
            if try store.makeWorker().purgeExpired(keys, of: collection, transaction: nil) > 0 { return false }
            try store.catalog.finishIndex(index, .failed(error.message))
        }
        return true
    }

    /// Releases the engine's memory between two steps.
    package func park() {
        documents = nil
        scanContext.finish()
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
        if (documents?.scannedCount ?? .max) >= Self.iteratorDocumentCountMax { try beginScan(collection) }
        if documents!.isDivisible(scanContext) {
            documents!.divide(store.engine, scanContext) {
                [index] (_: WorkContext) throws(DocumentError) -> (CompiledFilter, (any MorselEncoder)?) in
                (try CompiledFilter.compile(.none), try IndexEncoder(index))
            }
        }
        let prefix: [UInt8] = collection.keySpace.lower
        var clock = StepClock(StepBudget(nanoseconds: .max), deadline: nil)
        var documentByteCount: Int = 0
        let outcome: StepOutcome = try documents!.each(
            &clock, scanContext, replaying: { replay($0, prefix) },
            { document throws(DocumentError) in
                documentByteCount += document.bytes.count
                let outcome: StepOutcome? = try take(document, prefix)
                return documentByteCount > Self.documentByteCountMax ? .full : outcome
            })
        return outcome == .done
    }

    private func beginScan(_ collection: Collection) throws(DocumentError) {
        let range = KeyRange(lower: position.map(KeyRange.successor))
        let scan = CollectionScan(store.engine, collection, range: range, atLeast: store.engine.appliedLSN)
        quietLSN = scan.lsn
        let plan = QueryPlan(access: .collection, order: .none, isFiltered: false)
        documents = MatchScan(.collection(scan), of: collection, try CompiledFilter.compile(.none), plan, nil)
    }

    private func take(_ document: DocumentView, _ prefix: [UInt8]) throws(DocumentError) -> StepOutcome? {
        let first = entries.count
        if document.lsn <= index.start {
            do throws(DocumentError) { try values.load(document.bytes, flags: document.flags, index) } catch {
                let key = DocumentKey(bytes: document.key)
                throw DocumentError(
                    error.code, "Document '\(key)': \(error.message)", details: [.init("id", key.value)] + error.details)
            }
            for place in 0..<values.count { addEntry(values[place], of: document.key) }
            notes |= values.notes
        }
        return addDocument(prefix, document.key, lsn: document.lsn, values.types, fanOut: values.fanOut, firstEntry: first)
    }

    /// As `take`, for a record of `IndexEncoder`.
    private func replay(_ record: UnsafeRawBufferPointer, _ prefix: [UInt8]) -> StepOutcome? {
        var fields = UnsafeRawBufferPointer(rebasing: record[IndexEncoder.headerByteCount...])
        let (key, first): (UnsafeRawBufferPointer, Int) = (fields.takeField(), entries.count)
        while !fields.isEmpty { addEntry(fields.takeField(), of: key) }
        notes |= record[17]
        let types = EntryTypes(
            fields: record.loadUnaligned(fromByteOffset: 8, as: UInt64.self), flags: DocumentFlags(rawValue: record[16]))
        return addDocument(
            prefix, key, lsn: record.loadUnaligned(as: LSN.self), types,
            fanOut: record.loadUnaligned(fromByteOffset: 20, as: FanOut.Lists.self), firstEntry: first)
    }

    private func addEntry(_ values: UnsafeRawBufferPointer, of key: UnsafeRawBufferPointer) {
        let start = arena.append(values)
        entries.append(start..<arena.byteCount)
        entryByteCount += values.count + Collection.prefixByteCount + key.count + Self.entryOverheadByteCount
    }

    /// Returns `full` if the step has enough for its record.
    private func addDocument(
        _ prefix: [UInt8], _ key: UnsafeRawBufferPointer, lsn: LSN, _ types: EntryTypes, fanOut: FanOut.Lists, firstEntry: Int
    )
        -> StepOutcome?
    {
        let start: Int = prefix.withUnsafeBytes { arena.append($0) }
        _ = arena.append(key)
        let range: Range<Int> = start..<arena.byteCount
        found.append(
            Found(
                key: range, hash: DocumentWorker.hash(bytes(range)), lsn: lsn, types: types, fanOut: fanOut,
                entries: firstEntry..<entries.count))
        return found.count == Self.documentCountMax || entryByteCount > Self.entryByteCountMax ? .full : nil
    }

    /// Writes the collected entries, except those of documents that have changed meanwhile.
    private func commit(_ collection: Collection) throws(DocumentError) {
        guard let last = found.last else { return }
        if !isMass, documentCount >= Self.massDocumentCount {
            isMass = true
            do throws(StorageError) { try store.engine.beginMemTable() } catch { throw DocumentError(error) }
        }
        let passed = Array(bytes(last.key).dropFirst(Collection.prefixByteCount))
        // A writer checks the values of a unique index, and commits, under this latch. It is taken after those of the documents.
        let unique: [UInt64] = index.definition.isUnique ? [UInt64(index.id)] : []
        try store.engine.latches.withLatches(found.map(\.hash)) { () throws(DocumentError) in
            try store.uniqueLatches.withLatches(unique) { () throws(DocumentError) in
                // An entry that is written after the index was dropped would never be removed.
                guard index.state == .building, collection.has(index)
                else { return }
                batch.removeAll()
                // A write to one of these documents takes its position in the log before it releases the latch. So none of them
                // has changed if the newest position is still that of the scan.
                let isQuiet = store.engine.newestLSN == quietLSN
                var owners: [[UInt8]: Int] = [:]
                var overflowed = index.fanOut.overflowed(in: store.engine.epoch)
                for place in found.indices where !found[place].entries.isEmpty {
                    if !isQuiet, try !isUnchanged(found[place]) { continue }
                    let key = UnsafeRawBufferPointer(rebasing: bytes(found[place].key)[Collection.prefixByteCount...])
                    if case let lists = found[place].fanOut & ~overflowed, lists != 0 {
                        overflowed |= index.fanOut.write(from: 0, to: lists, of: key, to: batch)
                    }
                    for entry in found[place].entries {
                        let values = bytes(entries[entry])
                        if index.definition.isUnique { try checkIsFree(values, key, place, &owners) }
                        IndexEntry.put(values, found[place].types, of: key, in: index, to: batch)
                    }
                }
                let notes = IndexNote.facts.filter { self.notes & $0.rawValue != 0 }
                for note in notes where !index.hasNoted(note, in: store.engine.epoch) {
                    try index.put(fact: note, reader, to: batch)
                }
                IndexNote.position.put(passed, of: index, to: batch)
                // These thousands of records are not synced one by one. A record that is lost takes its note of the position with
                // it, and the record that makes the index ready is synced, with all records before it.
                do throws(StorageError) {
                    let lsn = try store.engine.commit(batch, durability: .os)
                    if lsn == quietLSN + 1 { quietLSN = lsn }
                } catch { throw DocumentError(error) }
                for note in notes { index.didNote(note, in: store.engine.epoch) }
                index.fanOut.didOverflow(overflowed, in: store.engine.epoch)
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
        var other: DocumentKey?
        if let owner = owners.updateValue(place, forKey: entryKey) {
            other = DocumentKey(bytes: bytes(found[owner].key)[Collection.prefixByteCount...])
        } else {
            do throws(StorageError) {
                other = try entryKey.span.withUnsafeBytes { entryKey throws(StorageError) -> DocumentKey? in
                    let stored = try reader.get(entryKey, hash: DocumentWorker.hash(entryKey), at: .max, mayBlock: true)
                    return stored.flatMap { IndexEntry.documentKey(entryKey, $0.bytes) }.map(DocumentKey.init(bytes:))
                }
            } catch {
                throw DocumentError(error)
            }
        }
        guard let other else { return }
        throw DocumentError(
            .duplicate, "Documents '\(other)' and '\(key.idText)' have the same value, and the index is unique",
            details: [.init("id", other.value), .init("id", MessagePackValue(key: key))])
    }
}
