import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// BATCH_WRITE: one walk that finds every key, then their latches, then each item against the
/// newest state and the earlier items of the batch, then one commit. Many new documents are put
/// together before the latches are taken (`+NewDocuments`).
///
/// Not atomic means that items fail one by one; what remains is still one record of the log, so a crash never splits it.
extension DocumentWorker {
    /// Runs a BATCH_WRITE as one record of the log. An atomic batch throws the first error, with the item's `index`. A batch with
    /// an `operation` is executed once, however often it is sent; if no item was written, it is not remembered, and a repeat is
    /// executed.
    package func batch(_ request: BatchRequest) throws(DocumentError) -> BatchResult {
        beginWrite()
        if request.ownsItems { try budget.reserve(.input, request.items.bytes.count) }
        guard let operation = request.operation else {
            return try purgingExpired(request.options) { () throws(DocumentError) in try run(request, nil) }
        }
        let note = OperationNote(operation, .batch, names: request.nameHash, key: .none, body: request.items.bytes)
        return try once(note, request.options) { () throws(DocumentError) in
            try purgingExpired(request.options) { () throws(DocumentError) in try run(request, note) }
        } repeated: { remembered throws(DocumentError) in
            try repeatedBatch(remembered)
        }
    }

    private func run(_ request: BatchRequest, _ note: OperationNote?) throws(DocumentError) -> BatchResult {
        var failures = BatchFailures(isAtomic: request.isAtomic, isOrdered: request.isOrdered)
        plan.begin()
        stampNow()
        try planItems(request, &failures)
        try awaitIndexJobs(of: plan.collections, request.options)
        let hashes: [UInt64] = plan.latchedHashes
        // The wait for the latches may outlast a flush.
        if budget.isLarge { reader.release() }
        if plan.hasUndeclaredVectors {
            // A vector declares the dimensions of its collection only if it is stored. So the items are applied once to see which
            // are, and again below, after the declaration.
            var rehearsed = failures
            try withLatches(hashes, request.options) { () throws(DocumentError) in
                try guardingUniqueValues(of: plan.collections, request.options) { () throws(DocumentError) in
                    _ = try buildRecord(&rehearsed)
                }
            }
            for first in plan.firstVectors {
                _ = try store.catalog.declareFirstVector(
                    first.dimensions, in: plan.collections[first.collection], request.options.durability)
            }
        }
        let indexVersion = store.catalog.indexVersion
        let isPrepared = try prepareNewDocuments(request.options)
        if isPrepared, let note, !changes.isEmpty { remember(note, result(lsn: 0, failures), request.options) }
        if isPrepared, !changes.isEmpty { try sealNewDocuments() }
        let lsn = try withLatches(hashes, request.options) { () throws(DocumentError) -> LSN in
            if isPrepared, !changes.isEmpty, indexVersion == store.catalog.indexVersion, try preparedKeysAreFree() {
                return try commitWrites(request.options)
            }
            plan.hasNewKeysOnly = false
            return try guardingUniqueValues(of: plan.collections, request.options) { () throws(DocumentError) in
                let isCoalesced: Bool = try buildRecord(&failures)
                if changes.isEmpty, !isCoalesced { return store.catalog.view.lsn }
                if let note { remember(note, result(lsn: 0, failures), request.options) }
                // The writes of a coalesced batch may cancel out.
                if changes.isEmpty { return engine.appliedLSN }
                return try commitWrites(request.options)
            }
        }
        return result(lsn: lsn, failures)
    }

    func result(lsn: LSN, _ failures: BatchFailures) -> BatchResult {
        let keys = BatchKeys(
            bytes: plan.keys.bytes(at: 0, count: plan.keys.byteCount), ranges: writtenKeys,
            prefixByteCount: Collection.prefixByteCount)
        return BatchResult(lsn: lsn, count: writtenKeys.count, keys: keys, errors: failures.sorted())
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
        if count > 0 { batchIDs = store.ids.reserve(count) }
        // A stored document has about 128 bytes more than its item, and the record has a compressed copy.
        try budget.expect(plan.byteCount(forItems: count) + 2 * (list.count + 192 * count))
        try budget.reserve(.plan, plan.byteCount(forItems: count))
        plan.reserveCapacity(count)
        for index in 0..<count {
            let incoming = isDocuments ? nextDocument(&reader, request.options) : nil
            guard let bytes = incoming?.bytes ?? (try? reader.readRawValue()) else {
                throw DocumentError(.badPayload, "The batch is not well-formed MessagePack")
            }
            try budget.reserve(.plan, plan.byteCount(forItems: count))
            try budget.spend(1 + bytes.count >> 10 + plan.collections.count >> 6)
            do throws(DocumentError) {
                if let incoming {
                    try planDocument(incoming, .create, nil, request.collection, index, request.options)
                } else if isDocuments {
                    // Throws the reason why this is no document.
                    _ = try IncomingDocument(bytes, usesIDField: request.options.usesIDField)
                } else {
                    try planOperation(bytes, index, request)
                }
            } catch {
                if try failures.note(error, index: index, budget) == .stop { break }
            }
        }
    }

