import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire

/// The document that an upsert makes where nothing matches its filter.
extension FilterWriter {
    /// Stores a document from the filter's equalities and the request's body, and answers its position. Nil, with nothing
    /// written, if the search at `searched` may have missed a document that was created since, or if an index was created or
    /// dropped meanwhile: the caller has to search again.
    func upsert(_ request: FilterChange, searched: LSN) throws(DocumentError) -> LSN? {
        try request.beginBatch(worker)
        return try worker.purgingExpired(request.spec.options) { () throws(DocumentError) in
            try upsertOnce(request, searched: searched)
        }
    }

    private func upsertOnce(_ request: FilterChange, searched: LSN) throws(DocumentError) -> LSN? {
        let seed = try UpsertSeed(request.spec, takesImplied: true)
        let hash: UInt64 = seed.hash &+ UInt64(request.collection.id)
        request.transaction?.upsertStripes.insert(KeyLatches.stripe(of: hash))
        return try worker.store.upserts.make(hash, searched: request.transaction == nil ? searched : .max) {
            () throws(DocumentError) -> LSN? in
            do throws(DocumentError) {
                return try insert(request, seed, searched: searched)
            } catch {
                // `{"tags": {"$in": ["a"]}}` also matches an array, which the update may create with `$push`.
                guard error.code == .badUpdate, seed.hasImplied else { throw error }
                return try insert(request, try UpsertSeed(request.spec, takesImplied: false), searched: searched)
            }
        }
    }

    private func insert(_ request: FilterChange, _ seed: UpsertSeed, searched: LSN) throws(DocumentError) -> LSN? {
        let spec = request.spec
        worker.stampNow()
        let engineKey: UnsafeRawBufferPointer
        let named: [UInt8]? = spec.isPipeline ? try runPipeline(spec, seed) : try seed.newKey(spec)
        if let key: [UInt8] = named ?? spec.defaultKey {
            engineKey = try key.span.withUnsafeBytes { key throws(DocumentError) in
                try IncomingDocument.checkKey(key)
                return worker.engineKey(request.collection, key)
            }
        } else {
            var run = worker.store.ids.reserve(1, asObjectIDs: spec.options.isVerbatim)
            engineKey = worker.engineKey(request.collection, &run)
        }
        let indexVersion = worker.store.catalog.indexVersion
        worker.changes.removeAll()
        let place = try putNew(request, seed, engineKey)
        let document = worker.changes.document(at: place, engineKey)
        if spec.answer == .after { try request.projection?.check(document) }
        if document.flags.contains(.vector), let vector = findValue("vector", in: document.bytes),
            let dimensions = try worker.checkVector(vector, in: request.collection, spec.options)
        {
            try worker.declareVectors(dimensions, in: request.collection, spec.options)
        }
        return try worker.withLatch(DocumentWorker.hash(engineKey), spec.options) { () throws(DocumentError) -> LSN? in
            try request.collection.checkName(resolvedAt: worker.resolvedAt)
            if let stored = try worker.present(
                worker.stored(engineKey, at: .max, mayBlock: true, transaction: request.transaction), engineKey,
                in: request.collection, mayBlock: true, transaction: request.transaction)
            {
                if stored.lsn > searched { return nil }
                throw DocumentWorker.duplicate(DocumentWorker.documentKey(engineKey), request.collection)
            }
            guard indexVersion == worker.store.catalog.indexVersion else { return nil }
            var progress = request.progress
            progress.upsertedKey = Array(DocumentWorker.documentKey(engineKey))
            progress.isDone = true
            if spec.answer == .after { progress.keep(worker.changes.value(at: place)) }
            record(progress, of: request)
            do throws(DocumentError) {
                let lsn = try worker.commitWrites(spec.options)
                request.progress = progress
                return lsn
            } catch {
                guard try isCausedByNewMatch(error, request, searched: searched) else { throw error }
                return nil
            }
        }
    }

    /// Whether a unique index refused the document because of one that matches the filter and was written
    /// after the search: by CREATE, or by an upsert under another latch.
    private func isCausedByNewMatch(_ error: DocumentError, _ request: FilterChange, searched: LSN) throws(DocumentError) -> Bool
    {
        guard error.code == .duplicate, let id = error.details.first(where: { $0.key == "id" }),
            let ownerKey = DocumentKey(id.value)
        else {
            return false
        }
        let key = ownerKey.bytes.withUnsafeBytes { worker.engineKey(request.collection, $0) }
        guard let owner = try worker.stored(key, at: .max, mayBlock: true, transaction: request.transaction) else { return false }
        return try owner.lsn > searched ? request.filter.evaluate(owner.rebased(on: request.collection.revisionBase)) : false
    }

