import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// The catalog entries of a store that is not open, from its checkpoint and the WAL after it. It
/// tells which keys belong to a database, so that they can be copied without reading the others.
package struct CatalogImage {
    /// What a store needs to have some collections.
    package struct Part {
        package var entries: [CheckpointWriter.Entry]
        /// All after the entries.
        package var ranges: [KeyRanges.Bounds]
    }

    private var entries: [[UInt8]: (value: [UInt8], lsn: LSN)] = [:]

    package init(_ checkpoint: CheckpointReader) throws(StorageError) {
        try checkpoint.forEach(in: KeyRanges([(CatalogRecord.lowerBound, CatalogRecord.upperBound)])) { key, value, lsn in
            entries[Array(key)] = (Array(value), lsn)
        }
    }

    /// Applies an operation of a catalog record.
    package mutating func apply(_ operation: NexaStorage.BatchOperation, at lsn: LSN) {
        guard operation.kind != .rangeDelete, CatalogRecord.kind(of: operation.key) != nil else { return }
        entries[Array(operation.key)] = operation.kind == .put ? (Array(operation.value), lsn) : nil
    }

    /// Higher ids were not yet assigned.
    package var nextID: UInt32 { entries[CatalogRecord.key(.nextID, [])]?.value.withUnsafeBytes(CatalogRecord.id) ?? 1 }

    package func hasCollection(_ id: UInt32) -> Bool {
        entries[CatalogRecord.key(.collection, CatalogRecord.bytes(of: id))] != nil
    }

    package func placement(of database: String) -> Placement? {
        entries[CatalogRecord.key(.placement, database.utf8)]?.value.withUnsafeBytes { Placement(stored: $0, at: 0) }
    }

    /// Copies the id of a moved database and the base of its revisions into its entry, for a store without its placement.
    package mutating func detachRevisionBase(of database: String) {
        let key: [UInt8] = CatalogRecord.key(.database, database.utf8)
        guard let base = placement(of: database)?.revisionBase, let (value, lsn) = entries[key],
            var entry = value.withUnsafeBytes({ DatabaseEntry(of: database, stored: $0, at: lsn) }), base > entry.revisionBase
        else { return }
        entry.resolveID(with: placement(of: database))
        entries[key] = (entry.detached(revisionBase: base).storedValue, lsn)
    }

    package var databaseNames: [String] {
        let stored: [String] = entries.keys.compactMap { key in
            key.withUnsafeBytes { CatalogRecord.kind(of: $0) == .database ? CatalogRecord.rest(of: $0).text : nil }
        }
        return Set(stored + [CatalogView.defaultDatabase]).sorted()
    }

    /// The ids of a database's collections, by name.
    package func collections(of database: String) -> [String: UInt32] {
        var ids: [String: UInt32] = [:]
        for (key, entry) in entries {
            let made = key.withUnsafeBytes { key in entry.value.withUnsafeBytes { CatalogRecord.keySpace(madeBy: key, $0) } }
            if case (let id, .collection(let name))? = made, name.database == database { ids[name.collection] = id }
        }
        return ids
    }

    /// Some collections of a database, with what follows them into a backup.
    /// - Parameters:
    ///   - indexes: adds the content of the indexes, which have these access methods.
    ///   - withCatalog: adds the users, the consumers and the catalog entries of all other databases.
    package func part(
        _ ids: Set<UInt32>, of database: String, indexes: [any IndexAccessMethod.Type], withCatalog: Bool
    ) throws(StorageError) -> Part {
        var keys: Set<[UInt8]> = [
            CatalogRecord.key(.nextID, []), CatalogRecord.key(.version, []), CatalogRecord.key(.database, database.utf8),
        ]
        var prefixes: [[UInt8]] = withCatalog ? [ConsumerTable.prefix, ConsumerTable.rosterKey] : []
        for kind in OwnedKind.following(in: .backup) {
            switch kind {
            case .collections:
                keys.formUnion(ids.map { CatalogRecord.key(.collection, CatalogRecord.bytes(of: $0)) })
                prefixes += ids.map(CatalogRecord.bytes(of:))
            case .indexes:
                for (key, id, stored) in try indexEntries(of: ids) {
                    keys.insert(key)
                    guard let method = indexes.first(where: { $0.tag == key[4] }) else { continue }
                    prefixes += method.keySpaces(ofIndex: id, stored: stored).map(CatalogRecord.bytes(of:))
                }
            case .channels: prefixes += ids.map { ChannelRecord.key($0) }
            // They are part of the database's entry.
            case .limits: break
            case .grants, .consumers, .streams, .idempotencyRecords, .leases, .placement, .moveProgress, .meters:
                invariantViolated("a backup of one database cannot take its \(kind.rawValue)")
            }
        }
        let kept: [CheckpointWriter.Entry] = entries.filter { withCatalog || keys.contains($0.key) }.map {
            ($0, $1.value, $1.lsn)
        }
        return Part(entries: kept, ranges: prefixes.map { ($0, KeySpace.upperBound(ofPrefix: $0)) })
    }

    private func indexEntries(of ids: Set<UInt32>) throws(StorageError) -> [(key: [UInt8], id: UInt32, stored: MessagePackValue)]
    {
        var found: [(key: [UInt8], id: UInt32, stored: MessagePackValue)] = []
        for (key, (value, lsn)) in entries where key.withUnsafeBytes(CatalogRecord.kind(of:)) == .index {
            let id: UInt32 = key.withUnsafeBytes { CatalogRecord.id(CatalogRecord.rest(of: $0)) } ?? KeySpace.catalogID
            guard let stored = value.withUnsafeBytes({ try? MessagePackValue(decoding: $0) }) else {
                throw CatalogLoader.damage("the entry of index \(id)", lsn)
            }
            if stored["collection"]?.intValue.flatMap(UInt32.init(exactly:)).map(ids.contains) == true {
                found.append((key, id, stored))
            }
        }
        return found
    }
}
