import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// Secondary indexes in the catalog. The fields of an entry:
///
///     state, error?, name, [wide_](keys | collated_keys | typed_keys), unique?, sparse?,
///     filters?, expire_after?, collation?
extension Index: CatalogIndex {
    package var name: String { definition.name }
    package var definitionFields: [MessagePackValue.Entry] { currentDefinition.entries }
    package var needsJob: Bool { state == .building || (state == .ready && expireAfter != nil) }

    package var traits: IndexTraits {
        // Two documents have the same value, one has no valid point, or one has too many entries.
        IndexTraits(
            noun: "index", hintRefusal: "is not ready",
            failureCode: definition.isUnique ? .duplicate : definition.isGeospatial ? .badRequest : .tooLarge)
    }

    package func follow(_ newer: any CatalogIndex, at lsn: LSN) -> Bool {
        guard let newer = newer as? Index else { return false }
        if state != newer.state { setState(newer.state, at: lsn) }
        setExpireAfter(newer.expireAfter)
        return true
    }

    package func reinitialize(_ engine: Engine, in batch: WriteBatch) -> [MessagePackValue.Entry]? {
        definition.putFirstNotes(ofIndex: id, to: batch)
        // Writers do not repeat a note that the index knows of.
        for note in IndexNote.facts where hasNoted(note, in: engine.epoch) {
            note.put(note == .hasArrays ? FanOut.completeMark : [], of: self, to: batch)
        }
        fanOut.putOverflow(fanOut.overflowed(in: engine.epoch), to: batch)
        return nil
    }

    package func statistics(_ engine: Engine, at lsn: inout LSN) -> [MessagePackValue.Entry] {
        let mark: [MessagePackValue.Entry] = definition.typeNames == .narrow ? [.init("outdated", true)] : []
        guard let counted = engine.entryCount(under: id, at: lsn) else { return mark }
        lsn = max(lsn, counted.lsn)
        return mark + [.init("entries", .int(Int64(counted.count)))]
    }

    package func verify(_ store: DocumentStore, _ collection: Collection) throws(DocumentError) -> String? {
        try IndexCheck.run(store.engine, collection, self).problem
    }
}

extension IndexDefinition: CatalogIndexDefinition {
    package static let tag = UInt8(ascii: "i")

    package func relation(to index: any CatalogIndex) -> IndexRelation {
        guard let index = index as? Index else { return .unrelated }
        // The request that has created an index finds it again. A filter that is refused today is
        // that of no request.
        let isRepeated: Bool = (try? Self.normalized(.map(index.definitionFields))) == MessagePackValue.map(entries)
        guard isRepeated || index.definitionFields.dropFirst() == entries.dropFirst() else { return .unrelated }
        return index.name == name && index.definition.typeNames != typeNames ? .supersedes : .equivalent
    }

    package func initialize(_ index: NewIndex) -> [MessagePackValue.Entry] {
        putFirstNotes(ofIndex: index.header.id, to: index.batch)
        return (index.isEmpty ? IndexState.ready : .building).fields + storedEntries
    }
}

extension Catalog {
    /// Ends the build of an index: it is ready, or it has failed and its entries are removed. The
    /// record that makes a rebuild ready also drops the outdated index.
    package func finishIndex(_ index: Index, _ state: IndexState) throws(DocumentError) {
        precondition(state != .building)
        try alter(index) { change in
            guard index.state == .building else { return nil }
            if state != .ready { index.removeKeys(from: change.batch) }
            if state == .ready, let outdated: Index = change.collection.original(of: index) { change.drop(outdated) }
            return state.fields + index.definition.storedEntries
        } apply: { collection, lsn in
            index.setState(state, at: lsn)
            collection.setIndexes(collection.indexes)
        }
    }

    /// Sets the TTL of an index on one field, which need not have had one. Its entries stay.
    package func setExpireAfter(
        _ seconds: Int64, ofIndex name: String, in collectionName: CollectionName, durability: Durability = .disk,
        note: OperationNote? = nil
    ) throws(DocumentError) -> LSN {
        let collection = try existing(collectionName)
        let details: [MessagePackValue.Entry] = [.init("index", .string(name))]
        guard let found = collection.index(named: name) else { throw Self.noSuchIndex(name, collection) }
        guard let index = found as? Index else {
            throw DocumentError(.badRequest, "Index '\(name)' is a \(found.traits.noun), which has no TTL", details: details)
        }
        try IndexDefinition.check(expireAfter: seconds, index.definition.keys, index.definition.collation)
        let lsn = try alter(index, durability: durability, note: note) { change throws(DocumentError) in
            try view.checkOwnership(of: collection.database)
            guard CollectionName(change.collection) == collectionName else {
                throw Self.noSuchCollection(collectionName.collection, database: collectionName.database)
            }
            // After a restart, a build takes the LSN of the catalog entry for its start.
            guard index.state == .ready else {
                throw DocumentError(
                    .conflict, "Only the TTL of a ready index can be changed; the state of '\(name)' is \(index.state.name)",
                    details: details)
            }
            let definition = index.definition.with(expireAfter: seconds)
            _ = try Self.find(definition, among: change.collection.indexes.filter { $0 !== index })
            return IndexState.ready.fields + definition.storedEntries
        } apply: { collection, _ in
            index.setExpireAfter(seconds)
            collection.setIndexes(collection.indexes)
        }
        guard let lsn else { throw Self.noSuchIndex(name, collection) }
        return lsn
    }
}
