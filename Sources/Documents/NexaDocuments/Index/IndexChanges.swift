import NexaDocumentModel
import NexaStorage
import NexaTable
import NexaWire

/// Updates the indexes of a collection for a change of a document: removes the entries that only the old version has, and adds
/// those that only the new one has. Entries that both have are written only if their types differ.
final class IndexChanges {
    /// What `put` and `delete` do. All but the first are the passes of a coalesced batch.
    enum Pass {
        case write
        /// Makes all checks and tracks unique values, but writes no entry.
        case check
        /// Writes only the removals from unique indexes.
        case removeUnique
        /// Writes the other entries, without checks.
        case writeChecked
    }

    var pass: Pass = .write
    /// The secondary entries of replaced documents are gone. `put` still needs those documents, to
    /// accept a value that has not changed.
    var hasRemovedOldEntries = false
    private let budget: WriteBudget
    private let old: IndexValues
    private let new: IndexValues
    private let store: DocumentStore
    /// By `IndexHeader.methodPosition`; empty until an index needs one.
    private var writers: [(any IndexWriter)?] = []
    let unique: UniqueValues
    /// The notes that the batch writes. They hold once it is committed.
    private var notes: [(index: Index, note: IndexNote)] = []
    /// Likewise for `FanOut`.
    private var overflows: [(index: Index, lists: FanOut.Lists)] = []
    /// The collections whose jobs the commit wakes.
    private var written: [Collection] = []

    private let engine: Engine

    init(_ store: DocumentStore, _ budget: WriteBudget) {
        self.budget = budget
        old = IndexValues((budget, .oldEntries))
        new = IndexValues((budget, .newEntries))
        engine = store.engine
        unique = UniqueValues(store)
        self.store = store
    }

    private(set) var isEmpty = true

    func removeAll() {
        unique.removeAll()
        budget.free(.uniqueValues)
        notes.removeAll()
        if !overflows.isEmpty { overflows.removeAll() }
        if !written.isEmpty { written.removeAll(keepingCapacity: written.count < 16) }
        for writer in writers { writer?.endBatch(isCommitted: false) }
        isEmpty = true
    }

    /// Called for each collection that the batch changes.
    @inline(__always)
    func noteWrite(to collection: Collection) {
        isEmpty = false
        if collection.hasTTL || collection.hasDelegatedIndexes, written.last !== collection { written.append(collection) }
    }

    /// Releases memory.
    func releaseReader() { unique.releaseReader() }

    func release() {
        removeAll()
        trim()
        unique.release()
    }

    /// Frees the values of a document with large arrays.
    func trim() {
        old.trim()
        new.trim()
        for writer in writers { writer?.trim() }
    }

    /// Adds the entries of a document to `batch`, which holds the document as `value`. If this throws, the caller has to truncate
    /// the batch to where it was before the document; nothing else has changed then.
    /// A transaction gets only the entries that its queries may read; COMMIT derives all of them anew.
    func put(
        _ value: UnsafeRawBufferPointer, _ key: UnsafeRawBufferPointer, replacing replaced: DocumentView?,
        in collection: Collection,
        to batch: WriteBatch, transaction: Transaction?
    ) throws(DocumentError) {
        noteWrite(to: collection)
        unique.begin()
        let (noteCount, overflowCount) = (notes.count, overflows.count)
        do throws(DocumentError) {
            try putEntries(value, key, replacing: replaced, in: collection, to: batch, transaction: transaction)
        } catch {
            unique.undo()
            notes.removeLast(notes.count - noteCount)
            overflows.removeLast(overflows.count - overflowCount)
            throw error
        }
    }

    private func putEntries(
        _ value: UnsafeRawBufferPointer, _ key: UnsafeRawBufferPointer, replacing replaced: DocumentView?,
        in collection: Collection,
        to batch: WriteBatch, transaction: Transaction?
    ) throws(DocumentError) {
        // The bytes of the batch move as it grows, so the document is named by its offset.
        let (place, flags) = (value.baseAddress! - batch.bytes.baseAddress!, DocumentFlags(rawValue: value[0]))
        let delegated = collection.hasDelegatedIndexes ? collection.delegatedIndexes : []
        for index in delegated where pass != .writeChecked {
            let document = UnsafeRawBufferPointer(rebasing: value[1...])
            try writer(of: index).check(document, replacing: replaced?.bytes, in: index, of: collection)
        }
        for index in collection.keptIndexes where transaction?.maintains(index) ?? true {
            let document = UnsafeRawBufferPointer(rebasing: batch.bytes[(place + 1)..<(place + value.count)])
            var hasOldEntries = false
            if let replaced, !hasRemovedOldEntries {
                hasOldEntries = try index.hasEntries(of: replaced, unique.reader, in: engine.epoch)
            }
            if hasOldEntries, index.hasSameEntries(replaced!, document, flags: flags) { continue }
            if pass == .check, !index.definition.isUnique {
                try new.check(document, index)
                continue
            }
            if hasOldEntries {
                try new.load(document, flags: flags, index, replacing: replaced!, into: old)
            } else {
                try new.load(document, flags: flags, index)
                old.removeAll()
            }
            try write(index, key, to: batch, transaction: transaction)
            if pass == .check || new.notes == 0 { continue }
            for fact in IndexNote.facts where new.notes & fact.rawValue != 0 {
                try note(fact, of: index, to: batch, transaction: transaction)
            }
        }
        for index in delegated where index.isKept {
            let document = UnsafeRawBufferPointer(rebasing: batch.bytes[(place + 1)..<(place + value.count)])
            try writer(of: index).put(
                document, key, replacing: replaced?.bytes, in: index, writes: pass != .check && transaction == nil, to: batch)
        }
    }

