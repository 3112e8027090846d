/// Finds what the ids in log records stand for: in the catalog, among the drops and renames since the node started,
/// or else in those that come later in the log. An answer holds until the next rename of the collection in the log.
///
/// Guarded by its lock; `find` never touches the disk, `search` does.

import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWAL
import NexaWire

package final class KeySpaces: Sendable {
    private let engine: Engine
    let catalog: Catalog
    private let lock = NexaLock()
    /// The records whose drops and renames are known. Those behind the last one that was read were noted when they were
    /// committed. Guarded by `lock`.
    nonisolated(unsafe) private var searched: ClosedRange<LSN>?

    package init(_ store: DocumentStore) {
        engine = store.engine
        catalog = store.catalog
    }

    @inline(__always)
    func revisionBase(of name: CollectionName, at lsn: LSN) -> RevisionBase { catalog.revisionBase(of: name.database, at: lsn) }

    /// What the id stands for in the record `lsn`; nil: it has to be searched for.
    package func find(_ id: UInt32, at lsn: LSN) -> KeySpace? {
        if id == KeySpace.catalogID { return .catalog }
        if id & KeySpace.indexBit != 0 { return .index }
        let live: (name: CollectionName, since: LSN)? = catalog.view.collection(id: id)?.currentName
        if let live, live.since <= lsn { return .collection(live.name) }
        guard lsn >= catalog.openedLSN || knowsEnds(from: lsn) else { return nil }
        return (catalog.formerNames.name(of: id, at: lsn) ?? live?.name).map(KeySpace.collection)
    }

    /// What an id in the record `lsn` stands for that `find` does not know: a later record may have dropped or renamed
    /// its collection. Reads the rest of the log, once. Nil if nothing names the id.
    package func search(_ id: UInt32, from lsn: LSN) throws(StorageError) -> KeySpace? {
        try searchEnds(from: lsn)
        return find(id, at: lsn)
    }

    /// Whether all drops and renames from the record `lsn` on are in memory.
    func knowsEnds(from lsn: LSN) -> Bool { lsn > catalog.openedLSN || lock.withLock { searched?.lowerBound ?? .max } <= lsn }

    /// Makes `knowsEnds` true.
    func searchEnds(from lsn: LSN) throws(StorageError) {
        let durable = engine.durableLSN
        var start = lsn
        if let searched = lock.withLock({ searched }), searched.lowerBound <= lsn { start = max(lsn, searched.upperBound + 1) }
        if start <= durable { try readDrops(from: start, to: durable) }
        lock.withLock {
            searched = min(lsn, searched?.lowerBound ?? lsn)...max(durable, searched?.upperBound ?? 0)
        }
    }

    private func readDrops(from lsn: LSN, to durable: LSN) throws(StorageError) {
        let expander = PayloadExpander()
        let oldest = engine.oldestLogLSN ?? lsn
        _ = try engine.tail(from: lsn).read(upTo: durable, byteCountMax: .max) { record throws(StorageError) in
            guard record.header.type == .ddl, let payload = expander.expand(record.stored, record.header) else { return }
            catalog.noteDatabaseEnds(in: payload, at: record.header.lsn)
            var cursor = BatchCursor(payload)
            while let operation = try? cursor.next() {
                guard let (id, name) = CatalogRecord.nameEnded(by: operation) else { continue }
                catalog.formerNames.add(id, name, until: record.header.lsn, oldestLSN: oldest)
            }
        }
    }
}

extension CatalogRecord {
    /// The collection that an operation of a catalog record drops or renames, with the name in its note.
    package static func nameEnded(by operation: NexaStorage.BatchOperation) -> (id: UInt32, name: CollectionName)? {
        guard operation.kind != .rangeDelete, kind(of: operation.key) == .collection,
            let id = id(rest(of: operation.key)), let note = ChangeNote.drop(in: operation.note), let name = note.collection
        else { return nil }
        return (id, CollectionName(database: note.database, collection: name))
    }
}
