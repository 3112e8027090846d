import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWAL
import NexaWire

/// Reads what users did out of WAL records. Records have no time of their own, but the writes in
/// them do: `_updated_at`, the notes of deletes and catalog changes, and the idempotency record.
struct RecordDecoder {
    private let expander = PayloadExpander()

    /// Calls `body` with each operation. A payload that cannot be parsed has none; replay rejects it.
    func forEachOperation(in record: ReplicatedRecord, _ body: (BatchOperation) -> Void) {
        guard record.header.type == .batch || record.header.type == .ddl,
            let payload = expander.expand(record.stored, record.header)
        else { return }
        var cursor = BatchCursor(payload)
        while let operation = try? cursor.next() { body(operation) }
    }

    /// The time of the record's latest write, in microseconds since 1970. Nil for the start of an
    /// epoch and for index maintenance.
    ///
    /// `_updated_at` is never before `_created_at`. So if a wrong clock has dated a document in the
    /// future, its updates give only an upper bound, and `isExact` is false.
    func date(of record: ReplicatedRecord) -> (time: Int64, isExact: Bool)? {
        var latest: Int64?
        var bound: Int64?
        var updatedAt: UnsafeRawBufferPointer = .none
        forEachOperation(in: record) { operation in
            guard operation.kind == .put, operation.collectionID != nil else {
                if let time = Self.time(ofOther: operation) { latest = max(latest ?? time, time) }
                return
            }
            if let time = ChangeNote.restoreTime(in: operation.note) {
                latest = max(latest ?? time, time)
                return
            }
            // The documents of a batch share their time, which is parsed once.
            guard let (text, isExact) = Self.updatedAt(operation), !areEqual(text, updatedAt),
                let time = TimestampFormatter.microseconds(text)
            else { return }
            if isExact { (latest, updatedAt) = (max(latest ?? time, time), text) } else { bound = min(bound ?? time, time) }
        }
        return latest.map { ($0, true) } ?? bound.map { ($0, false) }
    }

    private static func updatedAt(_ operation: BatchOperation) -> (text: UnsafeRawBufferPointer, isExact: Bool)? {
        guard let document = DocumentView(key: operation.key, value: operation.value, lsn: 0),
            let layout = StoredLayout(document.bytes)
        else { return nil }
        func text(at offset: Int) -> UnsafeRawBufferPointer {
            UnsafeRawBufferPointer(rebasing: document.bytes[offset...].prefix(TimestampFormatter.byteCount))
        }
        let updatedAt: UnsafeRawBufferPointer = text(at: layout.updatedAtOffset)
        return (updatedAt, !document.flags.contains(.replaced) || !areEqual(updatedAt, text(at: layout.createdAtOffset)))
    }

    private static func time(ofOther operation: BatchOperation) -> Int64? {
        if let time = ChangeNote.time(in: operation.note) { return time }
        guard KeySpace.id(of: operation.key) == KeySpace.catalogID else { return nil }
        if let time = IdempotencyRecord.microseconds(key: operation.key, value: operation.value) { return time }
        guard CatalogRecord.kind(of: operation.key) != nil else { return nil }
        return ChangeNote.drop(in: operation.note)?.microseconds
            ?? (try? MessagePackValue(decoding: operation.value))?["created_at"]?.intValue
    }
}

extension BatchOperation {
    /// The collection of a document's put or delete; nil for other operations. Index ids have
    /// their top bit set.
    var collectionID: UInt32? {
        guard kind != .rangeDelete, key.count > Collection.prefixByteCount, key[0] & 0x80 == 0 else { return nil }
        return KeySpace.id(of: key).flatMap { $0 == KeySpace.catalogID ? nil : $0 }
    }
}