    private func writer(of index: any CatalogIndex) -> any IndexWriter {
        if writers.isEmpty { writers = store.catalog.accessMethods.all.map { $0.makeWriter(store, budget) } }
        return writers[index.header.methodPosition]!
    }

    /// Removes the entries of a document.
    func delete(_ document: DocumentView, in collection: Collection, from batch: WriteBatch, transaction: Transaction?)
        throws(DocumentError)
    {
        noteWrite(to: collection)
        unique.begin()
        for index in collection.keptIndexes where pass != .check || index.definition.isUnique {
            guard transaction?.maintains(index) ?? true, try index.hasEntries(of: document, unique.reader, in: engine.epoch)
            else { continue }
            try old.load(document.bytes, index)
            new.removeAll()
            try write(index, document.key, to: batch, transaction: transaction)
        }
        guard collection.hasDelegatedIndexes else { return }
        for index in collection.delegatedIndexes where index.isKept {
            try writer(of: index).put(
                .none, document.key, replacing: document.bytes, in: index, writes: pass != .check && transaction == nil, to: batch
            )
        }
    }

    /// The pass `removeUnique` for one document. `value` is its new stored value; empty if it is deleted.
    func removeUnique(
        of document: DocumentView, replacedBy value: UnsafeRawBufferPointer, in collection: Collection, from batch: WriteBatch
    ) throws(DocumentError) {
        for index: Index in collection.keptIndexes where index.definition.isUnique {
            guard try index.hasEntries(of: document, unique.reader, in: engine.epoch) else { continue }
            try old.load(document.bytes, index)
            if value.isEmpty { new.removeAll() } else { try new.load(UnsafeRawBufferPointer(rebasing: value[1...]), index) }
            try write(index, document.key, to: batch, transaction: nil)
        }
    }

    /// To be called after the commit of the batch.
    func didCommit() {
        for (index, lists) in overflows { index.fanOut.didOverflow(lists, in: engine.epoch) }
        for (index, note) in notes { index.didNote(note, in: engine.epoch) }
        for writer in writers { writer?.endBatch(isCommitted: true) }
        for collection in written { store.catalog.activity.note(collection) }
    }

    private func write(_ index: Index, _ documentKey: UnsafeRawBufferPointer, to batch: WriteBatch, transaction: Transaction?)
        throws(DocumentError)
    {
        let isUnique = index.definition.isUnique
        let tracks: Bool = isUnique && (pass == .write || pass == .check)
        let removes: Bool = pass != .check && !(isUnique && pass == .writeChecked)
        let adds: Bool = pass == .write || pass == .writeChecked
        // A transaction does not read these notes, and its COMMIT derives them.
        if old.fanOut != new.fanOut, adds, transaction == nil { writeFanOut(index, documentKey, to: batch) }
        var (oldPlace, newPlace) = (0, 0)
        // Both are sorted.
        while oldPlace < old.count || newPlace < new.count {
            if oldPlace < old.count, newPlace < new.count, areEqual(old[oldPlace], new[newPlace]) {
                if adds, old.types != new.types {
                    try reserve(new[newPlace].count + documentKey.count, tracks: false, batch)
                    IndexEntry.put(new[newPlace], new.types, of: documentKey, in: index, replaces: true, to: batch)
                }
                oldPlace += 1
                newPlace += 1
            } else if newPlace == new.count || (oldPlace < old.count && isBelow(old[oldPlace], new[newPlace])) {
                try reserve(old[oldPlace].count + documentKey.count, tracks: tracks, batch)
                if tracks { unique.remove(old[oldPlace], in: index) }
                if removes { IndexEntry.delete(old[oldPlace], of: documentKey, in: index, from: batch) }
                oldPlace += 1
            } else {
                try reserve(new[newPlace].count + documentKey.count, tracks: tracks, batch)
                if tracks { try unique.add(new[newPlace], of: documentKey, in: index, transaction: transaction) }
                if adds { IndexEntry.put(new[newPlace], new.types, of: documentKey, in: index, to: batch) }
                newPlace += 1
            }
        }
    }

    /// The lists whose overflow is stored or in the batch.
    func overflowed(_ index: Index) -> FanOut.Lists {
        overflows.reduce(index.fanOut.overflowed(in: engine.epoch)) { $1.index === index ? $0 | $1.lists : $0 }
    }

    @inline(never)
    private func writeFanOut(_ index: Index, _ documentKey: UnsafeRawBufferPointer, to batch: WriteBatch) {
        let marked = ~overflowed(index)
        guard (old.fanOut ^ new.fanOut) & marked != 0 else { return }
        let lists = index.fanOut.write(from: old.fanOut & marked, to: new.fanOut & marked, of: documentKey, to: batch)
        if lists != 0 { overflows.append((index, lists)) }
    }

    /// Call before an entry of about `byteCount` is added or removed.
    @inline(__always)
    private func reserve(_ byteCount: Int, tracks: Bool, _ batch: WriteBatch) throws(DocumentError) {
        try budget.reserveRecord(batch.byteCount + byteCount)
        try budget.spend(tracks ? 4 : 1)
        if tracks { try budget.reserve(.uniqueValues, unique.byteCount + UniqueValues.overheadByteCount + byteCount) }
    }

    /// Adds a note to `batch`, unless it is known to be stored.
    func note(_ note: IndexNote, of index: Index, to batch: WriteBatch, transaction: Transaction?) throws(DocumentError) {
        isEmpty = false
        // A transaction's snapshot may be older than the stored note.
        guard transaction != nil || !index.hasNoted(note, in: engine.epoch),
            !notes.contains(where: { $0.index === index && $0.note == note })
        else {
            return
        }
        try index.put(fact: note, unique.reader, to: batch)
        notes.append((index, note))
    }
}
