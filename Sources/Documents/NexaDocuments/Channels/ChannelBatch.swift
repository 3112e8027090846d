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
    /// An array of numbers, for `SourceRecords`.
    package var recordSizes: UnsafeRawBufferPointer = .none
    /// Without dead letters: a batch that fails names every rejected item, and not only the first.
    package var reportsAllErrors: Bool = false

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
    let records: SourceRecords
    private let itemCount: Int
    private let batch: ChannelBatch
    private let items: UnsafeRawBufferPointer
    private let before: ChannelRecord
    /// The state that the last `add` has written.
    private(set) var after: ChannelRecord

    init(
        _ batch: ChannelBatch, items: UnsafeRawBufferPointer, fingerprint: UInt64, onto record: ChannelRecord,
        of collection: Collection, deadLetters: Collection?
    ) throws(DocumentError) {
        var reader = MessagePackReader(items)
        itemCount = (try? reader.readArrayHeader()) ?? 0
        records = try SourceRecords(sizes: batch.recordSizes, itemCount: itemCount)
        (self.batch, self.items, self.collection, self.deadLetters) = (batch, items, collection, deadLetters)
        (before, after, key) = (record, record, ChannelRecord.key(collection.id, batch.name))
        (after.sequence, after.fingerprint, after.offset) = (batch.sequence, fingerprint, batch.offset)
    }

    /// `errors` are in the order of their items.
    func add(_ errors: [BatchItemError], to worker: DocumentWorker, _ options: WriteOptions) throws(DocumentError) {
        guard errors.isEmpty || deadLetters != nil else { throw Self.refusal(errors) }
        var (walk, index): (ElementWalk, Int) = (ElementWalk(items), 0)
        var writtenCount: Int = itemCount
        for failure in errors {
            let record: Range<Int> = records.record(of: failure.index)
            var (letter, error): ([UnsafeRawBufferPointer], DocumentError) = ([], failure.error)
            while index < record.upperBound, let item = walk.next() {
                if index >= record.lowerBound { letter.append(item) }
                if index == failure.index { error = InvalidItems.fault(of: item) ?? error }
                index += 1
            }
            precondition(letter.count == record.count, "a record has one error")
            writtenCount -= record.count
            try addDeadLetter(letter, failedAt: failure.index - record.lowerBound, error, to: worker, options)
        }
        var rejectedCount: Int = errors.count
        if !batch.rejected.isEmpty {
            walk = ElementWalk(batch.rejected)
            while let each = walk.next() {
                var reader = MessagePackReader(each)
                guard (try? reader.readMapHeader()) == 2, let record = findValue("record", in: each),
                    let reason = findValue("error", in: each)?.textBytes
                else { throw BatchOperation.bad("rejected", "Each element of 'rejected' must be {record, error}, with a string") }
                try addDeadLetter([record], failedAt: 0, DocumentError(.badPayload, reason.text), to: worker, options)
                rejectedCount += 1
            }
        }
        after.writtenCount = before.writtenCount + UInt64(writtenCount)
        after.rejectedCount = before.rejectedCount + UInt64(rejectedCount)
        after.updatedAt = worker.nowMicroseconds
        let value: [UInt8] = after.encoded
        try worker.budget.reserveRecord(worker.changes.batch.byteCount + key.count + value.count)
        worker.store.catalog.put(key, value, to: worker.changes.batch)
    }

    private static func refusal(_ errors: [BatchItemError]) -> DocumentError {
        let list: [MessagePackValue] = errors.map { each in
            let fields: [MessagePackValue.Entry] = [
                .init("index", .int(Int64(each.index))), .init("code", .string(each.error.code.rawValue)),
                .init("error", .string(each.error.message)),
            ]
            return .map(fields + each.error.details)
        }
        return DocumentError(
            .badRequest, "The batch was not written, because 'errors' lists rejected items",
            details: [.init("errors", .array(list))])
    }

    /// Its id is generated, so it needs no latch.
    private func addDeadLetter(
        _ record: [UnsafeRawBufferPointer], failedAt index: Int, _ error: DocumentError, to worker: DocumentWorker,
        _ options: WriteOptions
    ) throws(DocumentError) {
        guard let deadLetters else { preconditionFailure("without dead letters, a batch is atomic") }
        let byteCount: Int = record.reduce(0) { $0 + $1.count }
        try worker.budget.spend(4 + byteCount >> 10)
        let letter = OutputBytes(capacity: byteCount + batch.offset.utf8.count + 512)
        defer { withExtendedLifetime(letter) {} }
        let texts: [(String, String)] = [
            ("channel", batch.name), ("collection", collection.name), ("source_offset", batch.offset),
            ("code", error.code.rawValue),
            ("error", error.message),
        ]
        letter.writeMapHeader(texts.count + (record.count > 1 ? 2 : 1))
        for (name, text) in texts {
            letter.writeString(name)
            letter.writeString(text)
        }
        if record.count > 1 {
            letter.writeString("index")
            letter.writeInt(index)
        }
        letter.writeString("record")
        if record.count > 1 { letter.writeArrayHeader(record.count) }
        for item in record { letter.writeRaw(item) }
        var id: DocumentIDGenerator.Run = worker.store.ids.reserve(1, asObjectIDs: options.isVerbatim)
        do throws(DocumentError) {
            let flags: DocumentFlags = try IncomingDocument(letter.bytes, options).collectRuns(into: &worker.changes.splice)
            _ = try worker.changes.put(
                worker.engineKey(deadLetters, &id), in: deadLetters, replacing: nil, flags: flags, at: worker.now,
                transaction: nil)
        } catch {
            if error.isDeferral || worker.budget.hasFailed { throw error }
            throw DocumentError(error.code, "A dead letter cannot be stored in '\(deadLetters.name)': \(error.message)")
        }
    }
}
