// Opening a store:
//
//     LOCK ─► manifest ─► version (no table is opened) ─► log: records above flushedLSN into memtables ─► new segment ─► threads
//             └ none: a new store                          └ a full memtable is flushed at once
//
// Invariants: nothing is removed before everything has been read and found good; memory stays within the plan however long
// the log is; what recovery shows to readers is on disk before it does (LogTailRewrite).

import NexaSystem
import NexaWAL
import Synchronization

extension Engine {
    /// Opens the database in `directory`, creating it when it is empty. Throws `locked` when another process has it and
    /// `corruption` when the files contradict what is known to have been durable. Must be closed before it is dropped,
    /// unless its background work is manual.
    package static func open(
        directory: String, fileSystem: any FileSystem, options: EngineOptions
    ) throws(StorageError) -> Engine {
        let layout = StoreLayout(directory: directory)
        // A crash can remove a directory whose name is not durable, with everything in it, and an earlier start may have crashed
        // before it synced that name. The parent directory of an older store may be one that this process must not open.
        for path in [layout.directory, layout.logDirectory, layout.tableDirectory] {
            let isNew = try !fileSystem.exists(path)
            if isNew { try fileSystem.createDirectory(path) }
            do throws(StorageError) {
                try fileSystem.syncDirectory(Path.directory(of: path))
            } catch {
                if isNew || path != layout.directory { throw error }
            }
        }
        let lock = try fileSystem.lockFile(layout.lockPath)
        do {
            let volume = options.reserveByteCount == nil ? 0 : try fileSystem.volumeByteCount(directory)
            let space = SpaceAccount(
                layout, fileSystem: fileSystem, reserveByteCount: options.reserveByteCount, volumeByteCount: volume)
            let options = volume == 0 ? options : options.fitted(toVolumeOf: volume)
            let keptTail = try space.ballast.backing { () throws(StorageError) in
                try SnapshotSwap.complete(layout, fileSystem: fileSystem)
            }
            let (engine, obsoleteSegments) = try space.ballast.backing { () throws(StorageError) in
                let opener = try StoreOpener(layout: layout, fileSystem: fileSystem, options: options, space: space)
                return (Engine(try opener.recover(lock: lock), keptTail: keptTail), opener.obsoleteSegments)
            }
            // Before any thread writes a table: until an edit names it, it looks like an orphan.
            engine.removeOrphans(obsoleteSegments: obsoleteSegments)
            space.measure()
            engine.growBallast()
            engine.start()
            return engine
        } catch {
            lock.release()
            throw error
        }
    }

    /// Connects the pipeline and starts the threads.
    private func start() {
        pipeline.connect(
            CommitPipeline.Hooks(
                didRotate: { [unowned self] closed, active in didRotate(closed, active) },
                makeRoom: { [unowned self] room, mayBlock throws(StorageError) in try makeRoom(room, mayBlock: mayBlock) },
                wakeLog: { [background] in background.wakeLog() }))
        updatePressure()
        tableStore.setDiscardHook { [background] in background.wakeCompaction() }
        background.start(self)
        background.wakeFlush()
        background.wakeCompaction()
    }

    /// Shows readers the new memtable. Under the pipeline's gate.
    private func didRotate(_ closed: MemTableSlot, _ active: MemTableSlot) {
        let isEmpty = closed.lastLSN.load(ordering: .relaxed) == 0
        views.update { view in
            View(
                memTables: [active] + (isEmpty ? view.memTables.filter { $0 !== closed } : view.memTables),
                version: view.version, floor: view.floor, counts: view.counts)
        }
        updateMemTablePressure(count: pipeline.state.pointee.memTableCount)
        background.wakeFlush()
    }

    /// Helps a writer that found no room, as far as its thread can.
    private func makeRoom(_ room: CommitPipeline.Room, mayBlock: Bool) throws(StorageError) -> Bool {
        switch room {
        case .logBuffer:
            if mayBlock || background.isManual { return flushLogInline() }
            background.wakeLog()
            return false
        case .ring: return false
        case .memTable:
            if background.isManual { return try flushClosedMemTables(isForced: true) }
            // Waiting is no use while the disk takes no tables; the flush tries again by itself, so this may pass.
            if let failure = background.lastFlushFailure {
                // A leader can refuse a write, but a follower cannot leave out a record. After a lack of room the store is opened
                // again when there is room.
                if isFollowing { noteFailure(failure) }
                throw .writesRefused(reason: "memtables cannot be flushed: \(failure)")
            }
            if pipeline.needsFlush.load(ordering: .relaxed) { background.wakeFlush() }
            return false
        }
    }

    /// Files that no manifest names: left by a crash between the writing of a table and its edit, or between an edit and the
    /// removal of what it made superfluous. Only after everything was found good; what cannot be removed stays.
    private func removeOrphans(obsoleteSegments: [UInt64]) {
        let live = Set(views.load().view.version.allTables.map(\.file.number))
        IOErrorLog.attempt("removing orphaned files") { () throws(StorageError) in
            for name in try fileSystem.list(layout.tableDirectory) {
                guard let number = StoreLayout.tableNumber(name), !live.contains(number) else { continue }
                fileSystem.removeOrLog(layout.tablePath(number))
            }
            if try fileSystem.exists(layout.spaceProbePath) { try fileSystem.remove(layout.spaceProbePath) }
        }
        IOErrorLog.attempt("retiring WAL segments") { () throws(StorageError) in try segments.retire(obsoleteSegments) }
        removeCheckpoints()
    }
}
