import ArgumentParser
import NexaBlockingClient
import NexaDirectory
import NexaWire

/// `nexadb directory`: commands about the clusters that share a directory.
struct DirectoryCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "directory", abstract: "List, balance and drain the clusters of a directory.",
        discussion: """
            The login must have the role admin on every cluster. See docs/operating/directory.md.

            EXIT CODES  0 done, 1 failed or interrupted, 2 the request is wrong, 3 no such cluster, 4 the state does not allow \
            it, 5 etcd or a cluster cannot be reached.
            """,
        subcommands: [DirectoryList.self, DirectoryBalance.self, DirectoryDrain.self, DirectoryRemove.self, DirectorySkip.self])

    static func refuse(_ message: String, _ code: ExitCode = ToolExit.conflict) -> ExitCode {
        Console.complain(message)
        return code
    }

    /// `text` is an id, or an address that only one cluster has.
    static func cluster(_ text: String, in all: [DirectoryCluster]) throws -> DirectoryCluster {
        let address: String? = Endpoint(parsing: text)?.description
        let found: [DirectoryCluster] = all.filter { $0.id == text || $0.addresses.contains(address ?? text) }
        guard let first = found.first else { throw refuse("the directory has no cluster '\(text)'", ToolExit.notFound) }
        guard found.count == 1 else { throw refuse("\(found.count) clusters have that address: give an id", ToolExit.usage) }
        return first
    }

    static func requireDistinctNames(_ surveys: [ClusterSurvey]) throws {
        let holders = Dictionary(
            grouping: surveys.flatMap { survey in survey.movable.keys.map { ($0, survey.cluster.id) } }, by: \.0)
        let shared = holders.filter { $0.value.count > 1 }.sorted { $0.key < $1.key }
        for (name, all) in shared {
            Console.complain("'\(name)' is on several clusters: \(all.map(\.1).joined(separator: " and "))")
        }
        if !shared.isEmpty { throw ToolExit.conflict }
    }

    static func requireReached(_ surveys: [ClusterSurvey]) throws {
        let failed: [(String, ClientError)] = surveys.compactMap { survey in survey.failure.map { (survey.name, $0) } }
        for (name, error) in failed { Console.complain("the cluster \(name): \(error)") }
        if let first = failed.first { throw ToolExit.code(for: first.1) }
    }
}

struct DirectoryList: ParsableCommand {
    static let configuration = CommandConfiguration(commandName: "list", abstract: "List the clusters with their size and load.")

    @Flag(help: "List each database instead.") var databases: Bool = false
    @OptionGroup var options: DirectoryOptions

    func run() throws {
        try options.run { store in
            let client: ClientConnection.Options = try options.clientOptions()
            let awaited: [String] = try store.read().head.awaited.keys.sorted()
            if !awaited.isEmpty {
                Console.note("the directory is being rebuilt, and waits for \(awaited.joined(separator: ", "))")
            }
            let surveys: [ClusterSurvey] = ClusterSurvey.take(try store.clusters(), client, seconds: 1)
            if options.json {
                Console.say(
                    JSONText.write(["clusters": .array(surveys.map(value)), "awaited": .array(awaited.map { .string($0) })]))
            } else {
                for line in Console.columns(databases ? Self.databaseRows(surveys) : Self.clusterRows(surveys)) {
                    Console.say(line)
                }
            }
            try DirectoryCommand.requireReached(surveys)
            try DirectoryCommand.requireDistinctNames(surveys)
            let unset: [Endpoint] = surveys.flatMap { $0.membersWithoutDirectory(client) }
            guard unset.isEmpty else {
                throw DirectoryCommand.refuse(
                    "these members lack the setting directory, and cannot redirect to other clusters: "
                        + unset.map(\.description).joined(separator: ", "))
            }
        }
    }

    private static func state(_ survey: ClusterSurvey) -> String {
        if survey.failure != nil { return "unreachable" }
        if survey.cluster.isDraining { return "draining" }
        return survey.cluster.freeByteCount.map { $0 == 0 ? "full" : "open" } ?? "silent"
    }

    private static func total(_ survey: ClusterSurvey) -> ClusterSurvey.Database {
        survey.databases.values.reduce(.init()) {
            .init(
                byteCount: $0.byteCount + $1.byteCount, requestsPerSecond: $0.requestsPerSecond + $1.requestsPerSecond,
                busy: $0.busy + $1.busy)
        }
    }

    private static func cells(_ use: ClusterSurvey.Database) -> [String] {
        [Console.bytes(use.byteCount), Console.grouped(UInt64(use.requestsPerSecond)), Console.fixed(use.busy * 100, 1) + " %"]
    }

    private static func clusterRows(_ surveys: [ClusterSurvey]) -> [[String]] {
        [["ID", "STATE", "FREE", "DATABASES", "SIZE", "REQUESTS/S", "BUSY", "ADDRESSES"]]
            + surveys.map { survey in
                let use: [String] =
                    survey.failure == nil ? ["\(survey.movable.count)"] + cells(total(survey)) : ["-", "-", "-", "-"]
                return [survey.cluster.id, state(survey), survey.cluster.freeByteCount.map(Console.bytes) ?? "-"] + use + [
                    survey.name
                ]
            }
    }

    private static func databaseRows(_ surveys: [ClusterSurvey]) -> [[String]] {
        [["DATABASE", "SIZE", "REQUESTS/S", "BUSY", "CLUSTER"]]
            + surveys.flatMap { survey in survey.movable.map { [$0.key] + cells($0.value) + [survey.name] } }.sorted {
                $0[0] < $1[0]
            }
    }

    private func value(_ survey: ClusterSurvey) -> MessagePackValue {
        func entries(_ use: ClusterSurvey.Database) -> [MessagePackValue.Entry] {
            [
                .init("bytes", .uint(use.byteCount)), .init("requests_per_second", .double(use.requestsPerSecond)),
                .init("busy", .double(use.busy)),
            ]
        }
        let each: [MessagePackValue] =
            databases
            ? survey.movable.sorted { $0.key < $1.key }.map { .map([.init("name", .string($0.key))] + entries($0.value)) } : []
        return .map(
            [
                .init("id", .string(survey.cluster.id)), .init("addresses", .array(survey.cluster.addresses.map { .string($0) })),
                .init("state", .string(Self.state(survey))),
                .init("free_bytes", survey.cluster.freeByteCount.map { .uint($0) } ?? .null),
                .init("database_count", .int(Int64(survey.movable.count))),
            ] + entries(Self.total(survey)) + (databases ? [.init("databases", .array(each))] : []))
    }
}
