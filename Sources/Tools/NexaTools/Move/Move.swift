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

            EXIT CODES  0 done, 1 failed or interrupted, 2 the request is wrong, 3 no such database, 4 the state does not allow \
            it, 5 a cluster cannot be reached.
            """)

    @Argument(help: "Name of the database.") var database: String
    @Option(help: ArgumentHelp("Nodes of the target, separated by commas.", valueName: "addresses")) var to: String?
    @Flag(help: "End the move, and drop what the target has.") var abort: Bool = false
    @Flag(help: "After a move: drop the copy that the source has kept.") var dropCopy: Bool = false
    @Flag(help: "As --drop-copy, and the source stops redirecting, so that the name can be used again.") var forget: Bool = false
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
        if mergeUsers || skipUserCheck, to == nil || abort || dropCopy || forget {
            throw ValidationError("--merge-users and --skip-user-check are only for a move with --to")
        }
        try validateSeconds(retryFor, of: "--retry-for")
        _ = try to.map { try Self.endpoints($0.split(separator: ",", omittingEmptySubsequences: false).map(String.init)) }
    }

    private static func endpoints(_ addresses: [String]) throws -> [Endpoint] {
        try addresses.map { text in
            guard !text.isEmpty, !text.contains("/"), let endpoint = Endpoint(parsing: text) else {
                throw ValidationError("'\(text)' is not a host, HOST:PORT or [IPV6]:PORT")
            }
            return endpoint
        }
    }

    func run() throws {
        let (signals, line) = (StopSignals(), ProgressLine(isWanted: progress))
        let options: ClientConnection.Options = try node.clientOptions(name: "nexadb-move").askingForPassword()
        let mover = Mover(
            MovePeer(source: Topology([try node.endpoint()], options), database: database), patience: .seconds(retryFor),
            notify: { text in
                line.clear()
                Console.note(text)
            }, isInterrupted: { signals.isRaised })
        do {
            defer { line.clear() }
            try run(mover, options, line)
        } catch let error as MoveError {
            Console.complain(error.description)
            if case .node(let cause, .target) = error, cause.code == "UNAUTHENTICATED", toPasswordFile == nil {
                Console.note("if the target has other credentials than the source, pass --to-user and --to-password-file")
            }
            if to != nil, !abort, let placement = try? mover.status(retries: false).placement { explainRemainder(placement) }
            guard case .node(let cause, _) = error else { throw ToolExit.failed }
            throw ToolExit.code(for: cause)
        }
    }

    private func run(_ mover: Mover, _ options: ClientConnection.Options, _ line: ProgressLine) throws {
        let status: Mover.Status = try mover.status()
        guard status.exists || status.placement != nil else {
            throw refuse("there is no database '\(database)'", ToolExit.notFound)
        }
        guard to != nil || abort || dropCopy || forget else { return show(status.placement, hasCopy: status.exists) }
        guard let addresses = to?.split(separator: ",").map(String.init) ?? status.placement?.peer else {
            throw refuse("the database '\(database)' has taken part in no move")
        }
        var targetOptions: ClientConnection.Options = options
        targetOptions.username = toUser ?? options.username
        targetOptions.password = try toPasswordFile.map(LogInOptions.firstLine) ?? options.password
        targetOptions.credentialsHint = "pass --to-user and --to-password-file"
        if to != nil { try requireOneCluster(try Self.endpoints(addresses), targetOptions, otherThan: options) }
        let target = MovePeer(target: Topology(try Self.endpoints(addresses), targetOptions), database: database)
        if abort {
            let state: Placement? = try mover.abort(target: target)
            show(state, hasCopy: status.exists)
            if state?.phase == .released { throw refuse("it was too late to abort, so the move has been completed") }
        } else if dropCopy || forget {
            guard let released = status.placement, released.phase == .released else {
                throw refuse("the database '\(database)' has not moved away from this cluster")
            }
            try mover.dropCopy(released, target: target, forgets: forget)
            if forget, !json { return Console.say("this cluster has forgotten the database '\(database)'") }
            show(forget ? nil : released, hasCopy: false, isAbsent: forget)
            if !json { Console.note("the source has dropped its copy, and goes on redirecting") }
        } else {
            let start: ContinuousClock.Instant = .now
            var hasLagged: Bool = false
            let outcome: Mover.Outcome = try mover.move(to: target, mergesUsers: mergeUsers, skipsUserCheck: skipUserCheck) {
                stage, progress in
                if stage == .lagging, !exchange(&hasLagged, with: true) {
                    line.clear()
                    Console.note("the source writes faster than the target follows; the cutover waits until it writes less")
                }
                let share: Double? =
                    stage == .copying ? min(1, Double(progress.copiedCount) / Double(max(1, status.documentCount))) : nil
                line.show(
                    at: (.now - start) / .seconds(1), share: share,
                    text: "\(stage.rawValue): \(Console.counted(progress.copiedCount, "document")) copied, at LSN \(progress.lsn)"
                )
            }
            line.clear()
            show(outcome.released, hasCopy: status.exists, pause: outcome.pause)
        }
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
