import NexaDocumentModel
import NexaStorage
import NexaSystem

/// The catalog and the data at one LSN, for a statement that reads several collections.
///
/// A collection that is dropped, renamed or replaced later stays readable, as do its indexes: until
/// the snapshot is released, compaction keeps the versions that it sees.
package struct StatementSnapshot {
    package let catalog: CatalogView
    package let data: Snapshot

    /// At `lsn` or later, and no earlier than the last catalog change. `expiry` is the time at which
    /// TTLs are judged, by default now.
    package init(_ store: DocumentStore, atLeast lsn: LSN, expiry: Int64? = nil) {
        self.init(store, store.catalog.view, atLeast: lsn, expiry)
        // A change is committed before its view is published. In between, a collection that it
        // creates or drops reads as empty, which is right. Only a rename has to be waited for.
        guard store.catalog.renameLSN == .max || catalog !== store.catalog.view else { return }
        self = store.catalog.changes.withLock { StatementSnapshot(store, store.catalog.view, atLeast: lsn, expiry) }
    }

    private init(_ store: DocumentStore, _ catalog: CatalogView, atLeast lsn: LSN, _ expiry: Int64?) {
        self.catalog = catalog
        data = store.engine.makeSnapshot(atLeast: max(lsn, catalog.lsn), microseconds: expiry ?? store.clock.expiryMicroseconds())
    }
}
