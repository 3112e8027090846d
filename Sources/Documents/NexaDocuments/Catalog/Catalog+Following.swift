import NexaDocumentModel
import NexaStorage
import NexaSystem
import Synchronization

/// Applies the leader's catalog changes on a follower: each arrives as the batch that the leader has committed, and changes the
/// view as `Catalog` has changed it there. Entries that this version does not know, or cannot read, are skipped here, and
/// reported as damage at the next start.
extension Catalog {
    /// Applies a catalog change of the leader. Called in LSN order.
    func follow(_ payload: UnsafeRawBufferPointer, lsn: LSN) {
        changes.lock()
        defer { changes.unlock() }
        apply(payload, lsn: lsn)
    }

    /// Under `changes`.
    func apply(_ payload: UnsafeRawBufferPointer, lsn: LSN) {
        noteDatabaseEnds(in: payload, at: lsn)
        var following = FollowedChange(self, lsn)
        var cursor = BatchCursor(payload)
        while let operation = try? cursor.next() { following.take(operation) }
        publish(
            CatalogView(table: following.table, users: following.users, nextCollectionID: following.nextCollectionID, lsn: lsn))
        if following.hasRenamed { lastRename.store(lsn, ordering: .releasing) }
    }
}

/// The content of the view while one change is applied to it.
private struct FollowedChange {
    var table: CollectionTable
    var users: UserTable
    var nextCollectionID: UInt32
    var hasRenamed: Bool = false
    private var dropped: [Collection] = []

    /// The position of the record with the change.
    private let lsn: LSN
    private let catalog: Catalog

    init(_ catalog: Catalog, _ lsn: LSN) {
        self.lsn = lsn
        self.catalog = catalog
        let before: CatalogView = catalog.view
        table = before.table
        users = before.users
        nextCollectionID = before.nextCollectionID
    }

    mutating func take(_ operation: NexaStorage.BatchOperation) {
        let key = operation.key
        guard operation.kind != .rangeDelete, let kind = CatalogRecord.kind(of: key) else { return }
        let rest = CatalogRecord.rest(of: key)
        let isPut = operation.kind == .put
        catalog.clusterVersion.noteEntry()
        switch kind {
        case .nextID: if isPut, let id = CatalogRecord.id(operation.value) { nextCollectionID = id }
        case .version: catalog.clusterVersion.noteEntry(raisingTo: ClusterVersion(catalogValue: operation.value))
        case .database:
            if isPut {
                if let entry = DatabaseEntry(of: rest.text, stored: operation.value, at: lsn) {
                    table.putDatabase(rest.text, entry)
                }
            } else if rest.text != CatalogView.defaultDatabase {
                table.removeDatabase(rest.text)
            }
        case .collection:
            if isPut {
                put(rest, operation.value)
            } else if let id = CatalogRecord.id(rest) {
                drop(id)
            }
        case .index:
            if isPut {
                catalog.accessMethods.index(key: key, value: operation.value, at: lsn).map { put($0) }
            } else if let id = CatalogRecord.id(rest), let collection = table.byIndexID[id] {
                collection.setIndexes(collection.indexes.filter { $0.id != id })
                table.put(collection, droppedIndexID: id)
            }
        case .user:
            // An account that cannot be read is removed, so that it grants nothing.
            if isPut, let user = User(name: rest.text, storedValue: operation.value) {
                users.put(user)
            } else {
                users.remove(rest.text)
            }
        case .placement:
            // One that cannot be read takes no writes.
            let unknown = Placement(.released, lineage: "")
            table.setPlacement(isPut ? Placement(stored: operation.value, at: lsn) ?? unknown : nil, of: rest.text)
        case .directory:
            table.directoryMembership = isPut ? DirectoryMembership(stored: operation.value) ?? table.directoryMembership : nil
        }
    }

    /// Keeps the `Collection` object that readers hold already, if it is the same collection.
    private mutating func put(_ id: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer) {
        guard let collection = CatalogLoader.collection(id: id, value: value, namedAt: 0) else { return }
        if let known = table.byID[collection.id] {
            if CollectionName(known) != CollectionName(collection) {
                catalog.lastRename.store(.max, ordering: .releasing)
                catalog.rename(known, to: CollectionName(collection), in: &table, at: lsn)
                hasRenamed = true
            }
            known.settings = collection.settings
            if let dimensions = collection.vectorDimensions { known.setVectorDimensions(dimensions) }
        } else {
            // A collection that replaces another one keeps its indexes.
            if let replaced = dropped.last(where: { $0.id == collection.id }) {
                collection.setName(CollectionName(collection), at: replaced.currentName.since)
                collection.setIndexes(replaced.indexes.map { $0.successor() })
            }
            table.put(collection)
        }
    }

    /// The `Collection` object that readers hold gets the new list of indexes. That needs no latches: the follower has no other
    /// writer, and each query reads the list once.
    private mutating func put(_ index: any CatalogIndex) {
        guard let collection = table.byID[index.header.collectionID] else { return }
        var indexes = collection.indexes
        if let known = indexes.firstIndex(where: { $0.id == index.id }) {
            if !indexes[known].follow(index, at: lsn) { indexes[known] = index }
        } else {
            indexes.append(index)
        }
        collection.setIndexes(indexes)
        table.put(collection)
    }

    private mutating func drop(_ id: UInt32) {
        guard let collection = table.byID[id] else { return }
        collection.setDropped()
        dropped.append(collection)
        catalog.noteFormerName(of: collection, until: lsn)
        table.remove(collection)
    }
}
