import CSupport
import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// The changes of a request, put together as one record of the log. Only this type writes documents into a batch.
///
///     splice the new document ─► put(key, old) ──┐
///                                                ├─► document · note for readers of the log · entries of indexes ─► commit
///                               delete(key, old) ┘
///
/// Every change of a document is made here, together with the document that it replaces. So `put` and `delete` write the index
/// entries and the note into the same record: after a crash and on followers, either all of them are there or none.
///
/// A change that was added before the latch of its key was taken is valid only if `Catalog.indexVersion` is still the same under
/// the latch.
///
/// A document in the batch is named by its place, because the bytes move as the batch grows. Reused from request to request by
/// one worker.
package struct ChangeSet: ~Copyable {
    /// The record that is put together.
    package let batch = WriteBatch(reserve: 4096)
    /// The new document of the next `put`.
    package var splice = DocumentSplice()
    let indexes: IndexChanges

    private let budget: WriteBudget
    private let timeTexts = TimeTexts()

    init(_ store: DocumentStore, _ budget: WriteBudget = WriteBudget()) {
        self.budget = budget
        indexes = IndexChanges(store, budget)
    }

    package var isEmpty: Bool { batch.count == 0 }

    @inline(__always)
    package func removeAll() {
        batch.removeAll()
        budget.free(.record)
        budget.free(.compression)
        if !indexes.isEmpty { indexes.removeAll() }
    }

    /// Stores the spliced document and answers its place. `old` is the document that is stored under the key when the batch
    /// commits, nil if there is none: its time of creation is kept. `now` is the current time as text, and `times`,
    /// which are resolved, take the place of the usual ones. Without `addsEntries` the caller adds the index entries. `validates` is false for a document that will not be
    /// committed, or is restored.
    @inline(__always)
    package func put(
        _ engineKey: UnsafeRawBufferPointer, in collection: Collection, replacing old: DocumentView?, flags: DocumentFlags,
        at now: UnsafeRawPointer, times: SuppliedTimes = SuppliedTimes(), note: ContiguousArray<UInt8> = [],
        isUpdate: Bool = false, addsEntries: Bool = true, validates: Bool = true, transaction: Transaction?
    ) throws(DocumentError) -> Range<Int> {
        assert(collection.owns(engineKey))
        let key = DocumentWorker.documentKey(engineKey)
        let byteCount = splice.valueByteCount(key: key)
        guard byteCount <= DocumentSplice.documentByteCountMax else {
            throw DocumentError(
                .tooLarge, "The document has \(byteCount) bytes, more than the limit of \(DocumentSplice.documentByteCountMax)")
        }
        var flags = flags
        var createdAt = now
        var updatedAt = now
        if let old {
            guard let layout = StoredLayout(old.bytes) else { throw StoredLayout.damage(old) }
            flags.insert(.replaced)
            createdAt = UnsafeRawPointer(old.bytes.baseAddress! + layout.createdAtOffset)
            // If the clock was set back, `_updated_at` is still not before `_created_at`. The texts sort by time.
            if memcmp(now, createdAt, TimestampFormatter.byteCount) < 0 { updatedAt = createdAt }
        }
        if !times.isEmpty { (createdAt, updatedAt) = timeTexts.texts(of: times, created: old == nil ? nil : createdAt, now: now) }
        try budget.reserveRecord(batch.byteCount + note.count + engineKey.count + byteCount)
        try budget.spend(byteCount >> 10)
        let before = batch.mark
        if let old, collection.hasBeforeImages {
            try addImage(old, beside: note.count + engineKey.count + byteCount, transaction)
        }
        if updatedAt != now {
            try addDatedNote(note, isUpdate: isUpdate, key, replacing: old, at: now, transaction)
        } else if !note.isEmpty {
            note.withUnsafeBytes { batch.note($0) }
        }
        batch.put(key: engineKey, valueByteCount: byteCount) { target in
            splice.write(to: target, flags: flags, key: key, createdAt: createdAt, updatedAt: updatedAt)
        }
        let place = batch.byteCount - byteCount..<batch.byteCount
        if collection.hasValidator, validates { try validate(document(at: place, engineKey), old, collection, orUndoTo: before) }
        if addsEntries, collection.hasEntries {
            do throws(DocumentError) {
                try indexes.put(value(at: place), key, replacing: old, in: collection, to: batch, transaction: transaction)
            } catch {
                batch.truncate(to: before)
                throw error
            }
        }
        return place
    }

    /// Readers of the log date a write by its `_updated_at`, unless its note has a time. A transaction
    /// adds these notes when it commits.
    @inline(never)
    private func addDatedNote(
        _ changed: ContiguousArray<UInt8>, isUpdate: Bool, _ key: UnsafeRawBufferPointer, replacing old: DocumentView?,
        at now: UnsafeRawPointer, _ transaction: Transaction?
    ) throws(DocumentError) {
        // An update of the times alone marks no field, but is no replacement.
        let note: ContiguousArray<UInt8> = isUpdate && changed.isEmpty && old != nil ? [0] : changed
        if let transaction {
            transaction.hasOtherTimes = true
            if !note.isEmpty { note.withUnsafeBytes { batch.note($0) } }
            return
        }
        let microseconds: Int64 = timeTexts.microseconds(of: now)
        guard let old else { return withUnsafeBytes(of: ChangeNote.restoredWords(at: microseconds)) { batch.note($0) } }
        let byteCount: Int = splice.valueByteCount(key: key)
        // The copy, and the note of its difference.
        try budget.reserve(.record, batch.byteCount + 2 * byteCount + old.bytes.count)
        withUnsafeTemporaryAllocation(byteCount: byteCount, alignment: 1) { room in
            let value = UnsafeMutableRawBufferPointer(rebasing: room[..<byteCount])
            splice.write(to: value, flags: [], key: key, createdAt: now, updatedAt: now)
            Self.datedNote(note, from: old, to: UnsafeRawBufferPointer(value), at: microseconds).withUnsafeBytes {
                batch.note($0)
            }
        }
    }

    /// The note of the change from `old` to the stored `value`, with the time of the write. Without
    /// `note`, the documents are compared, and the change is a replacement unless `isUpdate`.
    private static func datedNote(
        _ note: ContiguousArray<UInt8>, isUpdate: Bool = false, from old: DocumentView?, to value: UnsafeRawBufferPointer,
        at microseconds: Int64
    ) -> ContiguousArray<UInt8> {
        guard let old else { return ChangeNote.restored(at: microseconds) }
        let new = UnsafeRawBufferPointer(rebasing: value[1...])
        return ChangeNote.restored(
            at: microseconds, behind: note.isEmpty ? ChangeNote.difference(from: old.bytes, to: new) : note,
            fieldCount: (FieldWalk(new)?.fieldCount ?? 3) - 3, isReplacement: note.isEmpty && !isUpdate)
    }

    /// The statements of a transaction add none: its commit writes the documents again.
    @inline(never)
    private func addImage(_ old: DocumentView, beside byteCount: Int, _ transaction: Transaction?) throws(DocumentError) {
        guard transaction == nil else { return }
        try budget.reserveRecord(batch.byteCount + BeforeImage.byteCount(of: old) + byteCount)
        BeforeImage.add(old, to: batch)
    }

    @inline(never)
    private func validate(
        _ document: DocumentView, _ old: DocumentView?, _ collection: Collection, orUndoTo mark: WriteBatch.Mark
    ) throws(DocumentError) {
        do throws(DocumentError) { try collection.validator?.check(document, replacing: old, budget) } catch {
            batch.truncate(to: mark)
            throw error
        }
    }

    /// Stores the final version of a coalesced batch or a transaction. Without a note, readers of the log see a replacement.
    /// `isUpdate`: the note is the difference from `old`. `microseconds`: the time of the write, if
    /// `_updated_at` may be another.
    func put(
        _ engineKey: UnsafeRawBufferPointer, value: UnsafeRawBufferPointer, in collection: Collection,
        replacing old: DocumentView?, note: UnsafeRawBufferPointer = .none, isUpdate: Bool = false, at microseconds: Int64? = nil,
        transaction: Transaction?
    ) throws(DocumentError) {
        if let microseconds, transaction == nil {
            let own: ContiguousArray<UInt8> = isUpdate ? [] : ContiguousArray<UInt8>(note)
            let dated: ContiguousArray<UInt8> = Self.datedNote(own, isUpdate: isUpdate, from: old, to: value, at: microseconds)
            return try dated.span.withUnsafeBytes { note throws(DocumentError) in
                try put(engineKey, value: value, in: collection, replacing: old, note: note, transaction: nil)
            }
        }
        if isUpdate, let old {
            let note = ChangeNote.difference(from: old.bytes, to: UnsafeRawBufferPointer(rebasing: value[1...]))
            return try note.span.withUnsafeBytes { note throws(DocumentError) in
                try put(engineKey, value: value, in: collection, replacing: old, note: note, transaction: transaction)
            }
        }
        try budget.reserveRecord(batch.byteCount + note.count + engineKey.count + value.count)
        if let old, collection.hasBeforeImages {
            try addImage(old, beside: note.count + engineKey.count + value.count, transaction)
        }
        if !note.isEmpty { batch.note(note) }
        let flags = DocumentFlags(rawValue: value[0])
        batch.put(key: engineKey, valueByteCount: value.count) { target in
            target.copyMemory(from: value)
            target[0] = (old == nil ? flags.subtracting(.replaced) : flags.union(.replaced)).rawValue
        }
        guard collection.hasEntries else { return }
        let stored: UnsafeRawBufferPointer = self.value(at: batch.byteCount - value.count..<batch.byteCount)
        try indexes.put(
            stored, DocumentWorker.documentKey(engineKey), replacing: old, in: collection, to: batch, transaction: transaction)
    }

    /// Removes `old`, which is stored under the key, and notes the time of the delete for readers of the log.
    package func delete(
        _ engineKey: UnsafeRawBufferPointer, in collection: Collection, _ old: DocumentView, at microseconds: Int64,
        transaction: Transaction?
    ) throws(DocumentError) {
        assert(collection.owns(engineKey) && areEqual(old.key, DocumentWorker.documentKey(engineKey)))
        try budget.reserveRecord(batch.byteCount + engineKey.count)
        if collection.hasBeforeImages { try addImage(old, beside: engineKey.count, transaction) }
        withUnsafeBytes(of: ChangeNote.time(microseconds)) { batch.note($0) }
        batch.delete(key: engineKey)
        if collection.hasEntries { try indexes.delete(old, in: collection, from: batch, transaction: transaction) }
    }

    /// The document at a place that `put` answered; valid until the next change.
    @inline(__always)
    package func document(at place: Range<Int>, _ engineKey: UnsafeRawBufferPointer, lsn: LSN = 0) -> DocumentView {
        let value = value(at: place)
        return DocumentView(
            key: DocumentWorker.documentKey(engineKey), bytes: UnsafeRawBufferPointer(rebasing: value[1...]),
            flags: DocumentFlags(rawValue: value[0]), lsn: lsn)
    }

    /// The stored value at a place, flags included; valid until the next change.
    package func value(at place: Range<Int>) -> UnsafeRawBufferPointer { UnsafeRawBufferPointer(rebasing: batch.bytes[place]) }
}
