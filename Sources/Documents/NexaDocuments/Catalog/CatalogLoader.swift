import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// Reads the catalog when a store opens. An entry that cannot be read, or that contradicts others, is reported as damage.
enum CatalogLoader {
    static func load(
        _ engine: Engine, _ methods: IndexAccessMethods, _ clusterVersion: ClusterVersionState
    ) throws(StorageError) -> CatalogView {
        var table = CollectionTable()
        var collections: [Collection] = []
        var users = UserTable()
        var nextID: UInt32 = 1
        var indexes: [UInt32: [any CatalogIndex]] = [:]
        let reader = engine.makeReader()
        let entries = reader.makeIterator(
            lowerBound: CatalogRecord.lowerBound, upperBound: CatalogRecord.upperBound, at: engine.appliedLSN)
        var lastLSN: LSN = 0
        try entries.seekToFirst()
        while entries.isValid {
            let key = entries.key
            guard let kind = CatalogRecord.kind(of: key), kind != .index || methods.position(of: key[4]) != nil else {
                throw damage("an entry of unknown kind", entries.lsn)
            }
            let rest = CatalogRecord.rest(of: key)
            clusterVersion.noteEntry()
            switch kind {
            case .nextID:
                guard let id = CatalogRecord.id(entries.value) else { throw damage("the next collection id", entries.lsn) }
                nextID = id
            case .version:
                guard let version = ClusterVersion(catalogValue: entries.value) else {
                    throw .unsupportedFormat(file: "the catalog", reason: "it has the cluster version of a later release")
                }
                clusterVersion.noteEntry(raisingTo: version)
            case .database:
                guard let entry = DatabaseEntry(of: rest.text, stored: entries.value, at: entries.lsn) else {
                    throw damage("a database's entry", entries.lsn)
                }
                table.putDatabase(rest.text, entry)
            case .collection:
                guard let collection = collection(id: rest, value: entries.value, namedAt: entries.lsn) else {
                    throw damage("a collection's entry", entries.lsn)
                }
                collections.append(collection)
            case .index:
                guard let index = methods.index(key: key, value: entries.value, at: entries.lsn) else {
                    throw damage("an index's entry", entries.lsn)
                }
                indexes[index.header.collectionID, default: []].append(index)
            case .user:
                guard let user = User(name: rest.text, storedValue: entries.value) else {
                    throw damage("a user's entry", entries.lsn)
                }
                users.put(user)
            case .placement:
                guard let placement = Placement(stored: entries.value, at: entries.lsn) else {
                    throw damage("the placement of a database", entries.lsn)
                }
                table.setPlacement(placement, of: rest.text)
            case .directory:
                guard let joined = DirectoryMembership(stored: entries.value) else {
                    throw damage("the directory's entry", entries.lsn)
                }
                table.directoryMembership = joined
            }
            lastLSN = max(lastLSN, entries.lsn)
            try entries.next()
        }
        for collection in collections {
            guard collection.id < nextID else {
                throw damage("collection id \(collection.id), which was never allocated", lastLSN)
            }
            if let own = indexes.removeValue(forKey: collection.id) { collection.setIndexes(own) }
            table.put(collection)
            // No collection's entry is older than the name of its database, which narrows an unknown `namedAt`.
            if var entry = table.entries[collection.database], collection.currentName.since < entry.namedAt {
                entry.namedAt = collection.currentName.since
                table.putDatabase(collection.database, entry)
            }
        }
        if let id = indexes.keys.first {
            throw damage("an index of collection id \(id), which does not exist", lastLSN)
        }
        table.changed = []
        return CatalogView(table: table, users: users, nextCollectionID: nextID, lsn: lastLSN)
    }

    static func collection(id: UnsafeRawBufferPointer, value: UnsafeRawBufferPointer, namedAt: LSN) -> Collection? {
        guard let id = CatalogRecord.id(id), id > 0, let map = try? MessagePackValue(decoding: value),
            let database = map["database"]?.stringValue, let name = map["name"]?.stringValue,
            let createdAt = map["created_at"]?.intValue
        else { return nil }
        let dimensions = map["dimensions"]?.intValue.map { Int($0) }
        let collection = Collection(
            id: id, database: database, name: name, vectorDimensions: dimensions, createdAt: createdAt, namedAt: namedAt)
        do throws(DocumentError) {
            collection.settings = CollectionSettings(
                validator: try Validator(stored: map), hasBeforeImages: map["before_images"] == true)
        } catch {
            return nil
        }
        return collection
    }

    static func damage(_ what: String, _ lsn: LSN) -> StorageError {
        .corruption(
            Corruption(
                file: "catalog", offset: 0, lsn: lsn, reason: "\(what) cannot be read",
                remedy: "Run `nexadb check` on the data directory"))
    }
}
