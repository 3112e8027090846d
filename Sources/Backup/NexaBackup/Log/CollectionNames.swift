import NexaDocuments
import NexaStorage
import NexaSystem
import NexaTable
import NexaWAL

/// The names behind the collection ids in WAL records. It knows the versions of catalog entries that
/// are in the backups or in the records read so far. It does not search the WAL for a rename
/// between a backup and the first of those records, which could mean reading a day of it.
struct CollectionNames {
    private let reader: LogReader
    private let decoder = RecordDecoder()
    /// By id, then by the LSN of the catalog entry.
    private var versions: [UInt32: [LSN: CollectionName]] = [:]
    private var searchedBackups: Set<BackupName> = []
    private var searchedLSN: LSN = 0

    init(_ reader: LogReader) { self.reader = reader }

    /// Notes the entries in a catalog record, and returns whether it is a rename.
    @discardableResult
    mutating func note(_ record: ReplicatedRecord) -> Bool {
        var renames: Bool = false
        let decoder: RecordDecoder = decoder
        decoder.forEachOperation(in: record) { operation in
            note(operation.key, operation.value, at: record.header.lsn)
            if operation.kind == .put, CatalogRecord.nameEnded(by: operation) != nil { renames = true }
        }
        return renames
    }

    private mutating func note(_ key: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer, at lsn: LSN) {
        guard let (id, space) = CatalogRecord.keySpace(madeBy: key, value), case .collection(let name) = space else { return }
        versions[id, default: [:]][lsn] = name
    }

    private func known(_ id: UInt32, at lsn: LSN) -> CollectionName? {
        versions[id]?.lazy.filter { $0.key <= lsn }.max { $0.key < $1.key }?.value
    }

    /// If no earlier version of the entry can be found, a later one is the best guess.
    mutating func name(of id: UInt32, at lsn: LSN) throws(BackupError) -> CollectionName? {
        if known(id, at: lsn) == nil { try search(id, at: lsn) }
        return known(id, at: lsn) ?? versions[id]?.min { $0.key < $1.key }?.value
    }

    /// Looks in the backups around the record `lsn`, then in the WAL since the earlier one.
    private mutating func search(_ id: UInt32, at lsn: LSN) throws(BackupError) {
        let before: BackupManifest? = reader.timeline.backups.last { $0.lsn < lsn }
        let after: BackupManifest? = reader.timeline.backups.first { $0.lsn >= lsn }
        for case let backup? in [before, after] where searchedBackups.insert(backup.name).inserted {
            try BackupError.storing { () throws(StorageError) in try readCatalog(of: backup) }
        }
        let searched: LSN = max(searchedLSN, before?.lsn ?? 0)
        guard known(id, at: lsn) == nil, searched < lsn, let start = reader.start(after: searched) else { return }
        searchedLSN = lsn
        let reader: LogReader = reader
        _ = try reader.read(reader.spans(after: start - 1)) { record, _, _ in
            if record.header.type == .ddl { note(record) }
            return record.header.lsn < lsn
        }
    }

    private mutating func readCatalog(of backup: BackupManifest) throws(StorageError) {
        let view = StoreView(backup, in: reader.repository)
        let prefix: [UInt8] = CatalogRecord.bytes(of: KeySpace.catalogID) + [CatalogRecord.Kind.collection.rawValue]
        guard let state = try ManifestReader.read(directory: StoreView.layout.directory, fileSystem: view)?.state else { return }
        for file in state.files.values where !prefix.lexicographicallyPrecedes(file.smallestKey.prefix(prefix.count)) {
            let table: TableReader = try TableReader.open(
                path: StoreView.layout.tablePath(file.number), fileSystem: view, cache: BlockCache(capacity: 1 << 20))
            let entries: InternalIterator = table.makeIterator()
            try prefix.span.withUnsafeBytes { prefix throws(StorageError) in try entries.seek(prefix, .max) }
            while entries.isValid, entries.key.starts(with: prefix) {
                if entries.kind == .put { note(entries.key, entries.value, at: entries.lsn) }
                try entries.next()
            }
        }
    }
}
