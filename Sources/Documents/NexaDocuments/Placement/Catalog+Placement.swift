import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire
import Synchronization

/// Ownership in the catalog.
///
/// Invariant: only a move changes a database whose placement takes no writes. The engine refuses its
/// documents, channels and consumers where it assigns the LSN, and `commit` refuses its catalog
/// entries under `changes`. Index jobs may go on.
extension Catalog {
    /// Replaces the placement of a database by what `change` makes of it, in one record with what
    /// `change` adds to the batch. Returns the result, and the LSN that a response must wait for.
    @discardableResult
    package func changePlacement(
        of database: String, _ change: (Placement?, WriteBatch) throws(DocumentError) -> Placement?
    ) throws(DocumentError) -> (placement: Placement?, lsn: LSN) {
        changes.lock()
        defer { changes.unlock() }
        let (before, batch): (CatalogView, WriteBatch) = (view, WriteBatch(reserve: 1024))
        let old: Placement? = before.placement(of: database)
        let new: Placement? = completing(try change(old, batch), replacing: old)
        let key: [UInt8] = CatalogRecord.key(.placement, database.utf8)
        if new != old, let new {
            if old?.phase == .released, new.isImport, new.owned.isEmpty { outdateGrants(in: database, to: batch) }
            put(key, new.value.encoded(), to: batch)
        } else if new != old {
            if let old { endAccounts(of: database, after: old, to: batch) }
            noteTime(in: batch)
            key.withUnsafeBytes { batch.delete(key: $0) }
        }
        guard batch.count > 0 else { return (old, before.lsn) }
        guard Self.changesView(batch) else {
            batch.passesFence = true
            return (old, try DocumentError.mapping { () throws(StorageError) in try engine.commit(batch, durability: .disk) })
        }
        // The fence precedes its record, so every write that has passed it has a lower LSN.
        if new?.takesWrites == false {
            var table: CollectionTable = before.table
            table.setPlacement(new, of: database)
            setFence(table)
        }
        defer { setFence(view.table) }
        let lsn: LSN = try commitAndApply(batch)
        return (view.placement(of: database), lsn)
    }

    private static func changesView(_ batch: WriteBatch) -> Bool {
        var cursor = BatchCursor(batch.bytes)
        while let operation = try? cursor.next() { if CatalogRecord.kind(of: operation.key) != nil { return true } }
        return false
    }

    /// Changes the view as a follower does. Under `changes`.
    func commitAndApply(_ batch: WriteBatch) throws(DocumentError) -> LSN {
        batch.passesFence = true
        let lsn: LSN = try commit(batch, .disk)
        apply(batch.bytes, lsn: lsn)
        return lsn
    }

    /// Throws MOVED if a catalog record changes a database that takes no writes. Under `changes`.
    func checkOwnership(of batch: WriteBatch) throws(DocumentError) {
        var cursor = BatchCursor(batch.bytes)
        while let operation = try? cursor.next() {
            guard operation.kind != .rangeDelete, let kind = CatalogRecord.kind(of: operation.key) else { continue }
            let rest: UnsafeRawBufferPointer = CatalogRecord.rest(of: operation.key)
            if kind == .database { try view.checkOwnership(of: rest.text) }
            guard kind == .collection else { continue }
            if let known = CatalogRecord.id(rest).flatMap(view.collection(id:)) { try view.checkOwnership(of: known.database) }
            if case .collection(let name)? = CatalogRecord.keySpace(madeBy: operation.key, operation.value)?.space {
                try view.checkOwnership(of: name.database)
            }
        }
    }

    func setFence(_ table: CollectionTable) {
        hasClosed.store(table.closed.count > 0, ordering: .releasing)
        guard table.closed.count > 0 else { return engine.setFence(nil) }
        engine.setFence { payload in table.isClosed(toAnyOf: payload) }
    }

    /// Whether some database takes no writes because of a move.
    package var hasClosedDatabases: Bool { hasClosed.load(ordering: .acquiring) }
}

extension CollectionTable {
    fileprivate func isClosed(toAnyOf payload: UnsafeRawBufferPointer) -> Bool {
        var (cursor, lastID): (BatchCursor, UInt32) = (BatchCursor(payload), KeySpace.catalogID)
        while let operation = try? cursor.next() {
            let key: UnsafeRawBufferPointer = operation.key
            if let database = ConsumerTable.database(ofKey: key), closed[database] != nil { return true }
            guard let id = ChannelRecord.collectionID(ofKey: key) ?? KeySpace.id(of: key), id != lastID,
                id != KeySpace.catalogID, id & KeySpace.indexBit == 0
            else { continue }
            if let collection = byID[id], closed[collection.database] != nil { return true }
            lastID = id
        }
        return false
    }
}

extension CatalogView {
    package func placement(of database: String) -> Placement? { table.placements[database] }

    /// Those that are fenced, or whose release the target has not acknowledged.
    package var unsettledDatabases: [String] { table.unsettled.keys }
    package func takesWrites(_ database: String) -> Bool { table.closed[database] == nil }

    /// Throws MOVED unless the database takes writes. While it is fenced, the error names no cluster.
    package func checkOwnership(of database: String) throws(DocumentError) {
        guard let placement = placement(of: database), !placement.takesWrites else { return }
        throw placement.phase == .fenced ? DocumentError(StorageError.fenced) : placement.redirect(database)
    }
}

extension DocumentError {
    /// A write has met a fence and changed nothing. It waits for the outcome of the cutover.
    package var isFenced: Bool { code == .moved && details.isEmpty }
}
