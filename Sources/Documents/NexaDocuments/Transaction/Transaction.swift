import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire
import NexaWorkspace
import Synchronization

/// A transaction as the document layer sees it (docs/internals/transactions.md). Given one, the
/// ordinary write path buffers documents and their secondary index entries in its workspace, and
/// the ordinary read path reads through that.
///
/// `@unchecked Sendable`: its statements run one at a time. An open stream uses only the workspace
/// and what `lock` guards.
package final class Transaction: @unchecked Sendable {
    package let workspace: Workspace
    /// The catalog at the snapshot, or just before it.
    private let catalog: CatalogView
    /// `Collection.latestVersion` at BEGIN.
    private let catalogVersion: UInt64
    private let lock = NexaLock()
    // Guarded by `lock`.
    private var used: [ObjectIdentifier: Collection] = [:]
    /// One of `used`. Most statements name the same collection as the one before.
    private var lastUsed: ObjectIdentifier?
    private var missingNames: Set<CollectionName> = [] { didSet { hasNames.store(true, ordering: .releasing) } }
    private var droppedName: CollectionName? { didSet { hasNames.store(true, ordering: .releasing) } }
    /// Whether either is set, so that the checks of every statement need no lock.
    private let hasNames: Atomic<Bool> = Atomic(false)
    /// Indexes that were not ready at the snapshot, and so have no entries in the workspace.
    private(set) var skippedIndexIDs: Set<UInt32> = []
    /// The `UpsertLatches` of its upserts that have inserted.
    package var upsertStripes: Set<Int> = []
    /// Some document's `_updated_at` is not the time of its write, so the commit has to date them.
    var hasOtherTimes: Bool = false

    /// `readByteCountMax` is nil for a read-only transaction. The snapshot is at `lsn` or later.
    /// Returns nil if an earlier write or a catalog change is still in progress.
    package convenience init?(_ store: DocumentStore, atLeast lsn: LSN, readByteCountMax: Int?) {
        self.init(store, microseconds: store.clock.expiryMicroseconds(), readByteCountMax: readByteCountMax) {
            store.engine.makeSnapshot(atLeast: max(lsn, $0.lsn))
        }
    }

    /// A read-only transaction at a position that another node has chosen. Returns nil if the engine
    /// or the catalog no longer has that state.
    package convenience init?(_ store: DocumentStore, exactly lsn: LSN, microseconds: Int64) {
        self.init(store, microseconds: microseconds, readByteCountMax: nil) {
            $0.lsn <= lsn ? store.engine.makeSnapshot(at: lsn) : nil
        }
    }

    /// A read-only transaction on the snapshot and the catalog of another.
    package init(sharing other: Transaction) {
        (catalogVersion, catalog) = (other.catalogVersion, other.catalog)
        workspace = Workspace(other.workspace.snapshot, microseconds: other.workspace.microseconds, reads: nil) { _ in false }
    }

    private init?(_ store: DocumentStore, microseconds: Int64, readByteCountMax: Int?, pin: (CatalogView) -> Snapshot?) {
        catalogVersion = Collection.latestVersion
        catalog = store.catalog.view
        guard let snapshot = pin(catalog) else { return nil }
        // A rename is applied before it is published: the snapshot would show its target empty.
        guard snapshot.lsn <= store.engine.appliedLSN, store.catalog.renameLSN != .max, catalog === store.catalog.view
        else { return nil }
        workspace = Workspace(
            snapshot, microseconds: microseconds, reads: readByteCountMax.map(ReadSet.init(byteCountMax:))
        ) { KeySpace.id(of: $0) != KeySpace.catalogID && (!IndexNote.isKey($0) || IndexNote.affectsScans($0)) }
    }

    package var lsn: LSN { workspace.snapshot.lsn }
    package var isReadOnly: Bool { workspace.reads == nil }
    /// Collections that it has read as empty because they did not exist.
    var missing: Set<CollectionName> { lock.withLock { missingNames } }
    package var readByteCount: Int {
        (workspace.reads?.byteCount ?? 0) + (hasNames.load(ordering: .acquiring) ? 320 * lock.withLock { missingNames.count } : 0)
    }

    /// A collection that it has used and cannot read as of its snapshot: the name means another
    /// one now, or queries see other documents.
    package var invalidated: CollectionName? {
        guard isCatalogChanged else { return hasNames.load(ordering: .acquiring) ? lock.withLock { droppedName } : nil }
        return lock.withLock {
            droppedName ?? used.values.first { $0.versions.semantics > catalogVersion }.map(CollectionName.init)
        }
    }

    /// The collection whose change since BEGIN may have caused a statement's error. Statements use
    /// the current catalog on an older snapshot, so a retry may succeed.
    package func changedCollection(causing error: DocumentError) -> CollectionName? {
        guard [.badRequest, .tooLarge, .noSuchIndex, .noSuchCollection].contains(error.code) else { return nil }
        return lock.withLock { used.values.first { $0.isDropped || isAltered($0) }.map(CollectionName.init) }
    }

    /// Whether its validator or an index has changed since BEGIN.
    func isAltered(_ collection: Collection) -> Bool { isCatalogChanged && collection.versions.definition > catalogVersion }

    private var isCatalogChanged: Bool { Collection.latestVersion > catalogVersion }

    /// For one statement, which does not see the transaction's later writes.
    package func makeSnapshot() -> Snapshot { Snapshot(workspace.view) }

    /// Records the result of looking up a collection by name.
    package func note(_ collection: Collection?, named name: @autoclosure () -> CollectionName) {
        if let current = collection?.currentName, current.since > lsn { lock.withLock { droppedName = current.name } }
        if let collection, case let id = ObjectIdentifier(collection),
            lock.withLock({ exchange(&lastUsed, with: id) == id || used.updateValue(collection, forKey: id) != nil })
        {
            return
        }
        let name: CollectionName = name()
        if let earlier = catalog.collection(database: name.database, name: name.collection), earlier.id != collection?.id {
            lock.withLock { droppedName = name }
        } else if collection == nil, !isReadOnly {
            _ = lock.withLock { missingNames.insert(name) }
        }
    }

    /// Whether a name that it has used was given up or taken by a rename after the snapshot.
    func hasMissedRename(in catalog: Catalog) -> Bool {
        guard catalog.renameLSN > lsn else { return false }
        let view: CatalogView = catalog.view
        let named: [Collection] =
            lock.withLock { used.values.map(\.id) }.compactMap(view.collection(id:))
            + missing.compactMap { view.collection(database: $0.database, name: $0.collection) }
        return named.contains { $0.currentName.since > lsn }
    }

    /// Whether statements maintain this index in the workspace: those that its queries may use.
    func maintains(_ index: Index) -> Bool {
        if index.usableFrom <= lsn { return true }
        skippedIndexIDs.insert(index.id)
        return false
    }
}

