import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaText
import NexaWire

/// Creates and drops text indexes and changes their state, each with one log record. What writers
/// maintain changes under all key latches, as with other indexes.
extension Catalog {
    /// Creates the text index of a collection, or finds the one with this definition. It is
    /// `building` if the collection has documents. CONFLICT if the name is taken, or the collection
    /// has another text index. An index whose build has failed is replaced.
    package func createTextIndex(
        _ definition: TextIndexDefinition, database: String, collection name: String, durability: Durability = .disk,
        note: OperationNote? = nil
    ) throws(DocumentError) -> (index: TextIndex, isNew: Bool, lsn: LSN) {
        changes.lock()
        defer { changes.unlock() }
        guard let collection: Collection = view.collection(database: database, name: name) else {
            throw Self.noSuchCollection(name, database: database)
        }
        if let known: TextIndex = collection.textIndex, known.isKept {
            if known.definition.with(.latest) == definition.with(.latest) { return (known, false, view.lsn) }
            throw DocumentError(
                .conflict, "A collection has at most one text index: drop '\(known.definition.name)' first",
                details: [.init("index", .string(known.definition.name))])
        }
        let names: [String] = collection.indexes.map(\.definition.name) + collection.vectorIndexes.map(\.definition.name)
        if names.contains(definition.name) { throw Self.isTaken(definition.name) }
        if let failed: TextIndex = collection.textIndex { _ = try removeIndex(failed, of: collection, durability, nil) }
        try Self.checkRoom(in: collection, leaving: collection.indexes)
        try checkDiskSpace()
        let counter: UInt32 = try nextIndexCounter(1)
        let index = TextIndex(
            id: KeySpace.indexBit | counter, collectionID: collection.id, definition: definition, createdAt: clock.microseconds(),
            analyzerRevision: analyzerRevision)
        let batch = WriteBatch(reserve: 512)
        put(CatalogRecord.key(.nextID, []), CatalogRecord.bytes(of: counter + 1), to: batch)
        let lsn: LSN = try withAllLatches { () throws(DocumentError) -> LSN in
            let state: Index.State = try isEmpty(collection) ? .ready : .building
            putEmpty(index, state, to: batch)
            let lsn: LSN = try commit(batch, durability, note)
            index.setState(state, storedFingerprint: index.fingerprint)
            collection.setTextIndex(index)
            noteIndexChange()
            return lsn
        }
        publish(view.putting(collection, nextCollectionID: counter + 1, at: lsn))
        return (index, true, lsn)
    }

    /// All text indexes, with their collections.
    package func textIndexes() -> [(collection: Collection, index: TextIndex)] {
        view.table.textIndexed.values.compactMap { collection in collection.textIndex.map { (collection, $0) } }
    }

    /// Starts a new generation of deltas and returns it. No write adds to a lower one afterwards.
    package func freezeDeltas(of index: TextIndex) throws(DocumentError) -> UInt64 {
        changes.lock()
        defer { changes.unlock() }
        return try withAllLatches {
            noteIndexChange()
            return index.generation(engine, isNew: true)
        }
    }

    /// Marks the index as `ready`. Or removes all its content, so that it is `building` from the
    /// start or has `failed`. Does nothing if `manifest` is no longer the stored one.
    package func setState(_ state: Index.State, of index: TextIndex, _ manifest: TextManifest) throws(DocumentError) {
        changes.lock()
        defer { changes.unlock() }
        guard try manifest.isCurrent(index, engine.makeReader()) else { return }
        let batch = WriteBatch(reserve: 512)
        if state == .ready {
            var complete: TextManifest = manifest
            complete.buildStart = nil
            complete.put(of: index, to: batch)
            put(index, state, to: batch)
        } else {
            Self.removeKeys(of: index.id, from: batch)
            putEmpty(index, state, to: batch)
        }
        let lsn: LSN = try withAllLatches { () throws(DocumentError) -> LSN in
            let lsn: LSN = try commit(batch, .disk)
            index.setState(state, storedFingerprint: index.fingerprint)
            noteIndexChange()
            return lsn
        }
        publish(view.replacing(at: lsn))
    }

    func removeIndex(
        _ index: TextIndex, of collection: Collection, _ durability: Durability, _ note: OperationNote?
    ) throws(DocumentError) -> LSN {
        let batch = WriteBatch(reserve: 256)
        noteTime(in: batch)
        Self.addDrop(of: index, to: batch)
        let lsn: LSN = try withAllLatches { () throws(DocumentError) -> LSN in
            let lsn: LSN = try commit(batch, durability, note)
            collection.setTextIndex(nil)
            noteIndexChange()
            return lsn
        }
        publish(view.putting(collection, droppedIndexID: index.id, at: lsn))
        return lsn
    }

    static func addDrop(of index: TextIndex, to batch: WriteBatch) {
        removeKeys(of: index.id, from: batch)
        CatalogRecord.key(.textIndex, CatalogRecord.bytes(of: index.id)).withUnsafeBytes { batch.delete(key: $0) }
    }

    /// Adds the catalog entry and, unless the index has failed, a manifest without segments.
    func putEmpty(_ index: TextIndex, _ state: Index.State, to batch: WriteBatch) {
        put(index, state, to: batch)
        if case .failed = state { return }
        TextManifest(fingerprint: index.fingerprint, isBuilding: state == .building).put(of: index, to: batch)
    }

    private func put(_ index: TextIndex, _ state: Index.State, to batch: WriteBatch) {
        var entries: [MessagePackValue.Entry] = [
            .init("collection", .int(Int64(index.collectionID))), .init("created_at", .int(index.createdAt)),
            .init("state", .string(state.name)), .init("analyzer", .int(Int64(bitPattern: index.fingerprint))),
            .init("analyzer_version", .int(Int64(index.definition.schema.analyzer.version.rawValue))),
        ]
        if case .failed(let reason) = state { entries.append(.init("error", .string(reason))) }
        let value: [UInt8] = MessagePackValue.map(entries + index.definition.entries).encoded()
        put(CatalogRecord.key(.textIndex, CatalogRecord.bytes(of: index.id)), value, to: batch)
    }
}

extension CatalogRecord {
    /// The text index of a catalog entry; nil if it cannot be read.
    static func textIndex(id: UnsafeRawBufferPointer, value: UnsafeRawBufferPointer, analyzerRevision: UInt64) -> TextIndex? {
        guard let id: UInt32 = self.id(id), id & KeySpace.indexBit != 0, let map = try? MessagePackValue(decoding: value),
            let collection: UInt32 = map["collection"]?.intValue.flatMap(UInt32.init(exactly:)),
            let createdAt: Int64 = map["created_at"]?.intValue, let analyzer: Int64 = map["analyzer"]?.intValue,
            let state = Index.State(map["state"]?.stringValue, error: map["error"]?.stringValue),
            let name: String = map["name"]?.stringValue,
            let definition = try? TextIndexDefinition(keys: map["keys"] ?? .null, text: map["text"] ?? .null, name: name)
        else { return nil }
        // The fingerprint of an unknown version differs from this node's, which causes a rebuild.
        let version = TextAnalyzer.Version(rawValue: Int(map["analyzer_version"]?.intValue ?? 1)) ?? .latest
        let index = TextIndex(
            id: id, collectionID: collection, definition: definition.with(version), createdAt: createdAt,
            analyzerRevision: analyzerRevision)
        index.setState(state, storedFingerprint: UInt64(bitPattern: analyzer))
        return index
    }
}
