import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

extension Catalog {
    /// Replaces the collection of this name, or creates it, with one record of the log that also
    /// has all documents that `fill` adds to `batch`. The new collection has the id of the old one,
    /// so a reader finds either the old content or the new one complete, whichever of the two
    /// objects it holds and whatever position it reads. The settings stay. So do the indexes,
    /// which get entries of the new content. `fill` returns the dimensions of the vectors.
    func replaceCollection(
        database: String, name: String, in batch: WriteBatch, durability: Durability,
        fill: (Collection) throws(DocumentError) -> Int?
    ) throws(DocumentError) -> (collection: Collection, lsn: LSN) {
        try Self.check(database, isNameOf: "database")
        try Self.check(name, isNameOf: "collection")
        changes.lock()
        defer { changes.unlock() }
        let before = view
        let replaced = before.collection(database: database, name: name)
        if replaced == nil { try checkRoom(before) }
        let now = clock.microseconds()
        batch.removeAll()
        // The drop comes first in the record, so that change streams report it before the new
        // documents.
        if let replaced {
            addDrop(of: replaced, at: now, to: batch)
            try ChannelScan(engine).addDrops(of: [replaced], to: batch)
            for index in replaced.indexes where index.isKept { index.removeKeys(from: batch) }
        }
        let added: DatabaseEntry? = before.hasDatabase(database) ? nil : try addDatabase(database, before, to: batch)
        let made = Collection(
            id: replaced?.id ?? before.nextCollectionID, database: database, name: name, vectorDimensions: nil, createdAt: now,
            namedAt: replaced?.currentName.since ?? 0)
        if let replaced {
            made.setIndexes(replaced.indexes.map { $0.successor() })
            made.settings = replaced.settings
        }
        let dimensions = try fill(made)
        if let dimensions { made.setVectorDimensions(dimensions) }
        let nextID = max(before.nextCollectionID, made.id + 1)
        if replaced == nil { put(CatalogRecord.key(.nextID, []), CatalogRecord.bytes(of: nextID), to: batch) }
        put(made, dimensions: dimensions, to: batch)
        var rewritten: [(index: any CatalogIndex, fields: [MessagePackValue.Entry])] = []
        for index in made.indexes where index.isKept {
            guard let fields = index.reinitialize(engine, in: batch) else { continue }
            put(index.header.catalogKey, index.header.catalogValue(fields), to: batch)
            rewritten.append((index, fields))
        }
        let gone = replaced.map { [$0] } ?? []
        let lsn = try commit(batch, drops: gone[...], durability, nil)
        for (index, fields) in rewritten { _ = index.follow(try decode(index.header, fields, at: lsn), at: lsn) }
        publish(before.putting(added, of: database, at: lsn).putting(made, nextCollectionID: nextID, at: lsn))
        return (made, lsn)
    }
}