    /// Reads the next document of a list: the walk over its fields also finds its end. Nil, with the reader where it was, if the
    /// next value is no document.
    @inline(__always)
    private func nextDocument(_ reader: inout MessagePackReader, _ options: WriteOptions) -> IncomingDocument? {
        let rest = UnsafeRawBufferPointer(rebasing: reader.bytes[reader.position...])
        guard let next = try? IncomingDocument(rest, usesIDField: options.usesIDField, isAlone: false) else { return nil }
        reader = MessagePackReader(reader.bytes, position: reader.position + next.bytes.count)
        return next
    }

    private func planOperation(_ bytes: UnsafeRawBufferPointer, _ index: Int, _ request: BatchRequest) throws(DocumentError) {
        let operation = try BatchOperation(bytes, scratch: operationScratch)
        if !operation.database.isEmpty { try operation.checkDatabase(of: request) }
        var target = request.collection
        if operation.collection.count > 0 {
            let creates = operation.operation != .delete
            target = try collection(
                database: request.database, name: operation.collection, create: creates && request.options.mayBlock)
            if target == nil { throw creates ? .wouldBlock : Self.missing(operation.key) }
        }
        var options = request.options
        options.upserts = operation.upserts ?? request.upserts ?? (operation.operation == .put)
        options.ifMatch = operation.ifMatch
        switch operation.operation {
        case .create where operation.isStored:
            guard request.takesStored, transaction == nil else {
                throw BatchOperation.bad("stored", "'stored' needs the feature \"restore\", and no transaction")
            }
            (options.usesIDField, options.keepsCreationTime) = (false, true)
            let incoming: IncomingDocument = try IncomingDocument(operation.data, usesIDField: false)
            try planDocument(incoming, .restore, operation.key, target, index, options)
        case .create, .put:
            if target == nil { throw Self.withoutCollection }
            let incoming = try IncomingDocument(operation.data, usesIDField: options.usesIDField)
            if incoming.isMarker, !operation.filter.isEmpty {
                throw BatchOperation.bad("filters", "A marker document is not stored, so it takes no 'filters'")
            }
            try planDocument(incoming, operation.operation ?? .create, operation.key, target, index, options)
            if !operation.createdAt.isEmpty { plan.setCreationTimeOfLastItem(operation.createdAt) }
        default:
            try planChange(operation, target, index, options)
        }
        if !operation.filter.isEmpty { plan.guardLastItem(with: operation.filter) }
    }

    private func planDocument(
        _ incoming: IncomingDocument, _ operation: BatchItem.Operation, _ key: UnsafeRawBufferPointer?,
        _ collection: Collection?, _ index: Int, _ options: WriteOptions
    ) throws(DocumentError) {
        guard let collection else { throw Self.withoutCollection }
        let allowsNull = key?.isEmpty == false || (operation == .create && options.usesIDField)
        var given = try incoming.givenKey(idScratch, allowsNull: allowsNull)
        if operation == .put, given.count == 0, let key, key.count == 0, key.baseAddress != nil {
            throw BatchOperation.bad("key", "'key' is empty: a put names its document, or leaves 'key' out for a new one")
        }
        if given.count == 0, let key, key.count > 0 {
            try IncomingDocument.checkKey(key)
            given = key
        } else if let key, key.count > 0, !areEqual(given, key) {
            throw BatchOperation.bad("key", "'key' and the document's '_id' differ")
        }
        var item = BatchItem(operation: operation, index: index, collection: plan.place(of: collection), options: options)
        item.kept = plan.keep(incoming)
        if options.keepsCreationTime, let time = incoming.creationTimeValue.textBytes, TimestampFormatter.isCanonical(time) {
            item.body = time
        }
        // An update can give a stored document the field of a marker.
        let isMarker: Bool = incoming.isMarker && operation != .restore
        if isMarker, collection === plan.newCollection {
            item.operation = .marker
            try Catalog.check(dimensions: incoming.markerDimensions)
            item.undeclaredDimensions = incoming.markerDimensions
        } else if isMarker {
            item.operation = .marker
            if !options.mayBlock { throw .wouldBlock }
            _ = try store.catalog.createCollection(
                database: collection.database, name: collection.name, vectorDimensions: incoming.markerDimensions,
                durability: options.durability)
        } else {
            item.undeclaredDimensions = try checkVector(incoming.vectorValue, in: collection, options)
        }
        let isGenerated = given.count == 0
        let engineKey = isGenerated ? nextEngineKey(collection) : engineKey(collection, given)
        plan.append(item, engineKey: engineKey, isGenerated: isGenerated)
    }

