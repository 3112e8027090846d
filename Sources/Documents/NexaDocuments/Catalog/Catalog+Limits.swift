import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

extension Catalog {
    /// Replaces the limits of a database. Throws NO_SUCH_DATABASE.
    package func setLimits(_ limits: TenantLimits, of database: String, durability: Durability = .disk) throws(DocumentError)
        -> LSN
    {
        changes.lock()
        defer { changes.unlock() }
        let before: CatalogView = view
        guard before.hasDatabase(database) else { throw Self.noSuchDatabase(database) }
        let batch = WriteBatch(reserve: 256)
        put(CatalogRecord.key(.database, database.utf8), try databaseValue(of: database, with: limits), to: batch)
        let committed: LSN = try commit(batch, durability)
        var table: CollectionTable = before.table
        table.setLimits(limits, of: database)
        publish(before.replacing(table: table, at: committed))
        return committed
    }

    /// The catalog entry of a database with these limits. Under `changes`.
    func databaseValue(of database: String, with limits: TenantLimits) throws(DocumentError) -> [UInt8] {
        let (key, lsn, reader) = (CatalogRecord.key(.database, database.utf8), try engine.settledLSN(), engine.makeReader())
        // `default` has no entry at first.
        let createdAt: Int64? = try DocumentError.mapping { () throws(StorageError) in
            try key.span.withUnsafeBytes { key throws(StorageError) in
                try reader.get(key, at: lsn).flatMap { try? MessagePackValue(decoding: $0.bytes) }?["created_at"]?.intValue
            }
        }
        reader.release()
        return CatalogRecord.databaseValue(createdAt: createdAt ?? clock.microseconds(), limits: limits)
    }
}
