import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// BATCH_WRITE: one walk that finds every key, then their latches, then each item against the
/// newest state and the earlier items of the batch, then one commit. Many new documents are put
/// together before the latches are taken (`+NewDocuments`).
///
/// Not atomic means that items fail one by one; what remains is still one record of the log, so a crash never splits it.
package struct BatchWriter {
    /// How many keys ahead of a lookup its memory is prefetched.
    private static let prefetchDistance = 6

    let worker: DocumentWorker
    let scratch: BatchScratch

    package init(_ worker: DocumentWorker) { (self.worker, scratch) = (worker, worker.batchScratch) }

    /// Runs a BATCH_WRITE as one record of the log. An atomic batch throws the first error, with the item's `index`. A batch with
    /// an `operation` is executed once, however often it is sent; if no item was written, it is not remembered, and a repeat is
    /// executed.
    package func write(_ request: BatchRequest) throws(DocumentError) -> BatchResult {
        worker.beginWrite()
        if request.ownsItems { try worker.budget.reserve(.input, request.items.bytes.count) }
        guard let operation = request.operation else {
            return try worker.purgingExpired(request.options) { () throws(DocumentError) in try run(request, nil) }
        }
        let note = OperationNote(operation, .batch, names: request.nameHash, key: .none, body: request.items.bytes)
        return try IdempotentWriter(worker).once(note, request.options, in: request.databaseName) { () throws(DocumentError) in
            try worker.purgingExpired(request.options) { () throws(DocumentError) in try run(request, note) }
        } repeated: { remembered throws(DocumentError) in
            try repeatedBatch(remembered)
        }
    }

    private func run(_ request: BatchRequest, _ note: OperationNote?) throws(DocumentError) -> BatchResult {
        var failures = BatchFailures(isAtomic: request.isAtomic, isOrdered: request.isOrdered)
        scratch.plan.begin()
        worker.stampNow()
        if let channel = request.channel {
            (failures.records, scratch.plan.toleratesMissing) = (channel.records, true)
            _ = scratch.plan.place(of: channel.collection)
            if let deadLetters = channel.deadLetters { _ = scratch.plan.place(of: deadLetters) }
        }
        try planItems(request, &failures)
        try worker.awaitIndexJobs(of: scratch.plan.collections, request.options)
        var hashes: [UInt64] = scratch.plan.latchedHashes
        // Drops and renames wait only for writers that hold a latch.
        if hashes.isEmpty, let channel = request.channel { hashes = [channel.key.withUnsafeBytes(DocumentWorker.hash)] }
        // The wait for the latches may outlast a flush.
        if worker.budget.isLarge { worker.reader.release() }
        if scratch.plan.hasUndeclaredVectors {
            // A vector declares the dimensions of its collection only if it is stored. So the items are applied once to see which
            // are, and again below, after the declaration.
            var rehearsed = failures
            try worker.withLatches(hashes, request.options) { () throws(DocumentError) in
                try worker.guardingUniqueValues(of: scratch.plan.collections, request.options) { () throws(DocumentError) in
                    _ = try buildWholeRecords(&rehearsed)
                }
            }
            for first in scratch.plan.firstVectors {
                _ = try worker.store.catalog.declareFirstVector(
                    first.dimensions, in: scratch.plan.collections[first.collection], request.options.durability)
            }
        }
        let indexVersion = worker.store.catalog.indexVersion
        let isPrepared = failures.failedRecords.isEmpty ? try prepareNewDocuments(request.options) : false
        if isPrepared, let note, !worker.changes.isEmpty { record(note, result(lsn: 0, failures), request.options) }
        if isPrepared, !worker.changes.isEmpty {
            try request.channel?.add(failures.sorted(), to: worker, request.options)
            try sealNewDocuments()
        }
        let lsn = try worker.withLatches(hashes, request.options) { () throws(DocumentError) -> LSN in
            for collection in scratch.plan.collections { try collection.checkName(resolvedAt: worker.resolvedAt) }
            if isPrepared, !worker.changes.isEmpty, indexVersion == worker.store.catalog.indexVersion, try preparedKeysAreFree() {
                return try worker.commitWrites(request.options)
            }
            scratch.plan.hasNewKeysOnly = false
            return try worker.guardingUniqueValues(of: scratch.plan.collections, request.options) { () throws(DocumentError) in
                let isCoalesced: Bool = try buildWholeRecords(&failures)
                try request.channel?.add(failures.sorted(), to: worker, request.options)
                if worker.changes.isEmpty, !isCoalesced { return worker.store.catalog.view.lsn }
                if let note { record(note, result(lsn: 0, failures), request.options) }
                // The writes of a coalesced batch may cancel out.
                if worker.changes.isEmpty { return worker.engine.appliedLSN }
                return try worker.commitWrites(request.options)
            }
        }
        return result(lsn: lsn, failures)
    }

    /// `buildRecord`, until no item of a failed record of the source is in `changes`.
    private func buildWholeRecords(_ failures: inout BatchFailures) throws(DocumentError) -> Bool {
        while true {
            let isCoalesced: Bool = try buildRecord(&failures)
            guard exchange(&failures.needsRebuild, with: false) else { return isCoalesced }
        }
    }

    func result(lsn: LSN, _ failures: BatchFailures) -> BatchResult {
        let keys = BatchKeys(
            bytes: scratch.plan.keys.bytes(at: 0, count: scratch.plan.keys.byteCount), ranges: scratch.writtenKeys,
            prefixByteCount: Collection.prefixByteCount)
        return BatchResult(lsn: lsn, count: scratch.writtenKeys.count, keys: keys, errors: failures.sorted())
    }

    // MARK: Planning, without latches

    func planItems(_ request: BatchRequest, _ failures: inout BatchFailures) throws(DocumentError) {
        let (list, isDocuments): (UnsafeRawBufferPointer, Bool) =
            switch request.items {
            case .documents(let bytes): (bytes, true)
            case .operations(let bytes): (bytes, false)
            }
        var reader = MessagePackReader(list)
        guard let count = try? reader.readArrayHeader() else {
            let name = isDocuments ? "documents" : "operations"
            throw DocumentError(.badRequest, "'\(name)' must be an array", details: [.init("field", .string(name))])
        }
        guard count <= BatchRequest.itemCountMax else {
            throw DocumentError(
                .tooLarge, "A batch has at most \(BatchRequest.itemCountMax) items, not \(count): send several batches")
        }
        if count > 0 { scratch.ids = worker.store.ids.reserve(count, asObjectIDs: request.options.isVerbatim) }
        // A stored document has about 128 bytes more than its item, and the record has a compressed copy.
        try worker.budget.expect(scratch.plan.byteCount(forItems: count) + 2 * (list.count + 192 * count))
        try worker.budget.reserve(.plan, scratch.plan.byteCount(forItems: count))
        scratch.plan.reserveCapacity(count)
        for index in 0..<count {
            let incoming = isDocuments ? nextDocument(&reader, request.options) : nil
            guard let bytes = incoming?.bytes ?? (try? reader.readRawValue()) else {
                throw DocumentError(.badPayload, "The batch is not well-formed MessagePack")
            }
            try worker.budget.reserve(.plan, scratch.plan.byteCount(forItems: count))
            try worker.budget.spend(1 + bytes.count >> 10 + scratch.plan.collections.count >> 6)
            do throws(DocumentError) {
                if let incoming {
                    try planDocument(incoming, .create, nil, request.collection, index, request.options)
                } else if isDocuments {
                    // Throws the reason why this is no document.
                    _ = try IncomingDocument(bytes, request.options)
                } else {
                    try planOperation(bytes, index, request)
                }
            } catch {
                if try failures.note(error, index: index, worker.budget) == .stop { break }
            }
        }
    }

    /// Reads the next document of a list: the walk over its fields also finds its end. Nil, with the reader where it was, if the
    /// next value is no document.
    @inline(__always)
    private func nextDocument(_ reader: inout MessagePackReader, _ options: WriteOptions) -> IncomingDocument? {
        let rest = UnsafeRawBufferPointer(rebasing: reader.bytes[reader.position...])
        guard let next = try? IncomingDocument(rest, options, isAlone: false) else { return nil }
        reader = MessagePackReader(reader.bytes, position: reader.position + next.bytes.count)
        return next
    }

    private func planOperation(_ bytes: UnsafeRawBufferPointer, _ index: Int, _ request: BatchRequest) throws(DocumentError) {
        let operation = try BatchOperation(bytes, scratch: worker.operationScratch)
        if !operation.database.isEmpty { try operation.checkDatabase(of: request) }
        var target = request.collection
        if operation.collection.count > 0 {
            let creates = operation.operation != .delete
            target = try worker.collection(
                database: request.database, name: operation.collection, create: creates && request.options.mayBlock,
                transaction: request.options.transaction)
            if target == nil, !creates, scratch.plan.toleratesMissing, operation.ifMatch == nil, operation.filter.isEmpty {
                return
            }
            if target == nil { throw creates ? .mustOffload : Self.missing(operation.key) }
        }
        var options = request.options
        options.upserts = operation.upserts ?? request.upserts ?? (operation.operation == .put)
        options.ifMatch = operation.ifMatch
        switch operation.operation {
        case .create where operation.isStored:
            guard request.takesStored, options.transaction == nil else {
                throw BatchOperation.bad("stored", "'stored' needs the feature \"restore\", the role write and no transaction")
            }
            let incoming: IncomingDocument = try IncomingDocument(operation.data)
            try planDocument(incoming, .restore, operation.key, target, index, options)
        case .create, .put:
            if target == nil { throw Self.withoutCollection }
            var incoming = try IncomingDocument(operation.data, options)
            if !operation.createdAt.isEmpty { try incoming.times.takeCreation(operation.createdAt) }
            if incoming.isMarker, !operation.filter.isEmpty {
                throw BatchOperation.bad("filters", "A marker document is not stored, so it takes no 'filters'")
            }
            try planDocument(incoming, operation.operation ?? .create, operation.key, target, index, options)
        default:
            try planChange(operation, target, index, options)
        }
        if !operation.filter.isEmpty { scratch.plan.guardLastItem(with: operation.filter) }
    }

    private func planDocument(
        _ incoming: IncomingDocument, _ operation: BatchItem.Operation, _ key: UnsafeRawBufferPointer?,
        _ collection: Collection?, _ index: Int, _ options: WriteOptions
    ) throws(DocumentError) {
        guard let collection else { throw Self.withoutCollection }
        let allowsNull = key?.isEmpty == false || (operation == .create && options.allowsNullID)
        var given = try incoming.givenKey(worker.idScratch, allowsNull: allowsNull)
        if operation == .put, given.count == 0, let key, key.count == 0, key.baseAddress != nil {
            throw BatchOperation.bad("key", "'key' is empty: a put names its document, or leaves 'key' out for a new one")
        }
        if given.count == 0, let key, key.count > 0 {
            try IncomingDocument.checkKey(key)
            given = key
        } else if let key, key.count > 0, !areEqual(given, key) {
            throw BatchOperation.bad("key", "'key' and the document's '_id' differ")
        }
        var item = BatchItem(operation: operation, index: index, collection: scratch.plan.place(of: collection), options: options)
        item.kept = scratch.plan.keep(incoming)
        if incoming.isMarker, collection === scratch.plan.newCollection {
            item.operation = .marker
            try Catalog.check(dimensions: incoming.markerDimensions)
            item.undeclaredDimensions = incoming.markerDimensions
        } else if incoming.isMarker {
            item.operation = .marker
            if !options.mayBlock { throw .mustOffload }
            _ = try worker.store.catalog.createCollection(
                database: collection.database, name: collection.name, vectorDimensions: incoming.markerDimensions,
                durability: options.durability)
        } else {
            item.undeclaredDimensions = try worker.checkVector(incoming.vectorValue, in: collection, options)
        }
        let isGenerated = given.count == 0
        let engineKey = isGenerated ? nextEngineKey(collection) : worker.engineKey(collection, given)
        scratch.plan.append(item, engineKey: engineKey, isGenerated: isGenerated)
    }

    /// The engine's key with a new id. The ids of a batch are reserved together.
    private func nextEngineKey(_ collection: Collection) -> UnsafeRawBufferPointer {
        guard var run = scratch.ids else { preconditionFailure("ids are drawn before the first item") }
        let key = worker.engineKey(collection, &run)
        scratch.ids = run
        return key
    }

    private func planChange(
        _ operation: BatchOperation, _ collection: Collection?, _ index: Int, _ options: WriteOptions
    ) throws(DocumentError) {
        guard let collection else { throw Self.withoutCollection }
        try IncomingDocument.checkKey(operation.key)
        let kind = operation.operation ?? .delete
        var item = BatchItem(operation: kind, index: index, collection: scratch.plan.place(of: collection), options: options)
        if kind == .update {
            item.body = operation.updates
            try worker.updateFields.load(
                item.body, key: operation.key, options, filter: operation.filter)
            item.undeclaredDimensions = try worker.checkVector(worker.updateFields.vectorValue, in: collection, options)
        }
        scratch.plan.append(item, engineKey: worker.engineKey(collection, operation.key), isGenerated: false)
    }

    // MARK: Applying, under the latches

    /// Adds what the items write to `changes`. `didApply` gets the place of each item that succeeds, and returns whether to
    /// continue.
    func applyItems(
        _ failures: inout BatchFailures, didApply: (Int) throws(DocumentError) -> Bool = { (_) throws(DocumentError) in true }
    ) throws(DocumentError) {
        scratch.writtenKeys.removeAll(keepingCapacity: scratch.writtenKeys.capacity <= 4096)
        scratch.writtenKeys.reserveCapacity(scratch.plan.items.count)
        if scratch.plan.itemsMayMeet {
            try worker.budget.reserve(.states, scratch.plan.items.count * BatchStates.keyByteCount)
            scratch.states.begin(count: scratch.plan.items.count)
        }
        var guards = BatchGuard()
        var loading = BatchLoading(worker.engine)
        for place: Int in 0..<scratch.plan.items.count {
            let item: BatchItem = scratch.plan.items[place]
            if failures.excludes(item.index) { continue }
            try worker.budget.spend(2)
            loadItems(from: place, &loading)
            if !scratch.plan.hasNewKeysOnly, place + Self.prefetchDistance < scratch.plan.items.count {
                let ahead = scratch.plan.items[place + Self.prefetchDistance]
                worker.reader.prefetch(scratch.plan.engineKey(ahead), hash: ahead.hash)
            }
            do throws(DocumentError) {
                try apply(item, &guards)
            } catch {
                if try failures.note(error, index: item.index, isApplying: true, worker.budget) == .stop { break }
                continue
            }
            if item.undeclaredDimensions != nil { scratch.plan.noteFirstVector(item) }
            scratch.writtenKeys.append(item.keyOffset..<(item.keyOffset + item.keyByteCount))
            guard try didApply(place) else { break }
        }
    }

    private func apply(_ item: BatchItem, _ guards: inout BatchGuard) throws(DocumentError) {
        let collection = scratch.plan.collections[item.collection]
        if let dimensions = item.undeclaredDimensions,
            let expected = collection.vectorDimensions ?? scratch.plan.firstDimensions(of: item.collection),
            expected != dimensions
        {
            throw VectorField.mismatch(expected: expected, actual: dimensions)
        }
        let engineKey = scratch.plan.engineKey(item)
        switch item.operation {
        case .marker:
            return
        case .create:
            if try isPresent(item, engineKey) {
                throw DocumentWorker.duplicate(DocumentWorker.documentKey(engineKey), collection)
            }
            try put(item, engineKey, in: collection, replacing: nil)
        case .restore:
            if try isPresent(item, engineKey) {
                throw DocumentWorker.duplicate(DocumentWorker.documentKey(engineKey), collection)
            }
            try restore(item, engineKey, in: collection)
        case .put:
            let earlier = try guarded(item, engineKey, &guards)
            try checkMatch(item, earlier, engineKey)
            if earlier == nil && !item.options.upserts { throw Self.missing(DocumentWorker.documentKey(engineKey)) }
            try put(item, engineKey, in: collection, replacing: earlier)
        case .update:
            try worker.updateFields.load(
                item.body, key: DocumentWorker.documentKey(engineKey), item.options,
                filter: item.guardIndex.map { scratch.plan.guards[Int($0)] } ?? .none)
            let earlier = try guarded(item, engineKey, &guards)
            guard let place = try worker.putMerged(engineKey, earlier, of: collection, item.options) else {
                throw Self.missing(DocumentWorker.documentKey(engineKey))
            }
            if scratch.plan.itemsMayMeet { scratch.states.set(item, place, in: scratch.plan) }
        case .delete:
            guard let earlier = try guarded(item, engineKey, &guards) else {
                if scratch.plan.toleratesMissing, item.options.ifMatch == nil { return }
                throw Self.missing(DocumentWorker.documentKey(engineKey))
            }
            try checkMatch(item, earlier, engineKey)
            try worker.changes.delete(
                engineKey, in: collection, earlier, at: worker.nowMicroseconds, transaction: item.options.transaction)
            if scratch.plan.itemsMayMeet { scratch.states.set(item, nil, in: scratch.plan) }
        }
    }

    private func put(
        _ item: BatchItem, _ engineKey: UnsafeRawBufferPointer, in collection: Collection, replacing earlier: DocumentView?
    ) throws(DocumentError) {
        let flags = scratch.plan.collectRuns(of: item, into: &worker.changes.splice)
        if item.kept.hasRevision, let earlier { try worker.changes.splice.removeRevision(of: earlier) }
        let place = try worker.changes.put(
            engineKey, in: collection, replacing: earlier, flags: flags, at: worker.now,
            times: scratch.plan.times(of: item, replacing: earlier), transaction: item.options.transaction)
        if scratch.plan.itemsMayMeet { scratch.states.set(item, place, in: scratch.plan) }
    }

    @inline(never)
    private func restore(_ item: BatchItem, _ engineKey: UnsafeRawBufferPointer, in collection: Collection) throws(DocumentError)
    {
        let flags: DocumentFlags = scratch.plan.collectRuns(of: item, into: &worker.changes.splice)
        let place: Range<Int> = try worker.changes.put(
            engineKey, in: collection, replacing: nil, flags: flags, at: worker.now,
            times: scratch.plan.times(of: item, replacing: nil), validates: false, transaction: item.options.transaction)
        if scratch.plan.itemsMayMeet { scratch.states.set(item, place, in: scratch.plan) }
    }

    private func checkMatch(_ item: BatchItem, _ earlier: DocumentView?, _ engineKey: UnsafeRawBufferPointer)
        throws(DocumentError)
    {
        guard let expected = item.options.ifMatch, earlier?.revision != expected else { return }
        throw DocumentWorker.conflict(DocumentWorker.documentKey(engineKey), expected: expected, actual: earlier?.revision)
    }

    private func isPresent(_ item: BatchItem, _ engineKey: UnsafeRawBufferPointer) throws(DocumentError) -> Bool {
        if scratch.plan.hasNewKeysOnly { return false }
        if scratch.plan.itemsMayMeet, let state = scratch.states.find(item, in: scratch.plan) { return state.place != nil }
        // A new collection has the id of the one that it replaces. Documents that are stored under its keys are removed by the
        // same record.
        if scratch.plan.collections[item.collection] === scratch.plan.newCollection { return false }
        return try worker.exists(
            engineKey, hash: item.hash, in: scratch.plan.collections[item.collection], mayBlock: item.options.mayBlock,
            transaction: item.options.transaction)
    }

    /// The newest document of an item's key, checked against the item's guard.
    @inline(__always)
    private func guarded(
        _ item: BatchItem, _ engineKey: UnsafeRawBufferPointer, _ guards: inout BatchGuard
    ) throws(DocumentError) -> DocumentView? {
        let document = try newest(item, engineKey)
        try worker.budget.spend((document?.bytes.count ?? 0) >> 10)
        if let index = item.guardIndex {
            try worker.budget.spend(scratch.plan.guards[Int(index)].count * (1 + (document?.bytes.count ?? 0) >> 10) / 16)
            try guards.check(
                scratch.plan.guards[Int(index)], on: document, key: DocumentWorker.documentKey(engineKey),
                in: scratch.plan.collections[item.collection], item.options)
        }
        return document
    }

    /// The newest document of an item's key. What this batch wrote is copied aside, because the batch's bytes move as it grows;
    /// its position is not known yet and matches no `if_match`.
    private func newest(_ item: BatchItem, _ engineKey: UnsafeRawBufferPointer) throws(DocumentError) -> DocumentView? {
        if scratch.plan.hasNewKeysOnly { return nil }
        if scratch.plan.itemsMayMeet, let state = scratch.states.find(item, in: scratch.plan) {
            guard let place = state.place else { return nil }
            scratch.states.rereadByteCount += place.count
            if let finalVersions = scratch.finalVersions {
                return DocumentView(key: DocumentWorker.documentKey(engineKey), value: finalVersions[state.number], lsn: .max)
            }
            try worker.budget.reserve(.versions, place.count)
            worker.pendingValue.removeAll()
            _ = worker.pendingValue.append(worker.changes.value(at: place))
            let value = worker.pendingValue.bytes(at: 0, count: place.count)
            return DocumentView(key: DocumentWorker.documentKey(engineKey), value: value, lsn: .max)
        }
        return try worker.present(
            worker.stored(
                engineKey, hash: item.hash, at: .max, mayBlock: item.options.mayBlock, transaction: item.options.transaction),
            engineKey,
            in: scratch.plan.collections[item.collection],
            mayBlock: item.options.mayBlock, transaction: item.options.transaction)
    }

    private static var withoutCollection: DocumentError {
        BatchOperation.bad("collection", "The operation names no collection")
    }

    private static func missing(_ key: UnsafeRawBufferPointer) -> DocumentError {
        DocumentError(.conflict, "Document '\(key.idText)' does not exist", details: [.init("id", MessagePackValue(key: key))])
    }

    /// Called before each item of a batch is applied. If the block cache has had a miss, reads the
    /// documents of the next items in parallel.
    @inline(__always)
    private func loadItems(from place: Int, _ progress: inout BatchLoading) {
        guard place >= progress.loadedEnd, worker.engine.blockMissCount != progress.missCount else { return }
        progress.missCount = worker.engine.blockMissCount
        progress.loadedEnd = place + BlockBatch.countMax
        guard scratch.plan.items[place].options.mayBlock, !scratch.plan.hasNewKeysOnly else { return }
        worker.engine.loadBlocks(scratch.plan.items.count - place, at: .max) {
            scratch.plan.engineKey(scratch.plan.items[place + $0])
        }
    }

    /// Adds the idempotency record of a batch request, once all its items are applied.
    private func record(_ note: OperationNote, _ result: BatchResult, _ options: WriteOptions) {
        let outcome = OutputBytes(capacity: 64 + 20 * result.count)
        outcome.writeArrayHeader(2)
        result.keys.encode(into: outcome)
        result.errors.encode(into: outcome)
        IdempotentWriter(worker).record(note, outcome: outcome.bytes, options)
    }

    private func repeatedBatch(_ remembered: RememberedOperation) throws(DocumentError) -> BatchResult {
        // The decoded keys and errors, and the response.
        try worker.budget.reserve(.errors, 3 * remembered.outcome.count)
        var reader = MessagePackReader(remembered.outcome)
        do throws(MessagePackError) {
            guard try reader.readArrayHeader() == 2 else { throw MessagePackError(.wrongType, at: 0) }
            let keys = try BatchKeys(decoding: &reader, into: &worker.pendingValue)
            let errors = try [BatchItemError](decoding: &reader)
            return BatchResult(lsn: remembered.lsn, count: keys.count, keys: keys, errors: errors)
        } catch {
            throw IdempotentWriter.damagedRecord
        }
    }
}

/// How far the documents of a batch were read ahead.
private struct BatchLoading {
    var missCount: UInt64
    var loadedEnd: Int = 0

    init(_ engine: Engine) { missCount = engine.blockMissCount }
}
