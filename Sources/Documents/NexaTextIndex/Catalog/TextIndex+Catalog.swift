import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaText
import NexaWire

/// Text indexes in the catalog. The fields of an entry:
///
///     state, error?, analyzer, analyzer_version, name, keys, text
extension TextIndex: CatalogIndex {
    package var name: String { definition.name }
    package var definitionFields: [MessagePackValue.Entry] { definition.entries }
    package var needsJob: Bool { true }
    package var delaysWrites: Bool { backlogByteCount > options.backlogByteCountSlow && isKept }

    package var traits: IndexTraits {
        IndexTraits(
            noun: "text index", hintRefusal: "is a text index, which needs a filter that requires $text", definesFilters: true)
    }

    package func follow(_ newer: any CatalogIndex, at lsn: LSN) -> Bool {
        // The definition changes if an older leader rebuilds the index with its own analyzer.
        guard let newer = newer as? TextIndex, newer.definition == definition else { return false }
        take(newer)
        return true
    }

    package func reinitialize(_ engine: Engine, in batch: WriteBatch) -> [MessagePackValue.Entry]? { putEmpty(.ready, to: batch) }

    package func keyPath(for request: KeyPathRequest) throws(DocumentError) -> (any KeyAccessPath)? {
        try TextAccess(self, request)
    }

    package func statistics(_ engine: Engine, at lsn: inout LSN) -> [MessagePackValue.Entry] {
        segmentCount.map { [.init("segments", .int(Int64($0)))] } ?? []
    }

    package func verify(_ store: DocumentStore, _ collection: Collection) throws(DocumentError) -> String? {
        try TextIndexCheck.problem(store, collection, self)
    }

    /// Adds a manifest without segments, unless the index has failed. Returns the entry's fields.
    fileprivate func putEmpty(_ state: IndexState, to batch: WriteBatch) -> [MessagePackValue.Entry] {
        if state == .ready || state == .building {
            TextManifest(fingerprint: fingerprint, isBuilding: state == .building).put(of: self, to: batch)
        }
        return storedFields(state)
    }

    private func storedFields(_ state: IndexState) -> [MessagePackValue.Entry] {
        state.fields + [
            .init("analyzer", .int(Int64(bitPattern: fingerprint))),
            .init("analyzer_version", .int(Int64(definition.schema.analyzer.version.rawValue))),
        ] + definition.entries
    }

    /// Starts a new generation of deltas and returns it. No write adds to a lower one afterwards.
    package func freezeDeltas(_ store: DocumentStore) -> UInt64 {
        store.catalog.alterInMemory { generation(store.engine, isNew: true) }
    }

    /// Marks the index as ready. Or removes all its content, so that it is building from the start
    /// or has failed. Does nothing if `manifest` is no longer the stored one.
    package func commit(_ state: IndexState, _ manifest: TextManifest, _ store: DocumentStore) throws(DocumentError) {
        try store.catalog.alter(self) { change throws(DocumentError) in
            guard try manifest.isCurrent(self, store.engine.makeReader()) else { return nil }
            guard state == .ready else {
                removeKeys(from: change.batch)
                return putEmpty(state, to: change.batch)
            }
            var complete = manifest
            complete.buildStart = nil
            complete.put(of: self, to: change.batch)
            return storedFields(state)
        } apply: { _, _ in
            setState(state, storedFingerprint: fingerprint)
        }
    }
}

extension TextIndexDefinition: CatalogIndexDefinition {
    package static let tag = TextAccessMethod.tag

    package func relation(to index: any CatalogIndex) throws(DocumentError) -> IndexRelation {
        guard let index = index as? TextIndex else { return .unrelated }
        guard index.isKept else { return .supersedes }
        if isEquivalent(to: index.definition) { return .equivalent }
        throw DocumentError(
            .conflict, "A collection has at most one text index: drop '\(index.name)' first",
            details: [.init("index", .string(index.name))])
    }

    package func initialize(_ index: NewIndex) -> [MessagePackValue.Entry] {
        TextIndex(index.header, self, index.methods[TextAccessMethod.self].options)
            .putEmpty(index.isEmpty ? .ready : .building, to: index.batch)
    }
}
