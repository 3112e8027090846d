import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// Reads the catalog when a store opens. An entry that cannot be read, or that contradicts others, is reported as damage.
enum CatalogLoader {
    static func load(_ engine: Engine, analyzerRevision: UInt64) throws(StorageError) -> CatalogView {
        var table = CollectionTable()
        var collections: [Collection] = []
        var users = UserTable()
        var nextID: UInt32 = 1
        var indexes: [UInt32: [Index]] = [:]
        var vectorIndexes: [UInt32: [VectorIndex]] = [:]
        var textIndexes: [UInt32: TextIndex] = [:]
        let reader = engine.makeReader()
        let entries = reader.makeIterator(
            lowerBound: CatalogRecord.lowerBound, upperBound: CatalogRecord.upperBound, at: engine.appliedLSN)
        var lastLSN: LSN = 0
        try entries.seekToFirst()
        while entries.isValid {
            let key = entries.key
            guard key.count >= CatalogRecord.prefixByteCount, let kind = CatalogRecord.Kind(rawValue: key[4]) else {
                throw damage("an entry of unknown kind", entries.lsn)
            }
            let rest = UnsafeRawBufferPointer(rebasing: key[CatalogRecord.prefixByteCount...])
            switch kind {
            case .nextID:
                guard let id = CatalogRecord.id(entries.value) else { throw damage("the next collection id", entries.lsn) }
                nextID = id
            case .database: table.addDatabase(rest.text)
            case .collection:
                guard let collection = collection(id: rest, value: entries.value, namedAt: entries.lsn) else {
                    throw damage("a collection's entry", entries.lsn)
                }
                collections.append(collection)
            case .index:
                guard let index = CatalogRecord.index(id: rest, value: entries.value, lsn: entries.lsn) else {
                    throw damage("an index's entry", entries.lsn)
                }
                indexes[index.collectionID, default: []].append(index)
            case .vectorIndex:
                guard let index = CatalogRecord.vectorIndex(id: rest, value: entries.value, lsn: entries.lsn) else {
                    throw damage("a vector index's entry", entries.lsn)
                }
                vectorIndexes[index.collectionID, default: []].append(index)
            case .textIndex:
                guard let index = CatalogRecord.textIndex(id: rest, value: entries.value, analyzerRevision: analyzerRevision)
                else { throw damage("a text index's entry", entries.lsn) }
                textIndexes[index.collectionID] = index
            case .user:
                guard let user = User(name: rest.text, storedValue: entries.value) else {
                    throw damage("a user's entry", entries.lsn)
                }
                users.put(user)
            }
            lastLSN = max(lastLSN, entries.lsn)
            try entries.next()
        }
        for collection in collections {
            guard collection.id < nextID else {
                throw damage("collection id \(collection.id), which was never allocated", lastLSN)
            }
            if let own = indexes.removeValue(forKey: collection.id) { collection.setIndexes(own) }
            if let own = vectorIndexes.removeValue(forKey: collection.id) { collection.setVectorIndexes(own) }
            if let own = textIndexes.removeValue(forKey: collection.id) { collection.setTextIndex(own) }
            table.put(collection)
        }
        if let id = indexes.keys.first ?? vectorIndexes.keys.first ?? textIndexes.keys.first {
            throw damage("an index of collection id \(id), which does not exist", lastLSN)
        }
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
            collection.setValidator(try Validator(stored: map))
        } catch {
            return nil
        }
        return collection
    }

    private static func damage(_ what: String, _ lsn: LSN) -> StorageError {
        .corruption(
            Corruption(
                file: "catalog", offset: 0, lsn: lsn, reason: "\(what) cannot be read",
                remedy: "Run `nexadb check` on the data directory"))
    }
}