    /// The engine's key with a new id. The ids of a batch are reserved together.
    private func nextEngineKey(_ collection: Collection) -> UnsafeRawBufferPointer {
        guard var run = batchIDs else { preconditionFailure("ids are drawn before the first item") }
        let key = engineKey(collection, &run)
        batchIDs = run
        return key
    }

    private func planChange(
        _ operation: BatchOperation, _ collection: Collection?, _ index: Int, _ options: WriteOptions
    ) throws(DocumentError) {
        guard let collection else { throw Self.withoutCollection }
        try IncomingDocument.checkKey(operation.key)
        let kind = operation.operation ?? .delete
        var item = BatchItem(operation: kind, index: index, collection: plan.place(of: collection), options: options)
        if kind == .update {
            item.body = operation.updates
            try updateFields.load(item.body, key: operation.key, usesIDField: options.usesIDField, filter: operation.filter)
            item.undeclaredDimensions = try checkVector(updateFields.vectorValue, in: collection, options)
        }
        plan.append(item, engineKey: engineKey(collection, operation.key), isGenerated: false)
    }

    // MARK: Applying, under the latches

    /// Adds what the items write to `changes`. `didApply` gets the place of each item that succeeds, and returns whether to
    /// continue.
    func applyItems(
        _ failures: inout BatchFailures, didApply: (Int) throws(DocumentError) -> Bool = { (_) throws(DocumentError) in true }
    ) throws(DocumentError) {
        writtenKeys.removeAll(keepingCapacity: writtenKeys.capacity <= 4096)
        writtenKeys.reserveCapacity(plan.items.count)
        if plan.itemsMayMeet {
            try budget.reserve(.states, plan.items.count * BatchStates.keyByteCount)
            batchStates.begin(count: plan.items.count)
        }
        var guards = BatchGuard()
        var loading = BatchLoading(engine)
        for place: Int in 0..<plan.items.count {
            let item: BatchItem = plan.items[place]
            try budget.spend(2)
            loadItems(from: place, &loading)
            if !plan.hasNewKeysOnly { prefetchItem(at: place + Self.prefetchDistance) }
            do throws(DocumentError) {
                try apply(item, &guards)
            } catch {
                if try failures.note(error, index: item.index, budget) == .stop { break }
                continue
            }
            if item.undeclaredDimensions != nil { plan.noteFirstVector(item) }
            writtenKeys.append(item.keyOffset..<(item.keyOffset + item.keyByteCount))
            guard try didApply(place) else { break }
        }
    }

    private func apply(_ item: BatchItem, _ guards: inout BatchGuard) throws(DocumentError) {
        let collection = plan.collections[item.collection]
        if collection.isDropped { throw Self.dropped(collection) }
        if let dimensions = item.undeclaredDimensions,
            let expected = collection.vectorDimensions ?? plan.firstDimensions(of: item.collection), expected != dimensions
        {
            throw VectorField.mismatch(expected: expected, actual: dimensions)
        }
        let engineKey = plan.engineKey(item)
        switch item.operation {
        case .marker:
            return
        case .create:
            if try isPresent(item, engineKey) { throw Self.duplicate(Self.documentKey(engineKey), collection) }
            try put(item, engineKey, in: collection, replacing: nil)
        case .restore:
            if try isPresent(item, engineKey) { throw Self.duplicate(Self.documentKey(engineKey), collection) }
            try restore(item, engineKey, in: collection)
        case .put:
            let earlier = try guarded(item, engineKey, &guards)
            try checkMatch(item, earlier, engineKey)
            if earlier == nil && !item.options.upserts { throw Self.missing(Self.documentKey(engineKey)) }
            try put(item, engineKey, in: collection, replacing: earlier)
        case .update:
            try updateFields.load(
                item.body, key: Self.documentKey(engineKey), usesIDField: item.options.usesIDField,
                filter: item.guardIndex.map { plan.guards[Int($0)] } ?? .none)
            let earlier = try guarded(item, engineKey, &guards)
            guard let place = try putMerged(engineKey, earlier, of: collection, item.options) else {
                throw Self.missing(Self.documentKey(engineKey))
            }
            if plan.itemsMayMeet { batchStates.set(item, place, in: plan) }
        case .delete:
            guard let earlier = try guarded(item, engineKey, &guards) else { throw Self.missing(Self.documentKey(engineKey)) }
            try checkMatch(item, earlier, engineKey)
            try changes.delete(engineKey, in: collection, earlier, at: nowMicroseconds)
            if plan.itemsMayMeet { batchStates.set(item, nil, in: plan) }
        }
    }

