import ArgumentParser
import Glibc
import NexaBackup
import NexaBlockingClient
import NexaDocuments
import NexaIndexes
import NexaStorage
import NexaSystem
import NexaWire

/// `nexadb backup drill REPOSITORY`.
struct BackupDrill: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "drill",
        abstract: "Rehearse a restore: restore the present to a scratch directory and compare it with a node.",
        discussion: """
            The node hashes all its data at one LSN, and keeps serving. When the archive has that LSN, it is restored \
            and hashed too. Nothing is written to the node or the repository. With authentication it needs the role \
            admin or replication.
            EXAMPLES
              nexadb backup drill s3://backups/shop --host db2 --scratch-dir /mnt/scratch
            EXIT CODES  0 equal, 1 not equal or damaged, 3 the archive does not reach the LSN, 4 the repository is not \
            this node's, 5 the node cannot be reached.
            """)
    /// Hashing has no progress to report.
    private static let hashingTimeout: Duration = .seconds(86_400)

    @OptionGroup var repository: RepositoryOptions
    @OptionGroup var node: NodeOptions
    @Option(help: ArgumentHelp("Needs room for the whole store. (default: $TMPDIR or /var/tmp)", valueName: "directory"))
    var scratchDir: DirectoryPath?
    @Option(help: ArgumentHelp("How long to wait for the archive to reach the LSN.", valueName: "seconds")) var wait: Double = 120
    @Flag(help: "Show progress even if stderr is not a terminal.") var progress: Bool = false
    @Flag(help: "Print the result as JSON.") var json: Bool = false

    func validate() throws {
        guard wait >= 0, wait <= 86_400 else { throw ValidationError("--wait is 0 to 86,400 seconds") }
    }

    func run() throws {
        let start: ContinuousClock.Instant = .now
        let options: ClientConnection.Options = try node.clientOptions(name: "nexadb-drill", features: ["restore"])
        let topology = Topology([try node.endpoint()], options)
        let isEqual: Bool = try ToolExit.backingUp {
            let opened: BackupRepository = try repository.open()
            // Fails early on what can be known without hashing.
            _ = try plan(.latest, NodeHistory(topology), opened)
            let expected: MessagePackValue = try hashes(topology, options)
            let (lsn, history): (LSN, NodeHistory) = (LSN(clamping: expected["lsn"]?.intValue ?? 0), try NodeHistory(topology))
            guard history.epoch(at: lsn) == Epoch(clamping: expected["epoch"]?.intValue ?? 0) else {
                throw BackupError.missing("a failover has rolled back LSN \(lsn): repeat the drill")
            }
            let signals = StopSignals()
            let plan: RecoveryPlan = try awaitPlan(lsn, history, opened, signals)
            let scratch: ScratchDirectory = try ScratchDirectory(in: scratchDir)
            defer { withExtendedLifetime(scratch) {} }

            let (line, restoreStart): (RestoreProgress, ContinuousClock.Instant) = (RestoreProgress(isAsked: progress), .now)
            defer { line.end() }
            let restored: BackupRestore.Outcome = try BackupRestore(
                plan, into: scratch.path, fileSystem: PosixFileSystem(), BackupRestore.Options(seconds: 0)
            ).run(progress: line.show, isInterrupted: { signals.isRaised })
            let restoreTime: Duration = restoreStart.duration(to: .now)
            line.end()
            let parts: [ContentWalk.Part] = try BackupError.storing { () throws(StorageError) in try hashes(scratch.path, signals)
            }
            let differences: [String] = Self.differences(parts, expected["hashes"]?.arrayValue ?? [])
            show(restored, parts, differences, restoring: restoreTime, total: start.duration(to: .now))
            return differences.isEmpty
        }
        if !isEqual { throw ToolExit.failed }
    }

    private func plan(_ target: RecoveryTarget, _ node: NodeHistory, _ opened: BackupRepository) throws(BackupError)
        -> RecoveryPlan
    {
        let plan: RecoveryPlan = try RecoveryPlan(target, from: nil, epoch: nil, node: node, local: nil, in: opened)
        guard plan.followsNode else { throw .conflict("\(opened.location) does not hold the history of that node") }
        return plan
    }

    private func awaitPlan(
        _ lsn: LSN, _ node: NodeHistory, _ opened: BackupRepository, _ signals: StopSignals
    ) throws(BackupError) -> RecoveryPlan {
        let deadline: ContinuousClock.Instant = .now + .seconds(wait)
        var pause: Duration = .milliseconds(100)
        while true {
            do throws(BackupError) {
                return try plan(.lsn(lsn), node, opened)
            } catch .missing(let reason) {
                guard .now < deadline else {
                    throw .missing("\(reason), after \(Console.fixed(wait, 0)) s: does the node archive here?")
                }
            }
            if poll(every: .milliseconds(50), until: min(.now + pause, deadline), { signals.isRaised }) { throw .interrupted }
            pause = min(pause * 2, .seconds(5))
        }
    }

    private func hashes(_ topology: Topology, _ options: ClientConnection.Options) throws(ClientError) -> MessagePackValue {
        var patient: ClientConnection.Options = options
        (patient.connectTimeout, patient.timeout) = (options.timeout, Self.hashingTimeout)
        return try FailoverConnection(Topology(topology, patient), limit: options.timeout, notify: Console.note).request(
            .snapshotHash
        ).payload
    }

    private func hashes(_ directory: String, _ signals: StopSignals) throws(StorageError) -> [ContentWalk.Part] {
        let engine: Engine = try Engine.open(
            directory: directory, fileSystem: PosixFileSystem(), options: .documents(memoryByteCount: 64 << 20))
        defer { IOErrorLog.attempt("closing the store", engine.close) }
        let walk = ContentWalk(engine, .builtIn(engine), at: engine.makeSnapshot())
        var parts: [ContentWalk.Part] = []
        while !walk.isDone {
            if signals.isRaised { throw .closed }
            parts += try walk.step(entryCountMax: 65_536, byteCountMax: 16 << 20)
        }
        return parts
    }

    /// The names of the key spaces that differ, or that one side lacks.
    private static func differences(_ parts: [ContentWalk.Part], _ expected: [MessagePackValue]) -> [String] {
        var hashes: [Int64: String] = [:]
        for case let row? in expected.map(\.arrayValue) { hashes[row.first?.intValue ?? -1] = row.last?.stringValue }
        let different: [ContentWalk.Part] = parts.filter { hashes.removeValue(forKey: Int64($0.id)) != $0.hash.description }
        return different.map { $0.label ?? ($0.database.isEmpty ? $0.name : "\($0.database).\($0.name)") }
            + hashes.keys.sorted().map { "key space \($0)" }
    }

    private func show(
        _ restored: BackupRestore.Outcome, _ parts: [ContentWalk.Part], _ differences: [String], restoring: Duration,
        total: Duration
    ) {
        let documentCount: UInt64 = parts.filter { !$0.database.isEmpty }.reduce(0) { $0 + $1.hash.entryCount }
        if json {
            let fields: [MessagePackValue.Entry] = [
                .init("equal", .bool(differences.isEmpty)), .init("differences", .array(differences.map { .string($0) })),
                .init("documents", .uint(documentCount)), .init("restore_seconds", .double(restoring / .seconds(1))),
                .init("seconds", .double(total / .seconds(1))),
            ]
            return Console.say(JSONText.write(.map(restored.value + fields)))
        }
        let verdict: String = differences.isEmpty ? "equal" : "NOT EQUAL (\(differences.joined(separator: ", ")))"
        Console.say(
            "\(verdict) at LSN \(restored.lsn): \(Console.counted(documentCount, "document")), restored from \(restored.manifest.name) "
                + "(\(Console.bytes(restored.manifest.checkpoint.byteCount))) and \(Console.grouped(restored.lsn - restored.manifest.lsn)) "
                + "WAL records in \(Console.fixed(restoring / .seconds(1), 1)) s; the drill took \(Console.fixed(total / .seconds(1), 1)) s"
        )
    }
}
