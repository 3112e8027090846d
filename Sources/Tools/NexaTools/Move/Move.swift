import ArgumentParser
import NexaBlockingClient
import NexaDocuments
import NexaWire

/// `nexadb move`: moves a database to another cluster.
struct Move: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Move a database to another cluster while it is in use.",
        discussion: """
            --host and --port name the source. Clients are redirected to these addresses and to those of the members, so give \
            names that clients can reach. After an interruption, repeat the command. Without an action it shows the state. It \
            needs the role admin on both clusters. See docs/operating/moving-databases.md.

            EXAMPLES
              nexadb move shop --host db1.example.com --to db4.example.com,db5.example.com
              nexadb move shop --host db1.example.com --abort
              nexadb move shop --host db1.example.com --drop-copy
              nexadb move shop --host db1.example.com --recover --lost db4.example.com

            EXIT CODES  0 done, 1 failed or interrupted, 2 the request is wrong, 3 no such database, 4 the state does not allow \
            it, 5 a cluster cannot be reached.
            """)

    @Argument(help: "Name of the database.") var database: String
    @Option(help: ArgumentHelp("Nodes of the target, separated by commas.", valueName: "addresses")) var to: String?
    @Flag(help: "End the move, and drop what the target has.") var abort: Bool = false
    @Flag(help: "After a move: drop the copy that the source has kept.") var dropCopy: Bool = false
    @Flag(help: "As --drop-copy, and the source stops redirecting, so that the name can be used again.") var forget: Bool = false
    @Flag(help: "After the loss or restore of a cluster: make the newest copy the only owner.") var recover: Bool = false
    @Option(help: ArgumentHelp("With --recover: nodes of clusters that are lost and stay stopped.", valueName: "addresses"))
    var lost: String?
    @Flag(help: "Give up the writes, events or part of a copy that only this cluster has, or recover a dropped database.")
    var force: Bool = false
    @Flag(help: "Give the database's grants to the target's accounts of the same names.") var mergeUsers: Bool = false
    @Flag(help: "Move even if the target lacks accounts, or only one cluster requires a login.") var skipUserCheck: Bool = false
    @Option(help: ArgumentHelp("User on the target. (default: --user)", valueName: "name")) var toUser: String?
    @Option(help: ArgumentHelp("File with its password. (default: the source's)", valueName: "file")) var toPasswordFile: String?
    @Option(help: ArgumentHelp("For how long failures are retried.", valueName: "seconds")) var retryFor: Double = 60
    @Flag(help: "Show the progress even if stderr is no terminal.") var progress: Bool = false
    @Flag(help: "Print the result as JSON.") var json: Bool = false
    @OptionGroup var node: NodeOptions

    func validate() throws {
        if abort, dropCopy || forget { throw ValidationError("--abort cannot be combined with --drop-copy or --forget") }
        if recover, abort || dropCopy || forget { throw ValidationError("--recover cannot be combined with another action") }
        if lost != nil, !recover { throw ValidationError("--lost is only for --recover") }
        if force, !isEnding { throw ValidationError("--force is only for --abort, --drop-copy, --forget and --recover") }
        if mergeUsers || skipUserCheck, to == nil || isEnding {
            throw ValidationError("--merge-users and --skip-user-check are only for a move with --to")
        }
        try validateSeconds(retryFor, of: "--retry-for")
        _ = (try Self.endpoints(to), try Self.endpoints(lost))
    }

    private var isEnding: Bool { abort || dropCopy || forget || recover }

    private static func endpoints(_ list: String?) throws -> [Endpoint] {
        try (list?.split(separator: ",", omittingEmptySubsequences: false) ?? []).map(String.init).map { text in
            guard !text.isEmpty, !text.contains("/"), let endpoint = Endpoint(parsing: text) else {
                throw ValidationError("'\(text)' is not a host, HOST:PORT or [IPV6]:PORT")
            }
            return endpoint
        }
    }

    func run() throws {
        let (signals, line) = (StopSignals(), ProgressLine(isWanted: progress))
        let options: ClientConnection.Options = try node.clientOptions(name: "nexadb-move").askingForPassword()
        var targetOptions: ClientConnection.Options = options
        targetOptions.username = toUser ?? options.username
        targetOptions.password = try toPasswordFile.map(LogInOptions.firstLine) ?? options.password
        targetOptions.credentialsHint = "pass --to-user and --to-password-file"
        let retry = MoveRetry(
            patience: .seconds(retryFor),
            notify: { text in
                line.clear()
                Console.note(text)
            }, isInterrupted: { signals.isRaised })
        let targets: [Endpoint] = try Self.endpoints(to)
        let settler = MoveSettler(
            database: database, source: MovePeer(.source, Topology([try node.endpoint()], options), database: database),
            target: targets.isEmpty ? nil : MovePeer(.target, Topology(targets, targetOptions), database: database),
            options: targetOptions, retry: retry)
        do {
            defer { line.clear() }
            let holding: Holding = try retry.read(MoveInspect(), from: settler.source).holding
            if holding.state == nil, !recover { try requireDatabase(settler) }
            if !targets.isEmpty { try requireOneCluster(targets, targetOptions, otherThan: options) }
            try run(settler, holding, line)
        } catch let error as MoveError {
            Console.complain(error.description)
            if case .node(let cause, .target) = error, cause.code == "UNAUTHENTICATED", toPasswordFile == nil {
                Console.note("if the target has other credentials than the source, pass --to-user and --to-password-file")
            }
            if to != nil, !isEnding, let placement = try? settler.source.run(MoveStatus()).placement {
                explainRemainder(placement)
            }
            throw error.exitCode
        }
    }

    private func requireDatabase(_ settler: MoveSettler) throws {
        // This fails with a redirect if the directory names another cluster.
        try settler.retry.read(MoveStatus(), from: settler.source)
        throw refuse("there is no database '\(database)'", ToolExit.notFound)
    }

    private func run(_ settler: MoveSettler, _ holding: Holding, _ line: ProgressLine) throws {
        if recover { return try runRecovery(settler) }
        guard isEnding else {
            guard let target = settler.target else { return show(holding) }
            return try move(to: target, settler, line)
        }
        guard holding.placement != nil || to != nil else { throw refuse("the database '\(database)' has taken part in no move") }
        if abort, holding.placement?.isImport == true {
            try settler.abortImport(force: force)
        } else if abort {
            if force { throw refuse("this cluster is not the target of a move, so --force has nothing to give up") }
            if try settler.abort()?.phase == .released {
                try showState(settler)
                throw refuse("it was too late to abort, so the move has been completed")
            }
        } else {
            guard holding.placement?.phase == .released else {
                throw refuse("the database '\(database)' has not moved away from this cluster")
            }
            try settler.dropCopy(forgets: forget, force: force)
            if !forget, !json { Console.note("the source has dropped its copy, and goes on redirecting") }
        }
        try showState(settler)
    }

    private func move(to target: MovePeer, _ settler: MoveSettler, _ line: ProgressLine) throws {
        let retry: MoveRetry = settler.retry
        let mover = Mover(settler.source, patience: retry.patience, notify: retry.notify, isInterrupted: retry.isInterrupted)
        let (start, documentCount): (ContinuousClock.Instant, UInt64) = (.now, try mover.status().documents)
        var hasThrottled: Bool = false
        try settler.checkStart()
        let outcome: Mover.Outcome = try mover.move(to: target, mergesUsers: mergeUsers, skipsUserCheck: skipUserCheck) {
            stage, progress in
            if stage == .throttling, !exchange(&hasThrottled, with: true) {
                retry.notify("the source writes faster than the target follows; its writes to the database are throttled")
            }
            let share: Double? = stage == .copying ? min(1, Double(progress.copiedCount) / Double(max(1, documentCount))) : nil
            line.show(
                at: (.now - start) / .seconds(1), share: share,
                text: "\(stage.rawValue): \(Console.counted(progress.copiedCount, "document")) copied, at LSN \(progress.lsn)")
        }
        let adoptedAt: ContinuousClock.Instant = try settler.complete(outcome.released, isFresh: outcome.fencedAt != nil)
        line.clear()
        show(outcome.released, hasCopy: outcome.released.keptGeneration != nil, pause: outcome.fencedAt.map { adoptedAt - $0 })
    }

    private func runRecovery(_ settler: MoveSettler) throws {
        let recovery = MoveRecovery(settler: settler, lost: try Self.endpoints(lost).map(\.description), givesUp: force)
        let (owner, given): (Holding?, Holding) = try recovery.run()
        if owner == nil, !force { throw refuse("there is no database '\(database)'", ToolExit.notFound) }
        if let owner, owner.cluster != given.cluster, given.placement == nil {
            Console.note("the database is owned by \(owner.cluster.joined(separator: ","))")
        }
        show(given)
    }

    private func showState(_ settler: MoveSettler) throws {
        show(try settler.retry.read(MoveInspect(), from: settler.source).holding)
    }

    private func show(_ holding: Holding) {
        guard holding.state != nil || json else { return Console.say("this cluster has forgotten the database '\(database)'") }
        let hasCopy: Bool = holding.placement?.phase == .released ? holding.hasWholeCopy : holding.id != nil
        show(holding.placement, hasCopy: hasCopy, isAbsent: holding.state == nil)
    }

    /// Clients are sent to every address, and would take two clusters for one.
    private func requireOneCluster(
        _ endpoints: [Endpoint], _ options: ClientConnection.Options, otherThan source: ClientConnection.Options
    ) throws {
        func identity(_ endpoint: Endpoint, _ options: ClientConnection.Options) -> String? {
            guard let connection = try? Topology([endpoint], options).probe(endpoint) else { return nil }
            return connection.serverInfo[connection.isClustered ? "cluster_id" : "node_id"]?.stringValue
        }
        let identities: Set<String> = Set(endpoints.compactMap { identity($0, options) })
        guard identities.count < 2 else {
            throw refuse("--to names nodes of \(identities.count) different clusters", ToolExit.usage)
        }
        if let own = identity(try node.endpoint(), source), identities.contains(own) {
            throw refuse("--to names the source, or a copy of its data directory")
        }
    }

    private func refuse(_ message: String, _ code: ExitCode = ToolExit.conflict) -> ExitCode {
        Console.complain(message)
        return code
    }

    private func explainRemainder(_ placement: Placement) {
        guard placement.phase == .moving || placement.phase == .fenced else { return }
        Console.note("the source still owns the database and retains its WAL: repeat the command, or end the move with --abort")
    }

    private func show(_ placement: Placement?, hasCopy: Bool, pause: Duration? = nil, isAbsent: Bool = false) {
        let (phase, peer): (Placement.Phase, [String]) = (
            placement?.phase ?? .owner, placement?.phase == .owner ? [] : placement?.peer ?? []
        )
        let milliseconds: Int64? = pause.map { Int64($0 / .milliseconds(1)) }
        if json {
            let state: MessagePackValue = [
                "database": .string(database), "phase": isAbsent ? .null : .string(phase.rawValue),
                "peer": .array(peer.map { .string($0) }), "generation": .uint(placement?.generation ?? 0),
                "has_data": .bool(hasCopy),
                "pause_ms": milliseconds.map { .int($0) } ?? .null,
            ]
            return Console.say(JSONText.write(state))
        }
        let state: String =
            switch phase {
            case .owner: "is owned by this cluster"
            case .moving, .fenced: "is being moved to"
            case .importing, .ready: "is being moved here from"
            case .released: "has moved to"
            }
        let other: String = peer.isEmpty ? "" : " " + peer.joined(separator: ",")
        Console.say("the database '\(database)' \(state)\(other)" + (milliseconds.map { "; writes waited for \($0) ms" } ?? ""))
        if phase == .released, hasCopy { Console.note("the source keeps a copy until you run this command with --drop-copy") }
    }
}

extension MoveError {
    var exitCode: ExitCode {
        switch self {
        case .node(let cause, _): ToolExit.code(for: cause)
        case .conflict: ToolExit.conflict
        case .refused, .interrupted: ToolExit.failed
        }
    }
}
