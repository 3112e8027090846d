import NexaDocumentModel
import NexaStorage
import NexaSystem

/// An index with `IndexDefinition.TypeNames.narrow` is replaced by a *rebuild*: a second index of
/// the same name, with a higher id. The original stays in force until the rebuild is ready, and also
/// if that fails. Clients see only the original.
///
/// Invariant: at most one of the two is ready, and a rebuild is dropped with its original.
extension Index {
    /// It is in force, and a rebuild would replace it.
    package var isOutdated: Bool { definition.typeNames == .narrow && state == .ready }
}

extension Collection {
    /// The rebuild of `index` that is running or has failed.
    package func rebuild(of index: any CatalogIndex) -> Index? {
        guard (index as? Index)?.definition.typeNames == .narrow else { return nil }
        return secondaryIndexes.first { $0.definition.typeNames == .wide && $0.name == index.name }
    }

    /// The index that `index` is the rebuild of.
    package func original(of index: any CatalogIndex) -> Index? {
        guard (index as? Index)?.definition.typeNames == .wide else { return nil }
        return secondaryIndexes.first { $0.definition.typeNames == .narrow && $0.name == index.name }
    }

    /// The indexes without rebuilds, so each name occurs once.
    package var listedIndexes: [any CatalogIndex] { indexes.filter { original(of: $0) == nil } }
}

extension Catalog {
    /// Starts the rebuild of an outdated index, unless it is gone, has one already, or its collection
    /// cannot take another index now.
    func startRebuild(of index: Index) throws(DocumentError) {
        changes.lock()
        defer { changes.unlock() }
        guard let collection = view.collection(id: index.header.collectionID), collection.has(index), index.isOutdated,
            collection.rebuild(of: index) == nil, collection.indexes.count < Self.indexCountMax,
            view.takesWrites(collection.database)
        else { return }
        _ = try addIndex(index.currentDefinition.widened, to: collection, .disk, nil)
    }
}
