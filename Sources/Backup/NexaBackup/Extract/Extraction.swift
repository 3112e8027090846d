import NexaDocumentModel
import NexaDocuments
import NexaIndexes
import NexaReplication
import NexaStorage
import NexaSystem
import NexaWAL

/// Makes a checkpoint of one database or collection from a checkpoint of a store, and optionally
/// from the WAL up to a recovery target.
///
/// It reads the catalog and the blocks of the selection, and writes only those. The WAL is read
/// twice: a rename can move a collection into the selection, so only the catalog at the target
/// tells which keys are needed.
struct Extraction {
    enum Content {
        /// Enough for `CollectionCopy`.
        case documents
        case withIndexes
        /// Also the rest of the catalog, for `Selection.dropOthers`.
        case withCatalog
    }

    let selection: Selection
    let content: Content
    let source: StoreView
    /// Describes `source`.
    let checkpoint: CheckpointManifest
    var plan: RecoveryPlan?
    /// The result is a new backup, which would pass for a current one if it had a released copy.
    var refusesReleased: Bool = false
    /// Restores a database that had moved away from the copy that was kept, as the last resort.
    var takesKeptCopy: Bool = false

    /// Returns the new checkpoint, the time of the last replayed write if it is known, and the
    /// database if only its kept copy was there.
    /// - Parameters:
    ///   - layout: has its subdirectories, and no files of a store.
    ///   - poll: may throw to end the extraction.
    func run(
        into layout: StoreLayout, _ fileSystem: any FileSystem, as storeUUID: StoreUUID,
        poll: (BackupRestore.Progress) throws(BackupError) -> Void
    ) throws(BackupError) -> (checkpoint: CheckpointManifest, time: Int64?, absent: AbsentDatabase?) {
        let state: ManifestState = try source.reading { () throws(StorageError) in try source.state(of: checkpoint) }
        let reader = CheckpointReader(state, layout: StoreView.layout, fileSystem: source)
        let (part, absent): (CatalogImage.Part, AbsentDatabase?) = try part(in: reader, poll)
        let writer = CheckpointWriter(KeyRanges(part.ranges), into: layout, fileSystem: fileSystem, storeUUID: storeUUID)
        var stop: BackupError?
        do throws(BackupError) {
            try source.reading { () throws(StorageError) in
                try writer.put(part.entries)
                try writer.copy(from: reader) { () throws(StorageError) in
                    do throws(BackupError) { try poll(.extracting(byteCount: source.readByteCount)) } catch { stop = error }
                    if stop != nil { throw .closed }
                }
            }
        } catch {
            throw stop ?? error
        }
        var (point, epochs, time): (LogPoint, [EpochStart], Int64?) = (checkpoint.point, state.epochs, nil)
        if let plan {
            var replay = LogReplay(plan)
            try replay.run(poll: poll) { record throws(BackupError) in
                guard try BackupError.storing({ () throws(StorageError) in try writer.apply(record) }) else {
                    throw .damaged("the WAL at LSN \(record.header.lsn) cannot be replayed: it is not a batch")
                }
                guard record.header.type == .epochStart else { return }
                epochs.append(EpochStart(epoch: record.header.epoch, firstLSN: record.header.lsn))
            }
            (point, time) = (
                LogPoint(epoch: epochs.last?.epoch ?? point.epoch, lsn: replay.lsn, chain: replay.chain), replay.time
            )
        }
        let written: CheckpointManifest = try BackupError.storing { () throws(StorageError) in
            try writer.finish(at: point, epochs: epochs)
        }
        return (written, time, absent)
    }

    private func part(
        in reader: CheckpointReader, _ poll: (BackupRestore.Progress) throws(BackupError) -> Void
    ) throws(BackupError) -> (CatalogImage.Part, AbsentDatabase?) {
        let base: CatalogImage = try source.reading { () throws(StorageError) in try CatalogImage(reader) }
        var catalog: CatalogImage = base
        if let plan {
            var replay = LogReplay(plan)
            let decoder = RecordDecoder()
            try replay.run { _ throws(BackupError) in
                try poll(.extracting(byteCount: source.readByteCount))
            } apply: { record in
                guard record.header.type == .ddl else { return }
                decoder.forEachOperation(in: record) { catalog.apply($0, at: record.header.lsn) }
            }
        }
        let placement: Placement? = catalog.placement(of: selection.database)
        if refusesReleased, let placement, !placement.servesReads {
            throw .missing(placement.redirect(selection.database).message)
        }
        let absent = AbsentDatabase(selection.database, placement)
        try absent?.checkRestore(hasCopy: catalog.databaseNames.contains(selection.database), takesKeptCopy: takesKeptCopy)
        if let backup = plan?.backup, let only = backup.database, !catalog.databaseNames.contains(selection.database) {
            throw .missing(
                "backup \(backup.name) has only the database \(only), and the WAL leads to no database \(selection.database)")
        }
        let collections: [String: UInt32] = try selection.collections(in: catalog)
        // Only the backup of a database lacks collections that existed then.
        if let backup = plan?.backup, let name = collections.filter({ $1 < base.nextID && !base.hasCollection($1) }).keys.min() {
            throw .missing(
                "collection \(selection.database).\(name) was in another database when backup \(backup.name) was taken: "
                    + "restore from a backup of the whole store")
        }
        catalog.detachRevisionBase(of: selection.database)
        let part: CatalogImage.Part = try source.reading { () throws(StorageError) in
            try catalog.part(
                Set(collections.values), of: selection.database,
                indexes: content == .documents ? [] : IndexAccessMethods.builtInTypes,
                withCatalog: content == .withCatalog)
        }
        return (part, absent)
    }
}
