import NexaDocumentModel
import NexaStorage
import NexaSystem

extension Catalog {
    /// Replaces the limits of a database. Throws NO_SUCH_DATABASE.
    package func setLimits(_ limits: TenantLimits, of database: String, durability: Durability = .disk) throws(DocumentError)
        -> LSN
    {
        changes.lock()
        defer { changes.unlock() }
        let before: CatalogView = view
        guard var entry = before.database(database) else { throw Self.noSuchDatabase(database) }
        entry.limits = limits
        let batch = WriteBatch(reserve: 256)
        put(entry, of: database, to: batch)
        let committed: LSN = try commit(batch, durability)
        publish(before.putting(entry, of: database, at: committed))
        return committed
    }
}