    private func put(
        _ item: BatchItem, _ engineKey: UnsafeRawBufferPointer, in collection: Collection, replacing earlier: DocumentView?
    ) throws(DocumentError) {
        let flags = plan.collectRuns(of: item, replacing: earlier, into: &changes.splice)
        let place = try changes.put(
            engineKey, in: collection, replacing: earlier, flags: flags, at: now, createdAt: item.body.baseAddress)
        if plan.itemsMayMeet { batchStates.set(item, place, in: plan) }
    }

    /// `item.body` is the `_created_at` of a document in the stored layout, which `_updated_at`
    /// follows.
    @inline(never)
    private func restore(_ item: BatchItem, _ engineKey: UnsafeRawBufferPointer, in collection: Collection) throws(DocumentError)
    {
        if DocumentKey.isTyped(Self.documentKey(engineKey)) { try store.typedIDGate.check() }
        let flags: DocumentFlags = plan.collectRuns(of: item, replacing: nil, into: &changes.splice)
        let createdAt: UnsafeRawPointer = item.body.baseAddress!
        let place: Range<Int> = try changes.put(
            engineKey, in: collection, replacing: nil, flags: flags, at: createdAt + StoredLayout.timestampFieldByteCount,
            createdAt: createdAt, note: ChangeNote.restored(at: nowMicroseconds), validates: false)
        if plan.itemsMayMeet { batchStates.set(item, place, in: plan) }
    }

    private func checkMatch(_ item: BatchItem, _ earlier: DocumentView?, _ engineKey: UnsafeRawBufferPointer)
        throws(DocumentError)
    {
        guard let expected = item.options.ifMatch, earlier?.lsn != expected else { return }
        throw Self.conflict(Self.documentKey(engineKey), expected: expected, actual: earlier?.lsn)
    }

    private func isPresent(_ item: BatchItem, _ engineKey: UnsafeRawBufferPointer) throws(DocumentError) -> Bool {
        if plan.hasNewKeysOnly { return false }
        if plan.itemsMayMeet, let state = batchStates.find(item, in: plan) { return state.place != nil }
        // A new collection has the id of the one that it replaces. Documents that are stored under its keys are removed by the
        // same record.
        if plan.collections[item.collection] === plan.newCollection { return false }
        return try exists(engineKey, hash: item.hash, in: plan.collections[item.collection], mayBlock: item.options.mayBlock)
    }

    /// The newest document of an item's key, checked against the item's guard.
    @inline(__always)
    private func guarded(
        _ item: BatchItem, _ engineKey: UnsafeRawBufferPointer, _ guards: inout BatchGuard
    ) throws(DocumentError) -> DocumentView? {
        let document = try newest(item, engineKey)
        try budget.spend((document?.bytes.count ?? 0) >> 10)
        if let index = item.guardIndex {
            try budget.spend(plan.guards[Int(index)].count * (1 + (document?.bytes.count ?? 0) >> 10) / 16)
            try guards.check(
                plan.guards[Int(index)], on: document, key: Self.documentKey(engineKey),
                in: plan.collections[item.collection], item.options)
        }
        return document
    }

    /// The newest document of an item's key. What this batch wrote is copied aside, because the batch's bytes move as it grows;
    /// its position is not known yet and matches no `if_match`.
    private func newest(_ item: BatchItem, _ engineKey: UnsafeRawBufferPointer) throws(DocumentError) -> DocumentView? {
        if plan.hasNewKeysOnly { return nil }
        if plan.itemsMayMeet, let state = batchStates.find(item, in: plan) {
            guard let place = state.place else { return nil }
            batchStates.rereadByteCount += place.count
            if let finalVersions {
                return DocumentView(key: Self.documentKey(engineKey), value: finalVersions[state.number], lsn: .max)
            }
            try budget.reserve(.versions, place.count)
            pendingValue.removeAll()
            _ = pendingValue.append(changes.value(at: place))
            let value = pendingValue.bytes(at: 0, count: place.count)
            return DocumentView(key: Self.documentKey(engineKey), value: value, lsn: .max)
        }
        return try present(
            stored(engineKey, hash: item.hash, at: .max, mayBlock: item.options.mayBlock), engineKey,
            in: plan.collections[item.collection],
            mayBlock: item.options.mayBlock)
    }

    private static var withoutCollection: DocumentError {
        BatchOperation.bad("collection", "The operation names no collection")
    }

    private static func missing(_ key: UnsafeRawBufferPointer) -> DocumentError {
        DocumentError(.conflict, "Document '\(key.idText)' does not exist", details: [.init("id", MessagePackValue(key: key))])
    }
}
