import CSupport
import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// The part of an idempotency record that a move takes along: that the write was applied. Only an
/// `op_id` with the tag of a database gets one. The gateway adds that, because an HTTP client retries
/// at its first URL, which may lead to a later owner.
///
/// A receipt lies in the period of its record, and so expires with it. On the target it joins the
/// newest period.
///
///     key     [0 0 0 0] '~' [u32 BE period] [u32 BE tag] [op_id]
///     value   [i64 BE time of the write]
package enum Receipt {
    /// In a `MoveChunk` and a scan. It stands where the period is.
    package static let place: UInt32 = 0

    private static let tagOffset: Int = 5 + 4
    static let keyByteCount: Int = tagOffset + OperationID.tagByteCount + OperationID.byteCount
    static let valueByteCount: Int = 8

    /// A collision only makes a move carry more.
    package static func tag(of database: String) -> [UInt8] {
        let hash: UInt64 = Array(database.utf8).withUnsafeBytes { nexa_xxh3($0.baseAddress, $0.count, 0) }
        return CatalogRecord.bytes(of: UInt32(truncatingIfNeeded: hash))
    }

    static func isKey(_ key: UnsafeRawBufferPointer) -> Bool {
        key.count == keyByteCount && key.starts(with: IdempotencyRecord.prefix)
    }

    static func isKey(_ key: UnsafeRawBufferPointer, tag: [UInt8]) -> Bool { isKey(key) && key[tagOffset...].starts(with: tag) }

    /// `id` has a tag.
    static func withKey<Result, Failure>(
        _ id: OperationID, period: UInt32, _ body: (UnsafeRawBufferPointer) throws(Failure) -> Result
    ) throws(Failure) -> Result {
        try withUnsafeTemporaryAllocation(byteCount: keyByteCount, alignment: 8) { key throws(Failure) in
            let start: UnsafeMutableRawPointer = key.baseAddress!
            IdempotencyRecord.writeKey(id, period: period, to: start)
            let tag: UnsafeRawPointer = id.bytes.baseAddress! + (id.bytes.count - OperationID.tagByteCount)
            (start + tagOffset).copyMemory(from: tag, byteCount: OperationID.tagByteCount)
            (start + (tagOffset + OperationID.tagByteCount))
                .copyMemory(from: id.bytes.baseAddress!, byteCount: OperationID.byteCount)
            return try body(UnsafeRawBufferPointer(key))
        }
    }

    /// Returns the number of bytes added.
    @inline(never)
    static func put(_ id: OperationID, period: UInt32, at microseconds: Int64, in batch: WriteBatch) -> Int {
        withKey(id, period: period) { (key: UnsafeRawBufferPointer) -> Void in
            withUnsafeBytes(of: microseconds.bigEndian) { batch.put(key: key, value: $0) }
        }
        return keyByteCount + valueByteCount
    }
}

extension IdempotentWriter {
    /// For an `op_id` without a record. Throws HISTORY_LOST if a former owner has applied its write.
    @inline(never)
    package func checkReceipt(of operation: OperationID, mayBlock: Bool) throws(DocumentError) {
        guard operation.hasTag, worker.store.catalog.view.table.placements.count > 0 else { return }
        for period in worker.store.idempotency.retainedPeriods {
            let isThere: Bool = try DocumentError.mapping { () throws(StorageError) in
                try Receipt.withKey(operation, period: period) { (key: UnsafeRawBufferPointer) throws(StorageError) -> Bool in
                    try worker.reader.get(key, at: .max, mayBlock: mayBlock) != nil
                }
            }
            guard isThere else { continue }
            worker.store.idempotency.noteRepeat()
            throw DocumentError(
                .historyLost, "An earlier attempt has applied this write, or its first batches, before the database moved",
                details: [.init("applied", .bool(true))])
        }
    }
}

extension MoveChunk {
    /// Fills the chunk with the receipts of a database that come after `key` and were written through
    /// `last`. The result is that of `scan` for one collection.
    package func scanReceipts(of database: String, after key: [UInt8], through last: LSN, _ worker: DocumentWorker)
        throws(DocumentError) -> (finishedCount: Int, lastKey: [UInt8], lsn: LSN)
    {
        let (engine, table): (Engine, IdempotencyTable) = (worker.engine, worker.store.idempotency)
        let snapshot: Snapshot = engine.makeSnapshot(atLeast: try engine.settledLSN())
        let reader: Reader = engine.makeReader()
        defer {
            reader.release()
            snapshot.release()
        }
        // Each move renews a receipt's period, so its age ends it too. The margin allows for the clock
        // of a former owner.
        let oldest: Int64 = worker.store.clock.microseconds() - 2 * table.windowMicroseconds
        let resumed: [UInt8] = key + [0]
        do throws(StorageError) {
            for period in table.retainedPeriods {
                let prefix: [UInt8] = IdempotencyRecord.start(ofPeriod: period) + Receipt.tag(of: database)
                let lower: [UInt8] = prefix.lexicographicallyPrecedes(resumed) ? resumed : prefix
                let upper: [UInt8] = KeySpace.upperBound(ofPrefix: prefix)
                guard lower.lexicographicallyPrecedes(upper) else { continue }
                let entries = reader.makeIterator(lowerBound: lower, upperBound: upper, at: snapshot.lsn, fillCache: false)
                try entries.seekToFirst()
                while entries.isValid {
                    if Receipt.isKey(entries.key), entries.value.count == Receipt.valueByteCount, entries.lsn <= last,
                        Int64(bigEndian: entries.value.loadUnaligned(as: Int64.self)) >= oldest
                    {
                        add(entries.key, entries.value, place: Receipt.place)
                    }
                    if isFull { return (0, Array(entries.key), snapshot.lsn) }
                    try entries.next()
                }
            }
        } catch {
            throw DocumentError(error)
        }
        return (1, [], snapshot.lsn)
    }
}