    private func putNew(
        _ request: FilterChange, _ seed: UpsertSeed, _ engineKey: UnsafeRawBufferPointer
    ) throws(DocumentError) -> Range<Int> {
        let spec = request.spec
        if spec.action == .replace {
            let incoming = try IncomingDocument(spec.body, spec.options)
            if incoming.idValue.count > 0 { try UpdateFields.checkID(incoming.idValue, DocumentWorker.documentKey(engineKey)) }
            let flags = incoming.collectRuns(into: &worker.changes.splice)
            return try worker.changes.put(
                engineKey, in: request.collection, replacing: nil, flags: flags, at: worker.now, times: incoming.times,
                transaction: request.transaction)
        }
        let filtered: SuppliedTimes = try seed.times()
        if spec.isPipeline {
            try seed.update.span.withUnsafeBytes { update throws(DocumentError) in
                let vector: UnsafeRawBufferPointer? = findValue("$set", in: update).flatMap { findValue("vector", in: $0) }
                try worker.updateFields.collectResult(
                    key: DocumentWorker.documentKey(engineKey), seedVector: vector ?? .none, into: &worker.changes.splice)
            }
            return try worker.changes.put(
                engineKey, in: request.collection, replacing: nil, flags: worker.updateFields.flags(merging: []), at: worker.now,
                times: worker.updateFields.times(replacing: nil, []).completed(by: filtered), transaction: request.transaction)
        }
        let base = try document(of: seed, DocumentWorker.documentKey(engineKey))
        try worker.updateFields.load(
            spec.body, key: base.key, spec.options, filter: spec.filter, collation: spec.collation)
        try worker.updateFields.merge(into: base, isNew: true, at: worker.nowMicroseconds, splice: &worker.changes.splice)
        return try worker.changes.put(
            engineKey, in: request.collection, replacing: nil, flags: worker.updateFields.flags(merging: base.flags),
            at: worker.now, times: worker.updateFields.times(replacing: nil, []).completed(by: filtered),
            transaction: request.transaction)
    }

    /// Runs a pipeline on the fields from the filter, for `putNew`. Returns the key of the new document:
    /// the filter's, else the one that the pipeline makes; nil: none.
    private func runPipeline(_ spec: FilterChangeSpec, _ seed: UpsertSeed) throws(DocumentError) -> [UInt8]? {
        let named: [UInt8]? = try seed.newKey(spec)
        let key: [UInt8] = named ?? [UInt8(ascii: "-")]
        return try key.span.withUnsafeBytes { key throws(DocumentError) -> [UInt8]? in
            try IncomingDocument.checkKey(key)
            let base: DocumentView = try document(of: seed, key)
            try worker.updateFields.load(spec.body, key: .none, spec.options, collation: spec.collation)
            let result: UnsafeRawBufferPointer = try worker.updateFields.runPipeline(onNew: base, key: named == nil ? .none : key)
            if let named { return named }
            return try IncomingDocument(result, spec.options).copyOfGivenKey()
        }
    }

    /// A document that has only the fields from the filter. Its bytes are in `pendingValue`.
    private func document(of seed: UpsertSeed, _ key: UnsafeRawBufferPointer) throws(DocumentError) -> DocumentView {
        worker.pendingValue.removeAll()
        let byteCount = try seed.update.span.withUnsafeBytes { update throws(DocumentError) -> Int in
            try worker.updateFields.load(update, key: key)
            try worker.updateFields.collectRuns(at: worker.nowMicroseconds, into: &worker.changes.splice)
            let count = worker.changes.splice.valueByteCount(key: key)
            _ = worker.pendingValue.append(count: count) { target in
                worker.changes.splice.write(
                    to: UnsafeMutableRawBufferPointer(start: target, count: count), flags: worker.updateFields.flags(merging: []),
                    key: key,
                    createdAt: worker.now, updatedAt: worker.now)
            }
            return count
        }
        guard let view = DocumentView(key: key, value: worker.pendingValue.bytes(at: 0, count: byteCount), lsn: 0) else {
            preconditionFailure("a spliced document is not empty")
        }
        return view
    }
}

extension UpsertSeed {
    /// The times that the filter gives to the new document.
    fileprivate func times() throws(DocumentError) -> SuppliedTimes {
        try update.span.withUnsafeBytes { update throws(DocumentError) -> SuppliedTimes in
            var times = SuppliedTimes()
            guard var walk: FieldWalk = findValue("$set", in: update).flatMap({ FieldWalk($0) }) else { return times }
            while walk.next() { _ = try times.take(walk.name, walk.value, .badFilter) }
            return times
        }
    }
}
