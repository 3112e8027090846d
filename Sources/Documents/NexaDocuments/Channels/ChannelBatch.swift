import CSupport
import NexaDocumentModel
import NexaStorage
import NexaWire

/// What a CHANNEL_WRITE has beside its items. The bytes are those of the request.
package struct ChannelBatch {
    package var name: String
    package var owner: UInt64
    package var sequence: UInt64
    package var offset: String
    package var deadLetters: String?
    /// An array of maps `{record, error}`; no bytes: there are none.
    package var rejected: UnsafeRawBufferPointer

    package init(
        name: String, owner: UInt64, sequence: UInt64, offset: String, deadLetters: String?, rejected: UnsafeRawBufferPointer
    ) {
        (self.name, self.owner, self.sequence) = (name, owner, sequence)
        (self.offset, self.deadLetters, self.rejected) = (offset, deadLetters, rejected)
    }

    func fingerprint(with items: UnsafeRawBufferPointer) -> UInt64 {
        let seed: UInt64 = Array(offset.utf8).withUnsafeBytes { nexa_xxh3($0.baseAddress, $0.count, 0) }
        return nexa_xxh3(items.baseAddress, items.count, nexa_xxh3(rejected.baseAddress, rejected.count, seed))
    }
}

/// The part of a batch's WAL record that belongs to its channel: the dead letters and the new
/// offset. `BatchWriter` adds it after the items, and again if it rebuilds the record.
final class ChannelCommit {
    let collection: Collection
    let deadLetters: Collection?
    let key: [UInt8]
    private let batch: ChannelBatch
    private let items: UnsafeRawBufferPointer
    private let before: ChannelRecord
    /// The state that the last `add` has written.
    private(set) var after: ChannelRecord

    init(
        _ batch: ChannelBatch, items: UnsafeRawBufferPointer, fingerprint: UInt64, onto record: ChannelRecord,
        of collection: Collection, deadLetters: Collection?
    ) {
        (self.batch, self.items, self.collection, self.deadLetters) = (batch, items, collection, deadLetters)
        (before, after, key) = (record, record, ChannelRecord.key(collection.id, batch.name))
        (after.sequence, after.fingerprint, after.offset) = (batch.sequence, fingerprint, batch.offset)
    }

    /// Under a latch, which a drop waits for.
    func checkCollections() throws(DocumentError) {
        if collection.isDropped { throw ChannelWriter.fenced(batch.name) }
        if let deadLetters, deadLetters.isDropped { throw DocumentWorker.dropped(deadLetters) }
    }

    /// `errors` are in the order of their items.
    func add(_ errors: [BatchItemError], to worker: DocumentWorker, _ options: WriteOptions) throws(DocumentError) {
        var (walk, index): (ElementWalk, Int) = (ElementWalk(items), 0)
        for failure in errors {
            while index < failure.index, walk.next() != nil { index += 1 }
            guard let item = walk.next() else { preconditionFailure("an error belongs to an item") }
            index += 1
            let error: DocumentError = InvalidItems.fault(of: item) ?? failure.error
            try addDeadLetter(item, error.code, error.message, to: worker, options)
        }
        var rejectedCount: Int = errors.count
        if !batch.rejected.isEmpty {
            walk = ElementWalk(batch.rejected)
            while let each = walk.next() {
                var reader = MessagePackReader(each)
                guard (try? reader.readMapHeader()) == 2, let record = findValue("record", in: each),
                    let reason = findValue("error", in: each)?.textBytes
                else { throw BatchOperation.bad("rejected", "Each element of 'rejected' must be {record, error}, with a string") }
                try addDeadLetter(record, .badPayload, reason.text, to: worker, options)
                rejectedCount += 1
            }
        }
        var reader = MessagePackReader(items)
        after.writtenCount = before.writtenCount + UInt64(((try? reader.readArrayHeader()) ?? 0) - errors.count)
        after.rejectedCount = before.rejectedCount + UInt64(rejectedCount)
        after.updatedAt = worker.nowMicroseconds
        let value: [UInt8] = after.encoded
        try worker.budget.reserveRecord(worker.changes.batch.byteCount + key.count + value.count)
        worker.store.catalog.put(key, value, to: worker.changes.batch)
    }

    /// Its id is generated, so it needs no latch.
    private func addDeadLetter(
        _ record: UnsafeRawBufferPointer, _ code: ErrorCode, _ reason: String, to worker: DocumentWorker, _ options: WriteOptions
    ) throws(DocumentError) {
        guard let deadLetters else { preconditionFailure("without dead letters, a batch is atomic") }
        try worker.budget.spend(4 + record.count >> 10)
        let letter = OutputBytes(capacity: record.count + batch.offset.utf8.count + 512)
        defer { withExtendedLifetime(letter) {} }
        let texts: [(String, String)] = [
            ("channel", batch.name), ("collection", collection.name), ("source_offset", batch.offset), ("code", code.rawValue),
            ("error", reason),
        ]
        letter.writeMapHeader(texts.count + 1)
        for (name, text) in texts {
            letter.writeString(name)
            letter.writeString(text)
        }
        letter.writeString("record")
        letter.writeRaw(record)
        var id: DocumentIDGenerator.Run = worker.store.ids.reserve(1, asObjectIDs: options.isVerbatim)
        do throws(DocumentError) {
            let flags: DocumentFlags = try IncomingDocument(letter.bytes, options).collectRuns(
                replacing: nil, showsID: options.usesIDField, into: &worker.changes.splice)
            _ = try worker.changes.put(
                worker.engineKey(deadLetters, &id), in: deadLetters, replacing: nil, flags: flags, at: worker.now,
                transaction: nil)
        } catch  where !error.isDeferral && !worker.budget.hasFailed {
            throw DocumentError(error.code, "A dead letter cannot be stored in '\(deadLetters.name)': \(error.message)")
        }
    }
}