extension Reader {
    /// The value of `key` in the transaction, or without one as of `lsn`.
    @inline(__always)
    func get(
        _ key: UnsafeRawBufferPointer, hash: UInt64, at lsn: LSN, mayBlock: Bool, transaction: Transaction?
    ) throws(StorageError) -> StoredValue? {
        guard let transaction else { return try get(key, hash: hash, at: lsn, mayBlock: mayBlock) }
        return try get(key, hash: hash, in: transaction.workspace, mayBlock: mayBlock)
    }
}

extension DocumentStore {
    /// The time at which TTLs are judged. A transaction keeps that of its snapshot.
    func expiryMicroseconds(in transaction: Transaction?) -> Int64 {
        transaction?.workspace.microseconds ?? clock.expiryMicroseconds()
    }
}

/// Why a transaction cannot commit.
package struct TransactionConflict: Sendable {
    package enum Cause: Equatable, Sendable {
        /// A document that it read by its key.
        case document(DocumentKey)
        /// A document in a key range that it scanned.
        case scanned(DocumentKey)
        /// A range of the index with this name.
        case index(String)
        /// A collection or index was dropped, renamed or changed.
        case catalog
    }

    /// Nil if it no longer exists.
    package let collection: CollectionName?
    package let cause: Cause

    package init(_ collection: CollectionName?, _ cause: Cause) { (self.collection, self.cause) = (collection, cause) }

    init(_ conflict: Validation.Conflict, _ catalog: CatalogView) {
        let id: UInt32 = conflict.key.withUnsafeBytes { KeySpace.id(of: $0) } ?? KeySpace.catalogID
        let key = DocumentKey(bytes: conflict.key.dropFirst(Collection.prefixByteCount))
        if let collection = catalog.collection(id: id), !key.bytes.isEmpty {
            self.init(CollectionName(collection), conflict.isPoint ? .document(key) : .scanned(key))
        } else if let (collection, index) = catalog.index(id: id) {
            self.init(CollectionName(collection), .index(index.name))
        } else {
            self.init(nil, .catalog)
        }
    }
}

extension CollectionName {
    package init(_ collection: Collection) { self = collection.currentName.name }
}
