import NexaDocuments
import NexaStorage
import NexaSystem
import NexaTable
import NexaWAL

/// The names behind the collection ids in WAL records. An id never gets another name, so any
/// version of its catalog entry will do.
struct CollectionNames {
    private let reader: LogReader
    private let decoder: RecordDecoder = RecordDecoder()
    private var names: [UInt32: CollectionName] = [:]
    private var searchedBackups: Set<BackupName> = []
    private var searchedLSN: LSN = 0

    init(_ reader: LogReader) { self.reader = reader }

    mutating func note(_ key: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer) {
        if let (id, space) = CatalogRecord.keySpace(madeBy: key, value), case .collection(let name) = space { names[id] = name }
    }

    /// Looks in the backups around the record `lsn`, then in the WAL since the earlier one.
    mutating func name(of id: UInt32, at lsn: LSN) throws(BackupError) -> CollectionName? {
        if let known = names[id] { return known }
        let before: BackupManifest? = reader.timeline.backups.last { $0.lsn < lsn }
        let after: BackupManifest? = reader.timeline.backups.first { $0.lsn >= lsn }
        for case let backup? in [before, after] where names[id] == nil && searchedBackups.insert(backup.name).inserted {
            try BackupError.storing { () throws(StorageError) in try readCatalog(of: backup) }
        }
        let searched: LSN = max(searchedLSN, before?.lsn ?? 0)
        guard names[id] == nil, searched < lsn, let start = reader.start(after: searched) else { return names[id] }
        searchedLSN = lsn
        let (reader, decoder): (LogReader, RecordDecoder) = (reader, decoder)
        _ = try reader.read(reader.spans(after: start - 1)) { record, _, _ in
            if record.header.type == .ddl { decoder.forEachOperation(in: record) { note($0.key, $0.value) } }
            return record.header.lsn < lsn
        }
        return names[id]
    }

    private mutating func readCatalog(of backup: BackupManifest) throws(StorageError) {
        let view: StoreView = StoreView(backup, in: reader.repository)
        let prefix: [UInt8] = CatalogRecord.bytes(of: KeySpace.catalogID) + [CatalogRecord.Kind.collection.rawValue]
        guard let state = try ManifestReader.read(directory: StoreView.layout.directory, fileSystem: view)?.state else { return }
        for file in state.files.values where !prefix.lexicographicallyPrecedes(file.smallestKey.prefix(prefix.count)) {
            let table: TableReader = try TableReader.open(
                path: StoreView.layout.tablePath(file.number), fileSystem: view, cache: BlockCache(capacity: 1 << 20))
            let entries: InternalIterator = table.makeIterator()
            try prefix.span.withUnsafeBytes { prefix throws(StorageError) in try entries.seek(prefix, .max) }
            while entries.isValid, entries.key.starts(with: prefix) {
                if entries.kind == .put { note(entries.key, entries.value) }
                try entries.next()
            }
        }
    }
}
