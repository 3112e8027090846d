import CSupport
import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// Document operations of one thread: it owns the reader, the batch and the scratch memory that they reuse, so that steady
/// reads and writes allocate nothing. Not Sendable.
///
/// Every `bytes` argument is part of a request payload that was validated as MessagePack. What a call returns as bytes is valid
/// until the next call on the same worker.
///
/// It reads and writes single documents. Larger operations are types of their own that borrow it:
/// `BatchWriter`, `TransactionCommitter`, `FilterWriter` and `IdempotentWriter`.
package final class DocumentWorker {
    package let store: DocumentStore
    /// The limits of the current request. Cursors keep the one under which they were made.
    package var context: WorkContext {
        didSet {
            endWrite()
            budget.context = context
        }
    }
    package let budget: WriteBudget
    package let engine: Engine
    let reader: Reader
    /// What the current request writes; its bytes back the last `WriteResult`.
    package var changes: ChangeSet
    package var updateFields: UpdateFields
    let batchScratch = BatchScratch()
    /// A copy of a document that the same batch wrote before.
    package var pendingValue = ByteArena()
    let vectorBuffer = VectorBuffer()
    private var collections = CollectionCache()
    /// Renames up to this LSN were visible before the current request began.
    package var settledRenameLSN: LSN = 0
    /// `Catalog.version` before the current request resolved its first name; see `Collection.checkName`.
    /// `max` for work that commits in steps, which stays with its collections through a rename.
    package var resolvedAt: UInt64 = .max
    package let prefetcher: Prefetcher
    /// For commits with `WriteOptions.isMetered`.
    package var quota: (any StorageQuota)?
    /// A large batch was committed under the latches that this worker holds.
    private var hasBulkCommit = false
    private var timestamps = TimestampFormatter()
    /// Text of the current write's time.
    package let now: UnsafeMutableRawPointer
    /// The same as a number.
    package private(set) var nowMicroseconds: Int64 = 0
    /// The engine's key of the current operation: collection id, then the document's key.
    private let keyMemory: UnsafeMutableRawPointer
    /// Holds the key of one id that is not a string, until the next one is converted.
    package let idScratch: UnsafeMutableRawPointer = .allocate(byteCount: DocumentKey.scratchByteCount, alignment: 8)
    /// The same for a second id, such as the `key` of a batch operation beside the `_id` of its document.
    let operationScratch: UnsafeMutableRawPointer = .allocate(byteCount: DocumentKey.scratchByteCount, alignment: 8)
    /// The engine's key of the entry that remembers an `op_id`.
    let operationKey: UnsafeMutableRawPointer

    init(store: DocumentStore) {
        self.store = store
        let context = WorkContext(store.memory, .committed)
        self.context = context
        let budget = WriteBudget(recordByteCountMax: store.engine.recordByteCountMax)
        budget.context = context
        self.budget = budget
        updateFields = UpdateFields(budget)
        engine = store.engine
        reader = store.engine.makeReader()
        prefetcher = Prefetcher(reader)
        changes = ChangeSet(store, budget)
        now = .allocate(byteCount: TimestampFormatter.byteCount, alignment: 16)
        keyMemory = .allocate(byteCount: Collection.prefixByteCount + NameRules.keyByteCountMax, alignment: 16)
        operationKey = .allocate(byteCount: IdempotencyRecord.keyByteCount, alignment: 16)
    }

    deinit {
        now.deallocate()
        keyMemory.deallocate()
        idScratch.deallocate()
        operationScratch.deallocate()
        operationKey.deallocate()
    }

    /// Drops cached views, so that an idle thread keeps no memory of the engine alive, and frees the
    /// batch, which no budget counts between requests.
    package func release() {
        reader.release()
        changes.removeAll()
        changes.batch.shrink()
        changes.indexes.release()
        batchScratch.plan.release()
        endWrite()
    }

    /// To be called before the first use of `budget` by a request.
    @inline(__always)
    package func beginWrite() {
        if budget.isLarge { freeScratch() } else { budget.begin() }
    }

    /// Frees the scratch memory and the reservation of a large write. Its result is invalid afterwards.
    @inline(__always)
    package func endWrite() {
        if budget.isLarge { freeScratch() }
    }

    @inline(never)
    private func freeScratch() {
        changes.removeAll()
        changes.splice.trim()
        changes.indexes.trim()
        updateFields.trim()
        batchScratch.trim()
        pendingValue.removeAll()
        budget.release()
    }

    // MARK: Collections

    /// The collection of that name (an empty `database` means `default`). If there is none: nil, or with `create` it is made.
    @inline(__always)
    package func collection(
        database: UnsafeRawBufferPointer, name: UnsafeRawBufferPointer, create: Bool, transaction: Transaction?
    ) throws(DocumentError) -> Collection? {
        if let known = knownCollection(database: database, name: name, transaction: transaction) { return known }
        return try findCollection(
            database: database.count == 0 ? Self.defaultDatabase : database, name: name, create: create, transaction: transaction)
    }

    /// The collection of that name if this worker has looked it up since the catalog last changed: its name needs no other check.
    package func knownCollection(database: UnsafeRawBufferPointer, name: UnsafeRawBufferPointer, transaction: Transaction?)
        -> Collection?
    {
        guard let found = collections.find(database: database, name: name, version: store.catalog.version) else { return nil }
        transaction?.note(found, named: CollectionName(found))
        return found
    }

    /// The id of the collection with this name if it is the one that this worker has looked up last: see `read`.
    /// Not for a transaction, which has to note the collections that it uses.
    package func lastCollectionID(database: UnsafeRawBufferPointer, name: UnsafeRawBufferPointer) -> UInt32? {
        collections.lastID(database: database, name: name, version: store.catalog.version)
    }

    @inline(never)
    private func findCollection(
        database: UnsafeRawBufferPointer, name: UnsafeRawBufferPointer, create: Bool, transaction: Transaction?
    ) throws(DocumentError) -> Collection? {
        let databaseName = database.text
        let collectionName = name.text
        try Catalog.check(databaseName, isNameOf: "database")
        try Catalog.check(collectionName, isNameOf: "collection")
        var found = store.catalog.view.collection(database: databaseName, name: collectionName)
        if found == nil && create {
            found = try store.catalog.createCollection(database: databaseName, name: collectionName).collection
        }
        transaction?.note(found, named: CollectionName(database: databaseName, collection: collectionName))
        if let found { collections.store(found, database: database, name: name) }
        return found
    }

    static var defaultDatabase: UnsafeRawBufferPointer {
        let name: StaticString = "default"
        return UnsafeRawBufferPointer(start: name.utf8Start, count: name.utf8CodeUnitCount)
    }

    // MARK: What the operations share

    /// Puts the engine's key of a document together; valid until the next call.
    @inline(__always)
    package func engineKey(_ collection: Collection, _ key: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
        engineKey(collection.id, key)
    }

    @inline(__always)
    func engineKey(_ collectionID: UInt32, _ key: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
        Self.engineKey(collectionID, key, in: keyMemory)
    }

    @inline(__always)
    static func engineKey(
        _ collectionID: UInt32, _ key: UnsafeRawBufferPointer, in keyMemory: UnsafeMutableRawPointer
    ) -> UnsafeRawBufferPointer {
        keyMemory.storeBytes(of: collectionID.bigEndian, as: UInt32.self)
        (keyMemory + Collection.prefixByteCount).copyMemory(from: key.baseAddress!, byteCount: key.count)
        return UnsafeRawBufferPointer(start: keyMemory, count: Collection.prefixByteCount + key.count)
    }

    /// The engine's key with the next id of a run.
    package func engineKey(_ collection: Collection, _ run: inout DocumentIDGenerator.Run) -> UnsafeRawBufferPointer {
        collection.writePrefix(to: keyMemory)
        let count: Int = run.writeNext(to: keyMemory + Collection.prefixByteCount)
        return UnsafeRawBufferPointer(start: keyMemory, count: Collection.prefixByteCount + count)
    }

    /// The document's key within an engine's key.
    @inline(__always)
    package static func documentKey(_ engineKey: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(rebasing: engineKey[Collection.prefixByteCount...])
    }

    @inline(__always)
    package static func hash(_ engineKey: UnsafeRawBufferPointer) -> UInt64 {
        nexa_xxh3(engineKey.baseAddress, engineKey.count, 0)
    }

    /// Sets `now` to the current time.
    package func stampNow() { stamp(store.clock.microseconds()) }

    /// Sets `now`.
    func stamp(_ microseconds: Int64) {
        nowMicroseconds = microseconds
        timestamps.write(microseconds, to: now)
    }

    @inline(__always)
    package func stored(
        _ engineKey: UnsafeRawBufferPointer, hash: UInt64? = nil, at lsn: LSN, mayBlock: Bool, transaction: Transaction?
    ) throws(DocumentError) -> DocumentView? {
        let value: StoredValue?
        do {
            value = try reader.get(
                engineKey, hash: hash ?? Self.hash(engineKey), at: lsn, mayBlock: mayBlock, transaction: transaction)
        } catch {
            throw DocumentError(error)
        }
        guard let value else { return nil }
        guard let view = DocumentView(key: Self.documentKey(engineKey), value: value.bytes, lsn: value.lsn) else {
            throw DocumentError(.corruption, "A stored document is empty; run `nexadb check`")
        }
        return view
    }

    /// Whether a write finds a document under the key, whose latch it holds.
    func exists(
        _ engineKey: UnsafeRawBufferPointer, hash: UInt64? = nil, in collection: Collection, mayBlock: Bool,
        transaction: Transaction?
    ) throws(DocumentError) -> Bool {
        if collection.hasTTL {
            return try present(
                stored(engineKey, hash: hash, at: .max, mayBlock: mayBlock, transaction: transaction), engineKey, in: collection,
                mayBlock: mayBlock, transaction: transaction) != nil
        }
        do {
            return try reader.get(
                engineKey, hash: hash ?? Self.hash(engineKey), at: .max, mayBlock: mayBlock, transaction: transaction) != nil
        } catch {
            throw DocumentError(error)
        }
    }

    /// Commits `changes`, under the latches of their documents. DUPLICATE if another document has a value that has to be unique.
    @inline(__always)
    package func commitWrites(_ options: WriteOptions) throws(DocumentError) -> LSN {
        if !changes.indexes.isEmpty { return try commitIndexed(options) }
        return try commitBatch(options)
    }

    func commitBatch(_ options: WriteOptions) throws(DocumentError) -> LSN {
        if let transaction = options.transaction {
            transaction.workspace.apply(changes.batch)
            return 0
        }
        if options.isMetered { return try commitMetered(options) }
        let byteCount: Int = changes.batch.byteCount
        if byteCount > 64 << 10 { try reserveCommit(byteCount) }
        defer {
            if byteCount > 64 << 10 {
                changes.batch.trimScratch()
                hasBulkCommit = options.mayBlock
            }
        }
        do { return try engine.commit(changes.batch, durability: options.durability, mayBlock: options.mayBlock) } catch {
            throw DocumentError(error)
        }
    }

    /// The compressed copy gets what the request may still use, so compression never makes a write fail.
    @inline(never)
    func reserveCommit(_ byteCount: Int) throws(DocumentError) {
        try budget.reserveRecord(byteCount)
        // Results are taken from `changes` or copied, so nothing that was read is needed any more.
        reader.release()
        changes.indexes.releaseReader()
        changes.batch.waitsForReaders = true
        guard engine.options.compressesLog else { return }
        budget.free(.compression)
        let room: Int = max(0, min(byteCount - byteCount / 8, budget.spareByteCount))
        try budget.reserve(.compression, room)
        changes.batch.compressedByteCountMax = room
    }

    /// Runs `body` under the latch of the key with this hash. A thread that must not block gives up if another thread holds the
    /// latch for long, because that one may be waiting itself.
    @inline(__always)
    package func withLatch<Result>(
        _ hash: UInt64, _ options: WriteOptions, _ body: () throws(DocumentError) -> Result
    ) throws(DocumentError) -> Result {
        if options.mayBlock { engine.latches.take(hash) } else if !engine.latches.takeIfSoon(hash) { throw .mustOffload }
        defer {
            engine.latches.release(hash)
            if hasBulkCommit { throttle(options) }
        }
        return try body()
    }

    /// Backpressure follows the release of the latches, so that it delays no other writer.
    @inline(never)
    private func throttle(_ options: WriteOptions) {
        hasBulkCommit = false
        if options.mayBlock { engine.throttleBulkWriter() }
    }

    /// Answers the key's hash, and starts to load the memory that the look-up of the key needs. It arrives while the document is
    /// put together.
    @inline(__always)
    func announcedHash(_ engineKey: UnsafeRawBufferPointer) -> UInt64 {
        let hash = Self.hash(engineKey)
        reader.prefetch(hash: hash)
        return hash
    }

    /// As `withLatch`, for the keys of a batch.
    package func withLatches<Result>(
        _ hashes: [UInt64], _ options: WriteOptions, _ body: () throws(DocumentError) -> Result
    ) throws(DocumentError) -> Result {
        defer { if hasBulkCommit { throttle(options) } }
        if options.mayBlock { return try engine.latches.withLatches(hashes, body) }
        guard let result = try engine.latches.withLatchesIfSoon(hashes, body) else { throw .mustOffload }
        return result
    }

    /// Refuses a vector that does not fit the collection. Answers its dimensions if it is a vector and the collection has none
    /// declared: if nothing else prevents the write, the caller then has to call `declareVectors` before the commit. A `value`
    /// without bytes is no vector.
    package func checkVector(
        _ value: UnsafeRawBufferPointer, in collection: Collection, _ options: WriteOptions
    ) throws(DocumentError) -> Int? {
        guard value.count > 0 else { return nil }
        switch VectorField.judge(value, vectorBuffer) {
        case .notAVector, .malformed:
            return nil
        case .notFinite:
            throw VectorField.notFinite()
        case .tooLong(let count):
            throw VectorField.tooLong(count)
        case .vector(let count):
            if let expected = collection.vectorDimensions {
                guard expected == count else { throw VectorField.mismatch(expected: expected, actual: count) }
                return nil
            }
            if !options.mayBlock { throw .mustOffload }
            return count
        }
    }

    /// Declares the dimensions of a collection that has none yet. BAD_REQUEST if another writer was first, with other dimensions.
    /// Must not run under a latch: it takes the catalog's lock, and a drop takes that lock before the latches.
    package func declareVectors(
        _ dimensions: Int, in collection: Collection, _ options: WriteOptions
    ) throws(DocumentError) {
        let declared = try store.catalog.declareFirstVector(dimensions, in: collection, options.durability)
        guard declared == dimensions else { throw VectorField.mismatch(expected: declared, actual: dimensions) }
    }

    package static func dropped(_ collection: Collection) -> DocumentError {
        Catalog.noSuchCollection(collection.name, database: collection.database)
    }

    package static func duplicate(_ key: UnsafeRawBufferPointer, _ collection: Collection) -> DocumentError {
        DocumentError(
            .duplicate, "Duplicate key: document '\(key.idText)' already exists in collection '\(collection.name)'",
            details: [.init("id", MessagePackValue(key: key))])
    }

    /// `actual` is nil if there is no document, and `.max` if the same batch wrote it: its position is not known yet.
    static func conflict(_ key: UnsafeRawBufferPointer, expected: Revision, actual: Revision?) -> DocumentError {
        var details: [MessagePackValue.Entry] = [.init("id", MessagePackValue(key: key))]
        let state: String
        switch actual {
        case nil: state = "does not exist"
        case Revision.max: state = "was written by an earlier item of the batch"
        case let actual?:
            state = "is at _rev \(actual)"
            details.append(.init("_rev", MessagePackValue(lsn: actual)))
        }
        return DocumentError(
            .conflict, "Document '\(key.idText)' \(state), not at _rev \(expected): read it again and repeat the change",
            details: details)
    }
}

extension MessagePackValue {
    /// A position as a number.
    init(lsn: LSN) { self = Int64(exactly: lsn).map { .int($0) } ?? .uint(lsn) }
}
