// Makes a data directory from a backup, and from the WAL up to a recovery target.
//
//     RESTORING, durably ─► files copied and checked ─► WAL replayed ─► a new epoch, ─► RESTORING goes
//                                                                        or a cluster
//
// For one database or collection, an `Extraction` takes the place of the copy and the replay.
//
// Invariants: while the file RESTORING exists, no node opens the directory, and another restore into it starts from nothing. So
// a node sees either the whole backup or none of it. RESTORING is removed only under the directory's lock. Each file is read
// back from the new disk and checked.
//
// A checkpoint does not contain the node's id, its cluster membership and votes, the replication slots of followers, or
// rollback files, so these are not restored. The new epoch marks all positions after the backup as lost: a client that presents
// one gets TOKEN_LOST, and it is not mistaken for the position of a new record.

import NexaDocuments
import NexaReplication
import NexaStorage
import NexaSystem

package struct BackupRestore {
    package struct Options: Sendable {
        /// Set when the new directory is for a follower of the backup's cluster, which then streams the later records from the
        /// leader. The log keeps its epoch, and this function writes into the directory which cluster it belongs to.
        package var join: (@Sendable (_ directory: String, _ cluster: ClusterID) throws(StorageError) -> Void)?
        /// The current time in seconds since 1970. It becomes the new epoch, which is therefore above all epochs that were
        /// counted up from 1, and differs between restores.
        package var seconds: Int64
        /// Restores only this. Not for a follower.
        package var selection: Selection?
        /// The store is only for `CollectionCopy`, so a selection needs neither users nor index entries.
        package var isScratch: Bool = false
        /// A selection may be the copy that the cluster had kept of a database that had moved away.
        package var takesKeptCopy: Bool = false

        package init(seconds: Int64) { self.seconds = seconds }
    }

    package enum Progress: Sendable {
        case copying(byteCount: UInt64, total: UInt64)
        case extracting(byteCount: UInt64)
        case replaying(recordCount: UInt64, total: UInt64)
    }

    package struct Outcome: Sendable {
        package var manifest: BackupManifest
        /// The last record that was restored.
        package var lsn: LSN
        /// The time of the last write that was replayed, if known.
        package var time: Int64?
        /// The new epoch; nil for a follower.
        package var epoch: Epoch?
        /// Of the backup's files.
        package var readByteCount: UInt64
        /// The restored databases that were on other clusters. None for a follower, which catches up.
        package var absent: [AbsentDatabase] = []
    }

    /// Bounds the memtables of the replay.
    private static let memoryByteCount: Int = 256 << 20
    /// What the engine and `Options.join` create besides the files of the store.
    private static let otherFileNames: Set<String> = ["ballast", "room.tmp", "spill.tmp", "coordination", "coordination.new"]

    private let repository: BackupRepository
    private let manifest: BackupManifest
    private let plan: RecoveryPlan?
    private let layout: StoreLayout
    private let options: Options
    private let fileSystem: any FileSystem

    /// Restores a backup as it is.
    /// - Parameter fileSystem: that of the new directory; `repository` has its own.
    package init(
        _ name: BackupName, of repository: BackupRepository, into directory: String, fileSystem: any FileSystem,
        _ options: Options
    ) throws(BackupError) {
        try self.init(try repository.manifest(name), nil, repository, directory, fileSystem, options)
    }

    package init(_ plan: RecoveryPlan, into directory: String, fileSystem: any FileSystem, _ options: Options) throws(BackupError)
    {
        try self.init(plan.backup, plan, plan.reader.repository, directory, fileSystem, options)
    }

    private init(
        _ manifest: BackupManifest, _ plan: RecoveryPlan?, _ repository: BackupRepository, _ directory: String,
        _ fileSystem: any FileSystem, _ options: Options
    ) throws(BackupError) {
        guard options.join == nil || plan?.clusterID ?? manifest.clusterID != .none else {
            throw .refused("\(manifest.name) is from a standalone node and cannot seed a follower")
        }
        var options: Options = options
        if let database = manifest.database {
            guard options.join == nil else { throw .refused("\(manifest.name) has only one database and cannot seed a follower") }
            // With the WAL, the database may have another name at the target.
            guard plan != nil || options.selection?.database ?? database == database else {
                throw .missing("backup \(manifest.name) has only the database \(database)")
            }
            options.selection = options.selection ?? Selection(database: database, collection: nil)
        }
        self.manifest = manifest
        self.plan = plan
        self.repository = repository
        layout = StoreLayout(directory: directory)
        self.fileSystem = fileSystem
        self.options = options
    }

    package func run(progress: (Progress) -> Void = { _ in }, isInterrupted: () -> Bool = { false }) throws(BackupError)
        -> Outcome
    {
        func poll(_ state: Progress) throws(BackupError) {
            if isInterrupted() { throw .interrupted }
            progress(state)
        }
        if options.selection == nil { try repository.requireObjects(of: [manifest], otherwise: "nothing was restored") }
        let lock: any FileLock = try claim()
        defer { lock.release() }
        var outcome = Outcome(manifest: manifest, lsn: manifest.lsn, readByteCount: manifest.checkpoint.byteCount)
        if let selection = options.selection { try extract(selection, &outcome, poll) } else { try copy(poll) }
        guard options.join == nil || plan != nil else {
            try finish(nil, &outcome)
            return outcome
        }
        // `Engine.open` takes the directory's lock itself.
        lock.release()
        var engineOptions: EngineOptions =
            plan == nil && options.selection == nil
            ? EngineOptions(memoryByteCount: 64 << 20) : .documents(memoryByteCount: Self.memoryByteCount)
        engineOptions.follows = true
        let engine: Engine = try BackupError.storing { [engineOptions] () throws(StorageError) in
            try Engine.open(directory: layout.directory, fileSystem: fileSystem, options: engineOptions)
        }
        do throws(BackupError) {
            if let plan, options.selection == nil {
                var replay = LogReplay(plan)
                try replay.run(into: engine, poll: poll)
                (outcome.lsn, outcome.time) = (replay.lsn, replay.time)
            }
            if options.selection == nil, options.join == nil { outcome.absent = try AbsentDatabase.all(in: engine) }
            try finish(engine, &outcome)
        } catch {
            IOErrorLog.attempt("closing the store", engine.close)
            throw error
        }
        try BackupError.storing { () throws(StorageError) in try engine.close() }
        return outcome
    }

    private func copy(_ poll: (Progress) throws(BackupError) -> Void) throws(BackupError) {
        try FileCopy(from: repository.store, to: layout, fileSystem).run(manifest.checkpoint.files) { count throws(BackupError) in
            try poll(.copying(byteCount: count, total: manifest.checkpoint.byteCount))
        }
        let reason: String? = try BackupError.storing { () throws(StorageError) in
            for directory in [layout.tableDirectory, layout.logDirectory, layout.directory] {
                try fileSystem.syncDirectory(directory)
            }
            return try manifest.contradiction(in: layout.directory, fileSystem)
        }
        if let reason { throw .damaged("\(manifest.name): \(reason)") }
    }

    /// The store keeps its identity only if it keeps the catalog. Otherwise nothing in its history
    /// would say that the other databases are gone.
    private func extract(
        _ selection: Selection, _ outcome: inout Outcome, _ poll: (Progress) throws(BackupError) -> Void
    ) throws(BackupError) {
        let content: Extraction.Content = options.isScratch ? .documents : manifest.database == nil ? .withCatalog : .withIndexes
        let view = StoreView(manifest, in: repository)
        let extraction = Extraction(
            selection: selection, content: content, source: view, checkpoint: manifest.checkpoint, plan: plan,
            takesKeptCopy: options.takesKeptCopy)
        let identity: StoreUUID = content == .withCatalog ? manifest.checkpoint.storeUUID : .random()
        let (checkpoint, time, absent) = try extraction.run(into: layout, fileSystem, as: identity, poll: poll)
        outcome.absent = absent.map { [$0] } ?? []
        (outcome.lsn, outcome.time, outcome.readByteCount) = (checkpoint.point.lsn, time, view.readByteCount)
    }

    private func finish(_ engine: Engine?, _ outcome: inout Outcome) throws(BackupError) {
        if let join = options.join {
            try BackupError.storing { () throws(StorageError) in try join(layout.directory, plan?.clusterID ?? manifest.clusterID)
            }
        } else if let engine {
            let epoch: Epoch = max(max(engine.epoch, plan?.newestEpoch ?? 0) + 1, Epoch(clamping: options.seconds))
            _ = try BackupError.storing { () throws(StorageError) in try engine.beginEpoch(epoch) }
            outcome.epoch = epoch
            if manifest.database == nil, !options.isScratch { try options.selection?.dropOthers(in: engine) }
        }
        try BackupError.storing { () throws(StorageError) in try endRestoring() }
    }

    /// Removes RESTORING: from now on a node may open the directory.
    private func endRestoring() throws(StorageError) {
        try fileSystem.remove(layout.restoringPath)
        try fileSystem.syncDirectory(layout.directory)
    }

    // MARK: - The directory

    /// Takes the directory's lock and writes RESTORING. The directory has to be empty, or left by a restore that was cut off.
    private func claim() throws(BackupError) -> any FileLock {
        let (exists, isUnfinished): (Bool, Bool) = try BackupError.storing { () throws(StorageError) in
            (try fileSystem.exists(layout.directory), try fileSystem.exists(layout.restoringPath))
        }
        if exists && !isUnfinished {
            let names = try BackupError.storing { () throws(StorageError) in try fileSystem.list(layout.directory) }
            guard names.allSatisfy({ $0 == "lost+found" }) else {
                throw .refused("\(layout.directory) is not empty: a backup is restored into a new or an empty directory")
            }
        }
        if !exists { try BackupError.making(layout.directory, fileSystem) }
        return try BackupError.storing { () throws(StorageError) in
            if !isUnfinished { try fileSystem.writeNew(layout.restoringPath, Array("\(manifest.name)\n".utf8)) }
            try fileSystem.syncDirectory(layout.directory)
            let lock = try fileSystem.lockFile(layout.lockPath)
            // Another restore may have finished before this one got the lock.
            guard try fileSystem.exists(layout.restoringPath) else {
                lock.release()
                throw .writesRefused(reason: "\(layout.directory) was restored meanwhile")
            }
            if isUnfinished { try clear() }
            for directory in [layout.tableDirectory, layout.logDirectory] { try fileSystem.createDirectory(directory) }
            try fileSystem.syncDirectory(layout.directory)
            return lock
        }
    }

    /// Removes what an interrupted restore left. Removes nothing if the directory has gained other files.
    private func clear() throws(StorageError) {
        let kept: [String] = [layout.restoringPath, layout.lockPath, layout.tableDirectory, layout.logDirectory]
        var paths: [String] = []
        for directory in [layout.tableDirectory, layout.logDirectory, layout.directory] where try fileSystem.exists(directory) {
            for name in try fileSystem.list(directory) where name != "lost+found" {
                let path: String = Path.join(directory, name)
                if kept.contains(path) { continue }
                guard StoreLayout.isStoreFile(name) || Self.otherFileNames.contains(name) else {
                    throw .writesRefused(reason: "\(path) is not from the interrupted restore: move it elsewhere")
                }
                paths.append(path)
            }
        }
        for path in paths { try fileSystem.remove(path) }
    }
}
