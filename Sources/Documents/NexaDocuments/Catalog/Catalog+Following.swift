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
        guard operation.kind != .rangeDelete, key.count >= CatalogRecord.prefixByteCount,
            key.prefix(4).elementsEqual(CatalogRecord.lowerBound), let kind = CatalogRecord.Kind(rawValue: key[4])
        else { return }
        let rest = UnsafeRawBufferPointer(rebasing: key[CatalogRecord.prefixByteCount...])
        let isPut = operation.kind == .put
        switch kind {
        case .nextID: if isPut, let id = CatalogRecord.id(operation.value) { nextCollectionID = id }
        case .database:
            if isPut {
                table.addDatabase(rest.text)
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
            if let id = CatalogRecord.id(rest) { takeIndex(id, rest, isPut ? operation.value : nil) }
        case .vectorIndex:
            if let id = CatalogRecord.id(rest) { takeVectorIndex(id, rest, isPut ? operation.value : nil) }
        case .textIndex:
            if let id = CatalogRecord.id(rest) { takeTextIndex(id, rest, isPut ? operation.value : nil) }
        case .user:
            // An account that cannot be read is removed, so that it grants nothing.
            if isPut, let user = User(name: rest.text, storedValue: operation.value) {
                users.put(user)
            } else {
                users.remove(rest.text)
            }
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
            known.setValidator(collection.validator)
            if let dimensions = collection.vectorDimensions { known.setVectorDimensions(dimensions) }
        } else {
            // A collection that replaces another one keeps its indexes.
            if let replaced = dropped.last(where: { $0.id == collection.id }) {
                collection.setName(CollectionName(collection), at: replaced.currentName.since)
                collection.setIndexes(replaced.indexes)
                collection.setVectorIndexes(replaced.vectorIndexes.map { $0.withoutPartitions() })
                collection.setTextIndex(replaced.textIndex)
            }
            table.put(collection)
        }
    }

    /// The `Collection` object that readers hold gets the new list of indexes. That needs no latches: the follower has no other
    /// writer, and each query reads the list once.
    private mutating func takeIndex(_ id: UInt32, _ key: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer?) {
        guard let value else {
            guard let collection = table.byIndexID[id] else { return }
            collection.setIndexes(collection.indexes.filter { $0.id != id })
            return table.put(collection, droppedIndexID: id)
        }
        guard let index = CatalogRecord.index(id: key, value: value, lsn: lsn),
            let collection = table.byID[index.collectionID]
        else { return }
        var indexes = collection.indexes
        if let known = indexes.first(where: { $0.id == id }) {
            if known.state != index.state { known.setState(index.state, at: lsn) }
            known.setExpireAfter(index.expireAfter)
        } else {
            indexes.append(index)
        }
        collection.setIndexes(indexes)
        table.put(collection)
    }

    private mutating func takeVectorIndex(_ id: UInt32, _ key: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer?) {
        guard let value else {
            guard let collection = table.byIndexID[id] else { return }
            collection.setVectorIndexes(collection.vectorIndexes.filter { $0.id != id })
            return table.put(collection, droppedIndexID: id)
        }
        guard let index = CatalogRecord.vectorIndex(id: key, value: value, lsn: lsn),
            let collection = table.byID[index.collectionID]
        else { return }
        var indexes = collection.vectorIndexes
        if let known = indexes.first(where: { $0.id == id }) {
            known.take(index)
        } else {
            indexes.append(index)
        }
        collection.setVectorIndexes(indexes)
        table.put(collection)
    }

    private mutating func takeTextIndex(_ id: UInt32, _ key: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer?) {
        guard let value else {
            guard let collection = table.byIndexID[id] else { return }
            collection.setTextIndex(nil)
            return table.put(collection, droppedIndexID: id)
        }
        guard let index = CatalogRecord.textIndex(id: key, value: value, analyzerRevision: catalog.analyzerRevision),
            let collection = table.byID[index.collectionID]
        else { return }
        // The definition changes if an older leader rebuilds the index with its own analyzer.
        if let known = collection.textIndex, known.id == id, known.definition == index.definition {
            known.take(index)
        } else {
            collection.setTextIndex(index)
        }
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
