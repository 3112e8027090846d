import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire

/// The collection that `$out` fills and then renames over its target, so that readers see all old
/// documents or all new ones. It has the target's validator and indexes.
///
/// A crash leaves it behind. The next `$out` to the same target drops it, and so also ends one that
/// is still running: at most one exists for a target.
struct StagingCollection {
    let collection: Collection
    private let target: CollectionName
    private let catalog: Catalog
    private let durability: Durability
    /// What it has copied from the target.
    private let definition: Definition

    private struct Definition: Equatable {
        let indexes: [[MessagePackValue.Entry]]
        let settings: [MessagePackValue.Entry]
    }

    /// Refuses a target whose indexes cannot be copied.
    static func check(_ target: Collection?, _ destination: Destination) throws(DocumentError) {
        guard let target, target.hasDelegatedIndexes else { return }
        throw destination.refuse("cannot replace a collection with a text or vector index: use $merge")
    }

    init(for destination: Destination, in database: String, _ catalog: Catalog, _ durability: Durability) throws(DocumentError) {
        (target, self.catalog, self.durability) = (
            CollectionName(database: database, collection: destination.collection), catalog, durability
        )
        // tmp.out.<16 random digits>.<target>, within the length of a name.
        let suffix: String = "." + target.collection.prefix(90)
        for old in catalog.view.unsortedCollections(of: database) ?? []
        where old.name.hasPrefix("tmp.out.") && old.name.dropFirst(24) == suffix {
            try Self.drop(old, catalog, durability)
        }
        let model: Collection? = catalog.view.collection(database: database, name: target.collection)
        let name: String = "tmp.out." + String(UInt64.random(in: 1 << 60...UInt64.max), radix: 16) + suffix
        definition = Self.definition(of: model)
        collection = try catalog.createCollection(
            database: database, name: name, settings: model?.settings ?? CollectionSettings(), durability: durability
        ).collection
        do throws(DocumentError) {
            for index in Self.indexes(of: model) {
                _ = try catalog.createIndex(index, database: database, collection: name, durability: durability)
            }
        } catch {
            throw drop(after: error)
        }
    }

    func publish(_ destination: Destination) throws(DocumentError) -> LSN {
        let current: Collection? = catalog.view.collection(database: target.database, name: target.collection)
        try Self.check(current, destination)
        guard Self.definition(of: current) == definition else {
            throw DocumentError(
                .conflict, "The indexes or the validator of '\(target.collection)' changed while $out was running")
        }
        return try catalog.renameCollection(
            CollectionName(database: target.database, collection: collection.name), to: target, replacing: true,
            durability: durability,
            note: nil)
    }

    /// Returns the error to respond with. It names the collection if the drop fails too, as it does
    /// on a node that has lost its leadership.
    func drop(after cause: DocumentError) -> DocumentError {
        var cause: DocumentError = cause
        cause.message = cause.message.replacing(collection.name, with: target.collection)
        do throws(DocumentError) {
            try Self.drop(collection, catalog, durability)
        } catch {
            cause.message += " (the next $out drops the staging collection '\(collection.name)': \(error.message))"
        }
        return cause
    }

    /// Another `$out` may have dropped it already, and its database may be renamed meanwhile.
    private static func drop(_ collection: Collection, _ catalog: Catalog, _ durability: Durability) throws(DocumentError) {
        while !collection.isDropped {
            do throws(DocumentError) {
                _ = try catalog.dropCollection(database: collection.database, name: collection.name, durability: durability)
                return
            } catch {
                guard error.code == .noSuchCollection else { throw error }
            }
        }
    }

    private static func indexes(of collection: Collection?) -> [IndexDefinition] {
        (collection?.secondaryIndexes ?? []).filter { $0.state == .ready || $0.state == .building }.map(\.currentDefinition)
    }

    private static func definition(of collection: Collection?) -> Definition {
        Definition(
            indexes: indexes(of: collection).map(\.entries), settings: collection?.settings.entries ?? [])
    }
}
