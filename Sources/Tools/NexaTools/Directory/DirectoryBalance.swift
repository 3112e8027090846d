import ArgumentParser
import NexaBlockingClient
import NexaDirectory
import NexaWire

struct DirectoryBalance: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "balance", abstract: "Plan the moves that even out the clusters.")

    @Option(help: ArgumentHelp("The most moves in the plan.", valueName: "count")) var maxMoves: Int = 100
    @OptionGroup var planning: PlanOptions
    @OptionGroup var options: DirectoryOptions

    func validate() throws { try validateCounts(["--max-moves": maxMoves], in: 1...10_000) }

    func run() throws {
        try options.run { store in try planning.plan(try store.clusters(), options) { $0.balance(moveCountMax: maxMoves) } }
    }
}

struct DirectoryDrain: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "drain", abstract: "Plan the moves that empty a cluster.",
        discussion: "With --run the cluster also takes no new databases, until --cancel.")

    @Argument(help: "Id or address of the cluster.") var cluster: String
    @Flag(help: "Let the cluster take new databases again.") var cancel: Bool = false
    @OptionGroup var planning: PlanOptions
    @OptionGroup var options: DirectoryOptions

    func validate() throws {
        if cancel, planning.runs { throw ValidationError("--cancel cannot be combined with --run") }
    }

    func run() throws {
        try options.run { store in
            let all: [DirectoryCluster] = try store.clusters()
            let id: String = try DirectoryCommand.cluster(cluster, in: all).id
            if cancel {
                try store.setDraining(id, false)
                return Console.say(options.json ? "{\"moves\":[]}" : "the cluster takes new databases again")
            }
            guard all.contains(where: { $0.id != id && $0.takesDatabases }) else {
                throw DirectoryCommand.refuse("no other cluster takes databases")
            }
            if planning.runs { try store.setDraining(id, true) }
            let surveys: [ClusterSurvey] = try planning.plan(all, options) { $0.drain(id) }
            if surveys.contains(where: { $0.cluster.id == id && $0.usesDefault }) {
                throw DirectoryCommand.refuse(
                    "the database 'default' has collections, and cannot move: swap it with a new database, and repeat")
            }
        }
    }
}

/// What `balance` and `drain` share.
struct PlanOptions: ParsableArguments {
    enum Measure: String, ExpressibleByArgument, CaseIterable { case size, load }

    /// Added to each size, so that empty databases are spread too.
    private static let byteCountMin: Double = 0x1p20

    @Option(help: "What is evened out: stored bytes, or request time over five seconds.") var by: Measure = .size
    @Flag(name: .customLong("run"), help: "Make the moves, one after the other.") var runs: Bool = false
    @Flag(help: "Drop the source's copy after each move, before the target has a backup.") var dropCopies: Bool = false
    @Flag(help: "As for nexadb move.") var mergeUsers: Bool = false
    @Flag(help: "As for nexadb move.") var skipUserCheck: Bool = false

    func validate() throws {
        if !runs, dropCopies || mergeUsers || skipUserCheck {
            throw ValidationError("--drop-copies, --merge-users and --skip-user-check need --run")
        }
    }

    @discardableResult
    func plan(_ clusters: [DirectoryCluster], _ options: DirectoryOptions, _ choose: (inout BalancePlan) -> Void) throws
        -> [ClusterSurvey]
    {
        let client: ClientConnection.Options = try options.clientOptions()
        let surveys: [ClusterSurvey] = ClusterSurvey.take(clusters, client, seconds: by == .load ? 5 : 0)
        try DirectoryCommand.requireReached(surveys)
        try DirectoryCommand.requireDistinctNames(surveys)
        let databases: [BalancePlan.Database] = surveys.flatMap { survey in
            survey.movable.map { name, use in
                // An idle database counts as a microsecond of each second.
                let weight: Double = by == .load ? use.busy + 1e-6 : Double(use.byteCount) + Self.byteCountMin
                return .init(name, on: survey.cluster.id, byteCount: use.byteCount, weight: weight)
            }
        }
        var plan = BalancePlan(clusters, databases)
        choose(&plan)
        let byID = Dictionary(uniqueKeysWithValues: surveys.map { ($0.cluster.id, $0) })
        let moves = plan.moves.compactMap { move in
            byID[move.database.cluster].flatMap { from in byID[move.target].map { (move.database, from, $0) } }
        }
        show(moves, asJSON: options.json)
        if runs {
            let signals = StopSignals()
            for (database, source, target) in moves { try move(database.name, from: source, to: target, client, signals) }
            if !moves.isEmpty, !dropCopies { Console.note("the sources keep their copies until you run nexadb move --drop-copy") }
        } else if !moves.isEmpty {
            Console.note("nothing was moved: pass --run")
        }
        guard plan.stranded.isEmpty else {
            throw DirectoryCommand.refuse("no cluster has room for \(plan.stranded.map(\.name).joined(separator: ", "))")
        }
        return surveys
    }

    private func show(_ moves: [(BalancePlan.Database, ClusterSurvey, ClusterSurvey)], asJSON: Bool) {
        if asJSON {
            let values: [MessagePackValue] = moves.map {
                [
                    "database": .string($0.name), "bytes": .uint($0.byteCount), "from": .string($1.cluster.id),
                    "to": .string($2.cluster.id),
                ]
            }
            return Console.say(JSONText.write(["moves": .array(values)]))
        }
        guard !moves.isEmpty else { return Console.say("there is nothing to move") }
        let rows: [[String]] = moves.map { [$0.name, Console.bytes($0.byteCount), $1.name, $2.name] }
        for line in Console.columns([["DATABASE", "SIZE", "FROM", "TO"]] + rows) { Console.say(line) }
        Console.sync()
    }

    private func move(
        _ database: String, from source: ClusterSurvey, to target: ClusterSurvey, _ client: ClientConnection.Options,
        _ signals: StopSignals
    ) throws {
        let retry = MoveRetry(
            patience: .seconds(60), notify: { Console.note("\(database): \($0)") }, isInterrupted: { signals.isRaised })
        let from = MovePeer(.source, try ClusterSurvey.topology(of: source.cluster, client), database: database)
        let to = MovePeer(.target, try ClusterSurvey.topology(of: target.cluster, client), database: database)
        let settler = MoveSettler(database: database, source: from, target: to, options: client, retry: retry)
        let command: String = "nexadb move \(database) --host \(source.cluster.addresses[0])"
        var remedy: String = "resume it, or end it with --abort: \(command) --to \(target.name)"
        do throws(MoveError) {
            try settler.checkStart()
            let mover = Mover(from, patience: retry.patience, notify: retry.notify, isInterrupted: retry.isInterrupted)
            let outcome: Mover.Outcome = try mover.move(to: to, mergesUsers: mergeUsers, skipsUserCheck: skipUserCheck) { _, _ in
            }
            let adoptedAt: ContinuousClock.Instant = try settler.complete(outcome.released, isFresh: outcome.fencedAt != nil)
            let pause: String? = outcome.fencedAt.map { "; writes waited for \(Int((adoptedAt - $0) / .milliseconds(1))) ms" }
            Console.note("moved '\(database)'" + (pause ?? ""))
            remedy = "the source keeps its copy until you run \(command) --drop-copy"
            if dropCopies { try settler.dropCopy(forgets: false) }
        } catch {
            Console.complain("the move of '\(database)': \(error)")
            Console.note(remedy)
            throw error.exitCode
        }
    }
}
