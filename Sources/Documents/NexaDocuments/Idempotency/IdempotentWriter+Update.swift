import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWAL

/// The result of a retried UPDATE: the version that the first attempt stored.
///
/// The idempotency record has no copy of it, which would double what every update writes. It is in
/// the same WAL record as that entry, so the rare retry that finds a newer version reads the WAL.
extension IdempotentWriter {
    func resultOfUpdate(
        _ remembered: RememberedOperation, _ key: UnsafeRawBufferPointer, in collection: Collection, _ options: WriteOptions
    ) throws(DocumentError) -> WriteResult {
        let (lsn, engineKey): (LSN, UnsafeRawBufferPointer) = (remembered.lsn, worker.engineKey(collection, key))
        var found: DocumentView? =
            collection.isDropped ? nil : try worker.stored(engineKey, at: .max, mayBlock: options.mayBlock, transaction: nil)
        if found?.lsn != lsn {
            guard options.mayBlock else { throw .mustOffload }
            found = try loggedVersion(of: key, at: lsn)
        }
        guard let found else {
            return WriteResult(
                lsn: lsn, document: DocumentView(key: key, bytes: .none, flags: [], lsn: lsn), isNew: false, isGone: true)
        }
        return WriteResult(lsn: lsn, document: found, isNew: !found.flags.contains(.replaced))
    }

    /// The document that the WAL record `lsn` stores under `key`, in whichever collection the
    /// request's name meant then; nil if the WAL no longer has that record.
    private func loggedVersion(of key: UnsafeRawBufferPointer, at lsn: LSN) throws(DocumentError) -> DocumentView? {
        let tail: LogTail = worker.engine.tail(from: lsn)
        let header: RecordHeader? = try DocumentError.mapping { () throws(StorageError) in
            if worker.engine.durableLSN < lsn { try worker.engine.syncLog() }
            return try tail.nextHeader()
        }
        guard let header else { return nil }
        // The record, its expanded payload and the copy of the document.
        try worker.budget.reserve(.versions, Int(header.storedByteCount) + 2 * Int(header.rawByteCount))
        worker.pendingValue.removeAll()
        let isRetained: Bool = try DocumentError.mapping { () throws(StorageError) in
            try tail.visitNext { (record) throws(StorageError) in
                let expander = PayloadExpander()
                defer { withExtendedLifetime(expander) {} }
                if let payload = expander.expand(record.stored, header), let value = Self.value(of: key, in: payload) {
                    _ = worker.pendingValue.append(value)
                }
                return false
            }
        }
        guard isRetained else { return nil }
        let value: UnsafeRawBufferPointer = worker.pendingValue.bytes(at: 0, count: worker.pendingValue.byteCount)
        guard let document = DocumentView(key: key, value: value, lsn: lsn) else { throw Self.damagedRecord }
        return document
    }

    private static func value(of key: UnsafeRawBufferPointer, in payload: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer? {
        var cursor = BatchCursor(payload)
        while let operation = try? cursor.next() {
            guard operation.kind == .put, let id = KeySpace.id(of: operation.key), id != KeySpace.catalogID,
                id & KeySpace.indexBit == 0, areEqual(DocumentWorker.documentKey(operation.key), key)
            else { continue }
            return operation.value
        }
        return nil
    }
}
