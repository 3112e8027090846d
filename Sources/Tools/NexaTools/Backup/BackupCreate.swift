import ArgumentParser
import Glibc
import NexaBackup
import NexaBlockingClient
import NexaStorage
import NexaSystem
import NexaWire

/// `nexadb backup create DIRECTORY`.
struct BackupCreate: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "create", abstract: "Take an online backup of a running node.",
        discussion: """
            The node may be a leader, a follower or standalone, and keeps serving. The backup contains every write \
            that the node had acknowledged when the command began; a concurrent batch is included entirely or not at all. With \
            authentication it needs the role admin or replication.

            The directory is created if necessary. Files of earlier backups in it are not fetched again, but all \
            are verified. An interrupted run leaves no backup; the next run resumes the transfer.

            With --database, only that database is read from the node and stored, without users. Such a backup shares \
            no files with others and is not resumed.

            EXAMPLES
              nexadb backup create /backups/shop
              nexadb backup create /backups/acme --database acme
              nexadb backup create s3://backups/shop --key-file backup.key
              nexadb backup create /backups/shop --host db2 --user ann --password-file ann.password --rate 50 --progress

            EXIT CODES  0 done, 1 failed, 3 no such database, 4 the name is taken or the directory belongs to another node, 5 the node cannot be \
            reached.
            """)

    @OptionGroup var node: NodeOptions
    @OptionGroup var repository: RepositoryOptions
    @Option(help: "Name of the backup. (default: a timestamp such as 20261126T070012Z)") var name: BackupName?
    @Option(help: "Back up only this database.") var database: String?
    @Option(help: ArgumentHelp("Rate limit in MiB per second.", valueName: "mib")) var rate: Double?
    @Flag(help: "Show progress even if stderr is not a terminal.") var progress = false
    @Flag(help: "Print the result as JSON.") var json = false

    func validate() throws {
        if let rate, !(rate > 0 && rate <= 1_000_000) { throw ValidationError("--rate must be a positive number of MiB/s") }
    }

    func run() throws {
        let named: Endpoint = try node.endpoint()
        let clientOptions = try node.clientOptions(name: "nexadb-backup")
        let signals = StopSignals()
        let start = ContinuousClock.now
        let outcome = try ToolExit.backingUp {
            let endpoint: Endpoint = try sourceNode(named, clientOptions)
            var now = timespec()
            clock_gettime(CLOCK_REALTIME, &now)
            var options = BackupCreation.Options(
                name: name ?? database.map { BackupName(at: Int64(now.tv_sec), of: $0) } ?? BackupName(at: Int64(now.tv_sec)),
                createdAt: Int64(now.tv_sec) * 1_000_000 + Int64(now.tv_nsec) / 1000,
                source: endpoint.description)
            options.database = database
            options.verifies = true
            options.bytesPerSecond = rate.map { UInt64(max(1, $0 * 1_048_576)) }
            let source = try NodeSource(endpoint, clientOptions, notify: Console.note)
            let repository = try BackupRepository.openOrCreate(try repository.store())
            let line = ByteProgress("fetching", isAsked: progress)
            defer { line.end() }
            var creation = BackupCreation(
                repository, from: source, options,
                report: { progress in
                    guard database == nil else { return line.show(progress.fetchedByteCount) }
                    line.show(
                        progress.presentByteCount + progress.fetchedByteCount, of: progress.byteCount,
                        detail: "\(progress.wholeFileCount) of \(Console.counted(progress.fileCount, "file"))")
                }, isInterrupted: { signals.isRaised })
            do {
                return try creation.run()
            } catch BackupError.interrupted {
                line.end()
                Console.complain(
                    "interrupted: no backup was made" + (database == nil ? ". The next run resumes the transfer" : ""))
                throw ToolExit.failed
            }
        }
        let elapsed = (ContinuousClock.now - start).components
        show(outcome, seconds: Double(elapsed.seconds) + Double(elapsed.attoseconds) / 1e18)
    }

    /// The named node, or the leader of the cluster to which `database` has moved. A move after
    /// this is noticed in the checkpoint.
    private func sourceNode(_ named: Endpoint, _ options: ClientConnection.Options) throws(ClientError) -> Endpoint {
        guard let database else { return named }
        let connection: FailoverConnection = try FailoverConnection(Topology([named], options), notify: Console.note)
        let owner: FailoverConnection = try connection.locate(database)
        return owner === connection ? named : owner.endpoint
    }

    private func show(_ outcome: BackupCreation.Outcome, seconds: Double) {
        let (manifest, fetched) = (outcome.manifest, outcome.progress.fetchedByteCount)
        if json {
            var value = BackupRow(manifest).value
            value.append(.init("fetched_bytes", .uint(fetched)))
            value.append(.init("seconds", .double(seconds)))
            value.append(.init("resumptions", .int(Int64(outcome.resumptionCount))))
            return Console.say(JSONText.write(.map(value)))
        }
        Console.say(
            "backup \(manifest.name)\(database.map { " of database \($0)" } ?? ""): LSN \(manifest.checkpoint.point.lsn), \(Console.counted(manifest.checkpoint.files.count, "file")), "
                + "\(Console.bytes(manifest.checkpoint.byteCount)), of which \(Console.bytes(manifest.newByteCount)) are new; "
                + "fetched \(Console.bytes(fetched)) in \(Console.fixed(seconds, 1)) s")
    }
}
