import ArgumentParser
import Glibc
import NexaBackup
import NexaBlockingClient
import NexaCluster
import NexaDocumentModel
import NexaReplication
import NexaStorage
import NexaSystem
import NexaWire

/// `nexadb backup restore REPOSITORY [NAME] [DATA-DIR]`.
struct BackupRestoreCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "restore", abstract: "Restore a backup, or any moment after one, into a data directory or a running node.",
        discussion: """
            Name a backup, a recovery target (--to, --to-lsn, --before-lsn), or both. A target is reached by replaying \
            the WAL on the newest backup before it. A time is ISO 8601 with a zone, or an age such as '10m ago'.

            The data directory must be missing or empty. Every file is verified as it is copied. A node refuses to open \
            a partly restored directory; run the same command to start over.

            The restored node has the backup's users and belongs to no cluster. It starts a new epoch, so later resume \
            tokens fail with TOKEN_LOST. With --as-follower the epoch is kept, for a node that will follow the cluster \
            that the backup came from: it catches up from the log instead of transferring a snapshot.

            With --database or --collection, only that part of the backup is read and written. The backup of a single \
            database is used if it is named, or if the repository has none of the whole store.

            With --into there is no data directory: the database or collection is restored in a scratch directory and \
            copied, with its indexes, into a running node or cluster.

            EXAMPLES
              nexadb backup restore /backups/shop 20261126T070012Z ./data && nexadb serve --data-dir ./data
              nexadb backup restore s3://backups/shop ./data --to 2026-11-26T14:05:00Z
              nexadb backup restore /backups/shop --to '10m ago' --collection orders --into orders_before
              nexadb backup restore --as-follower /backups/shop ./n4 --to latest

            EXIT CODES  0 restored, 1 the backup or the WAL is damaged or the disk failed, 2 the data directory is not empty, \
            3 no such backup, moment or collection, or the database was on another cluster then, \
            4 the target is ambiguous, the --into target exists or has refused \
            documents or limits, 5 the node cannot be reached.
            """)

    @OptionGroup var repository: RepositoryOptions
    @Argument(help: ArgumentHelp("Name of the backup; may be left out with a recovery target.", valueName: "name"))
    var first: String?
    @Argument(help: ArgumentHelp("The new data directory.", valueName: "data-dir")) var second: String?
    @Option(help: ArgumentHelp("Replay the WAL up to this time, or all of it: latest.", valueName: "time")) var to: String?
    @Option(help: ArgumentHelp("Replay the WAL up to and including this record.", valueName: "lsn")) var toLsn: UInt64?
    @Option(help: ArgumentHelp("Stop before this record, as listed by backup log.", valueName: "lsn")) var beforeLsn: UInt64?
    @OptionGroup var log: LogOptions
    @Option(help: "Restore only this database.") var database: String?
    @Option(help: "Restore only this collection, of --database or of default.") var collection: String?
    @Flag(help: "If the database had moved away, restore the older copy that this cluster kept.") var keptCopy: Bool = false
    @Flag(help: "Keep the epoch, to seed a follower of the original cluster.") var asFollower: Bool = false
    @Flag(help: "Show progress even if stderr is not a terminal.") var progress: Bool = false
    @Flag(help: "Print the result as JSON.") var json: Bool = false
    @OptionGroup(title: "Restoring into a running node") var online: OnlineRestore

    func validate() throws {
        let target: RecoveryTarget? = try target()
        try online.check(selection(), isNamed: first != nil)
        _ = try operands()
        if target == nil, log.logFrom != nil || log.epoch != nil {
            throw ValidationError("--log-from and --epoch need --to, --to-lsn or --before-lsn")
        }
        if asFollower, selection() != nil { throw ValidationError("a follower needs all data: --as-follower takes no selection") }
    }

    /// - Parameter only: the database of a backup that has only one.
    private func selection(only: String? = nil) -> Selection? {
        (database ?? only ?? collection.map { _ in "default" }).map { Selection(database: $0, collection: collection) }
    }

    private func target() throws -> RecoveryTarget? {
        guard [to != nil, toLsn != nil, beforeLsn != nil].count(where: \.self) <= 1 else {
            throw ValidationError("pass only one of --to, --to-lsn and --before-lsn")
        }
        if beforeLsn == 0 { throw ValidationError("--before-lsn must be at least 1") }
        if let lsn = toLsn ?? beforeLsn.map({ $0 - 1 }) { return .lsn(lsn) }
        guard let to else { return nil }
        if to == "latest" { return .latest }
        let (time, now): (Int64, Int64) = (try LogOptions.time(to, of: "--to"), WallClock.system.microseconds())
        guard time <= now + 60_000_000 else { throw ValidationError("--to is in the future: it is \(Moment.text(now)) now") }
        return .time(time)
    }

    private func operands() throws -> (name: BackupName?, directory: String?) {
        var words: [String] = [first, second].compactMap(\.self)
        if online.into != nil, words.count == 2 {
            throw ValidationError("--into restores into a running node, not a data directory")
        }
        let directory: String? = online.into == nil ? words.popLast().flatMap(DirectoryPath.init)?.path : nil
        guard try target() != nil || !words.isEmpty, online.into != nil || directory != nil else {
            throw ValidationError("name a backup and a data directory, or a data directory and --to TIME (or --to latest)")
        }
        guard let word = words.first else { return (nil, directory) }
        guard let name = BackupName(word) else { throw ValidationError("'\(word)' is not a valid name of a backup") }
        return (name, directory)
    }

    func run() throws {
        let signals = StopSignals()
        let (target, (name, directory)): (RecoveryTarget?, (BackupName?, String?)) = (try target(), try operands())
        try ToolExit.backingUp {
            let opened: BackupRepository = try repository.open(with: name.map { [$0] } ?? [])
            if name == nil, let directory, try opened.names().contains(where: { $0.text == directory }) {
                throw BackupError.refused("\(directory) is a backup: name a data directory after it")
            }
            let selection: Selection? = selection(only: try name.flatMap { try opened.manifest($0).database })
            if directory == nil, selection == nil { throw ValidationError("--into needs --collection or --database") }
            if keptCopy, selection == nil { throw ValidationError("--kept-copy needs --collection or --database") }
            let topology: NexaBlockingClient.Topology? = directory == nil ? try online.topology() : nil
            let node: NodeHistory? = try topology.map { try NodeHistory($0) }
            let plan: RecoveryPlan? = try target.map {
                try RecoveryPlan(
                    $0, from: name, epoch: log.epoch, database: selection?.database, node: node, local: try log.local(),
                    in: opened)
            }
            if let plan, log.epoch == nil, !plan.otherEpochs.isEmpty {
                let others: String = plan.otherEpochs.map { "--epoch \($0)" }.joined(separator: ", ")
                let whose: String = plan.followsNode ? "the target, " : ""
                Console.note("this is the timeline of \(whose)epoch \(plan.reader.timeline.epoch); others: \(others)")
            }
            if log.logFrom != nil, plan?.readsLocalLog == false {
                Console.note(
                    "--log-from adds nothing: the repository reaches the target on the timeline of epoch \(plan!.reader.timeline.epoch)"
                )
            }
            func restore(into directory: String, _ options: BackupRestore.Options) throws(BackupError) -> BackupRestore.Outcome {
                let restore: BackupRestore =
                    if let plan {
                        try BackupRestore(plan, into: directory, fileSystem: PosixFileSystem(), options)
                    } else {
                        try BackupRestore(name!, of: opened, into: directory, fileSystem: PosixFileSystem(), options)
                    }
                let line = RestoreProgress(isAsked: progress)
                var absent: [AbsentDatabase] = []
                defer { for database in absent { Console.note("\(database)") } }
                defer { line.end() }
                let outcome: BackupRestore.Outcome = try restore.run(progress: line.show, isInterrupted: { signals.isRaised })
                absent = outcome.absent
                return outcome
            }
            var options = BackupRestore.Options(seconds: Int64(time(nil)))
            (options.selection, options.isScratch, options.takesKeptCopy) = (selection, directory == nil, keptCopy)
            guard let directory else {
                let backup: BackupManifest = try plan?.backup ?? opened.manifest(name!)
                let lsn: LSN = plan?.lsn ?? backup.lsn
                let epoch: Epoch = plan?.reader.timeline.history.epoch(at: lsn) ?? backup.checkpoint.point.epoch
                return try online.run(
                    selection!, at: "\(opened.location) \(epoch) \(lsn)", topology!, signals, showsProgress: progress, json: json
                ) { try restore(into: $0, options) }
            }
            if asFollower { options.join = Self.join }
            show(try restore(into: directory, options), selection, in: directory)
        }
    }

    /// Makes the restored node a newcomer in the cluster: if it was a member before, its promises and acknowledgements are
    /// lost.
    @Sendable private static func join(_ directory: String, _ cluster: ClusterID) throws(StorageError) {
        var state = HardState()
        state.clusterID = cluster
        state.vote.standing = .newcomer
        try CoordinationFile.store(state, directory: directory, fileSystem: PosixFileSystem())
    }

    private func show(_ outcome: BackupRestore.Outcome, _ selection: Selection?, in directory: String) {
        if outcome.manifest.database != nil {
            Console.note("the backup of a database has no users: a node on \(directory) has none")
        }
        let checkpoint: CheckpointManifest = outcome.manifest.checkpoint
        if json {
            var value: [MessagePackValue.Entry] = outcome.value
            value.append(.init("data_dir", .string(directory)))
            value.append(.init("new_epoch", outcome.epoch.map { .uint($0) } ?? .null))
            return Console.say(JSONText.write(.map(value)))
        }
        let size: String =
            selection == nil
            ? "\(Console.counted(checkpoint.files.count, "file")), \(Console.bytes(checkpoint.byteCount))"
            : "read \(Console.bytes(outcome.readByteCount))"
        Console.say(
            "restored \(selection.map { "\($0) of " } ?? "")\(outcome.manifest.name) into \(directory): "
                + "LSN \(checkpoint.point.lsn), \(size)"
                + (outcome.lsn > checkpoint.point.lsn ? "; replayed the WAL to \(outcome.position)" : "")
                + (outcome.epoch.map { "; it continues in epoch \($0)" } ?? ""))
    }
}

extension BackupRestore.Outcome {
    var position: String { "LSN \(lsn)" + (time.map { " (last write \(Moment.text($0)))" } ?? "") }

    var value: [MessagePackValue.Entry] {
        BackupRow(manifest).value
            + [
                .init("read_bytes", .uint(readByteCount)), .init("restored_lsn", .uint(lsn)),
                .init("last_write", time.map { .string(Moment.text($0)) } ?? .null),
                .init("elsewhere", .array(absent.map(\.value))),
            ]
    }
}
