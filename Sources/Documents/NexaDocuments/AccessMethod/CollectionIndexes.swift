/// The indexes of a collection, and the subsets that every write or query reads.
struct CollectionIndexes {
    let all: [any CatalogIndex]
    let secondary: [Index]
    /// The secondary indexes whose entries every write maintains.
    let kept: [Index]
    /// All others: an `IndexWriter` maintains them.
    let delegated: [any CatalogIndex]
    let ttl: TTLPolicy?

    init(_ indexes: [any CatalogIndex] = []) {
        all = indexes.sorted { $0.header.methodPosition < $1.header.methodPosition }
        secondary = all.compactMap { $0 as? Index }
        kept = secondary.filter(\.isKept)
        delegated = all.filter { !($0 is Index) }
        ttl = TTLPolicy(kept)
    }

    /// Whether a query may now return something else from the same documents.
    func changesResults(since old: CollectionIndexes) -> Bool {
        ttl != old.ttl || old.delegated.contains { index in index.traits.definesFilters && !all.contains { $0 === index } }
    }
}

extension Collection {
    /// Including those whose build has failed.
    package var indexes: [any CatalogIndex] { withIndexes { $0.all } }
    package var secondaryIndexes: [Index] { withIndexes { $0.secondary } }
    package var delegatedIndexes: [any CatalogIndex] { withIndexes { $0.delegated } }
    var keptIndexes: [Index] { withIndexes { $0.kept } }
    var ttl: TTLPolicy? { withIndexes { $0.ttl } }

    var hasUniqueIndex: Bool { hasKeptIndexes && keptIndexes.contains(where: \.definition.isUnique) }

    package func index(named name: String) -> (any CatalogIndex)? { indexes.first { $0.name == name } }

    /// False once the index or the collection is dropped or replaced.
    package func has(_ index: any CatalogIndex) -> Bool { !isDropped && indexes.contains { $0 === index } }

    /// The ids under which its documents and indexes have keys, ascending.
    package var keySpaceIDs: [UInt32] { ([id] + indexes.flatMap { $0.keySpaces.map(\.id) }).sorted() }
}
