import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// Opens, writes and drops ingest channels (docs/reference/protocol.md). Each reads and commits the
/// channel's entry under its latch, so a batch of a former owner precedes the open or is refused.
///
/// The order of locks is the channel's latch, the catalog's lock, the latches of documents.
package struct ChannelWriter {
    package struct Result {
        package let record: ChannelRecord
        /// A response has to wait for this position.
        package let lsn: LSN
        package var isRepeated: Bool = false
        package var errors: [BatchItemError] = []
    }

    package static let countMax: Int = 10_000

    private let worker: DocumentWorker

    package init(_ worker: DocumentWorker) { self.worker = worker }

    /// Gives the channel a new owner. May block.
    package func open(_ name: String, of collection: Collection, _ options: WriteOptions) throws(DocumentError) -> Result {
        try withChannel(name, of: collection, options) { (key, stored) throws(DocumentError) in
            // Below 2^53, so that JSON and JavaScript keep it.
            let owner = UInt64.random(in: 1..<1 << 53)
            var record: ChannelRecord = stored?.record ?? ChannelRecord(owner: 0, updatedAt: worker.store.clock.microseconds())
            (record.owner, record.sequence) = (owner, 0)
            if stored == nil { try checkRoom(in: collection) }
            return Result(record: record, lsn: try commit(key, record.encoded, of: collection, options))
        }
    }

    /// Returns nil if there is no such channel. May block.
    package func drop(_ name: String, of collection: Collection, _ options: WriteOptions) throws(DocumentError) -> LSN? {
        try withChannel(name, of: collection, options) { (key, stored) throws(DocumentError) in
            stored == nil ? nil : try commit(key, nil, of: collection, options)
        }
    }

    /// Commits the items of `request` with the batch's offset, unless that has happened before.
    package func write(_ batch: ChannelBatch, _ request: BatchRequest) throws(DocumentError) -> Result {
        guard let collection = request.collection else { throw Self.fenced(batch.name) }
        let fingerprint: UInt64 = batch.fingerprint(with: request.items.bytes)
        return try withChannel(batch.name, of: collection, request.options) { (_, stored) throws(DocumentError) in
            guard let (record, lsn) = stored else { throw Self.fenced(batch.name) }
            switch record.judge(owner: batch.owner, sequence: batch.sequence, fingerprint: fingerprint) {
            case .fenced: throw Self.fenced(batch.name)
            case .gap:
                throw DocumentError(
                    .channelGap, "Channel '\(batch.name)' expects batch \(record.sequence + 1), not \(batch.sequence)",
                    details: [.init("sequence", .uint(record.sequence))])
            case .renumbered:
                throw BatchOperation.bad(
                    "sequence", "Batch \(batch.sequence) of channel '\(batch.name)' was committed with other contents")
            case .repeated:
                try sync(through: lsn, request.options)
                return Result(record: record, lsn: lsn, isRepeated: true)
            case .commit:
                var request: BatchRequest = request
                let commit = try ChannelCommit(
                    batch, items: request.items.bytes, fingerprint: fingerprint, onto: record, of: collection,
                    deadLetters: try deadLetters(of: batch, request))
                (request.channel, request.isOrdered) = (commit, false)
                request.isAtomic = batch.deadLetters == nil && !batch.reportsAllErrors
                do throws(DocumentError) {
                    let result: BatchResult = try BatchWriter(worker).write(request)
                    return Result(record: commit.after, lsn: result.lsn, errors: result.errors)
                } catch {
                    throw Self.locating(error, in: batch)
                }
            }
        }
    }

    /// A program does not see the batches that its client forms, so the error of one names its
    /// offset, and the way past a limit.
    private static func locating(_ error: DocumentError, in batch: ChannelBatch) -> DocumentError {
        let isOfItem: Bool = error.details.contains { $0.key == "index" }
        guard !error.isDeferral, isOfItem || error.code == .tooLarge else { return error }
        let place = "the batch that ends at offset '\(printable(batch.offset, characterCountMax: 64))'"
        return DocumentError(
            error.code, "\(error.message) (in \(place)\(isOfItem ? "" : "; use a smaller batch size"))",
            details: error.details + [.init("source_offset", .string(batch.offset))])
    }

    static func fenced(_ name: String) -> DocumentError {
        DocumentError(
            .channelFenced,
            "Channel '\(name)' has been opened by another writer, dropped, renamed with its collection, or rolled back")
    }

    private func withChannel<Value>(
        _ name: String, of collection: Collection, _ options: WriteOptions,
        _ body: ([UInt8], (record: ChannelRecord, lsn: LSN)?) throws(DocumentError) -> Value
    ) throws(DocumentError) -> Value {
        let key: [UInt8] = ChannelRecord.key(collection.id, name)
        let hash: UInt64 = key.withUnsafeBytes(DocumentWorker.hash)
        let latches: KeyLatches = worker.store.channelLatches
        if options.mayBlock { latches.take(hash) } else if !latches.takeIfSoon(hash) { throw .mustOffload }
        defer { latches.release(hash) }
        let value: StoredValue? = try key.span.withUnsafeBytes { key throws(DocumentError) in
            try DocumentError.mapping { () throws(StorageError) in
                try worker.reader.get(key, hash: hash, at: .max, mayBlock: options.mayBlock)
            }
        }
        guard let value else { return try body(key, nil) }
        return try body(key, (try ChannelRecord(decoding: value.bytes), value.lsn))
    }

    /// Under the catalog's lock, so that a drop of the collection finds every channel.
    private func commit(
        _ key: [UInt8], _ value: [UInt8]?, of collection: Collection, _ options: WriteOptions
    ) throws(DocumentError) -> LSN {
        let (catalog, batch): (Catalog, WriteBatch) = (worker.store.catalog, WriteBatch(reserve: 256))
        if let value {
            catalog.put(key, value, to: batch)
        } else {
            catalog.noteTime(in: batch)
            key.withUnsafeBytes { batch.delete(key: $0) }
        }
        catalog.changes.lock()
        defer { catalog.changes.unlock() }
        try collection.checkName(resolvedAt: worker.resolvedAt)
        return try DocumentError.mapping { () throws(StorageError) in
            try worker.engine.commit(batch, durability: options.durability)
        }
    }

    private func checkRoom(in collection: Collection) throws(DocumentError) {
        var count: Int = 0
        try ChannelScan(worker.engine).each(of: collection.id, at: worker.engine.newestLSN) { _, _, _ in count += 1 }
        guard count < Self.countMax else {
            throw DocumentError(.tooLarge, "A collection has at most \(Self.countMax) channels: drop those that are finished")
        }
    }

    private func deadLetters(of batch: ChannelBatch, _ request: BatchRequest) throws(DocumentError) -> Collection? {
        guard let name = batch.deadLetters else { return nil }
        let bytes = Array(name.utf8)
        let found: Collection? = try bytes.span.withUnsafeBytes { name throws(DocumentError) in
            try worker.collection(database: request.database, name: name, create: request.options.mayBlock, transaction: nil)
        }
        guard let found else { throw .mustOffload }
        guard found !== request.collection else {
            throw BatchOperation.bad("dead_letters", "'dead_letters' must be another collection than that of the channel")
        }
        return found
    }

    /// A repeat with durability `disk` waits for a sync, even if the original request did not.
    private func sync(through lsn: LSN, _ options: WriteOptions) throws(DocumentError) {
        guard options.durability == .disk, worker.engine.durableLSN < lsn else { return }
        if !options.mayBlock { throw .mustOffload }
        do { try worker.engine.syncLog() } catch { throw DocumentError(error) }
    }
}
