import ArgumentParser
import NexaBlockingClient
import NexaWire

/// `nexadb cluster`: commands about several nodes.
struct Cluster: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Inspect a cluster and change its membership.",
        subcommands: [
            ClusterStatus.self, ClusterLag.self, ClusterSlots.self, ClusterVerify.self, ClusterAddFollower.self, ClusterAdd.self,
            ClusterRemove.self, ClusterReaddress.self, ClusterDetach.self,
        ])
}

/// `nexadb cluster lag`: the followers, according to their leader.
struct ClusterLag: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "lag", abstract: "List the followers of a node and their replication lag.",
        discussion: """
            A leader also lists the members and the owners of slots that are not connected to it: as relayed if they follow \
            another follower, otherwise as disconnected.

            EXIT CODES  0 no follower is disconnected, 1 otherwise, 5 the node cannot be reached.
            """)

    @Argument(help: "HOST:PORT of the leader, or of a follower that others follow.") var node: NodeAddress
    @Option(help: "Seconds to wait.") var timeout: Double = 5

    func validate() throws { try validateSeconds(timeout, of: "--timeout") }

    func run() throws {
        try ToolExit.guarded {
            let status = try node.connect(timeout: timeout).request(.status).payload
            var rows = [["FOLLOWER", "STATE", "WRITTEN", "DURABLE", "APPLIED", "LAG RECORDS", "LAG BYTES", "LAG", "COUNTS"]]
            let peers: [MessagePackValue] = ["followers", "unconnected_followers"].flatMap {
                status["replication"]?[$0]?.arrayValue ?? []
            }
            for peer in peers {
                // A disconnected follower without a slot on this leader has no known lag.
                let hasLag: Bool = peer["state"] != "disconnected" || peer["lag_seconds"]?.doubleValue ?? 0 > 0
                func number(_ field: String) -> String {
                    let isUnknown: Bool = peer["state"] == "disconnected" && !(field == "lag_bytes" && hasLag)
                    guard !isUnknown, peer["state"] != "relayed" || field != "applied_lsn" else { return "-" }
                    return (peer[field]?.number).map { "\($0)" } ?? "-"
                }
                var lag = "-"
                if hasLag, case .double(let seconds)? = peer["lag_seconds"] { lag = Console.fixed(seconds, 3) + " s" }
                rows.append([
                    peer["name"]?.stringValue ?? "-", peer["state"]?.stringValue ?? "-", number("written_lsn"),
                    number("durable_lsn"), number("applied_lsn"), number("lag_records"), number("lag_bytes"), lag,
                    peer["voter"] == .bool(true) ? "yes" : "no",
                ])
            }
            for line in Console.columns(rows) { Console.say(line) }
            if status["role_in_cluster"] != "leader", let leader = status["replication"]?["leader"]?.stringValue {
                Console.note("\(node.endpoint) is not the leader: \(leader) lists all members")
            }
            let lost: [String] = peers.filter { $0["state"] == "disconnected" }.compactMap { $0["name"]?.stringValue }
            guard lost.isEmpty else {
                Console.complain("disconnected: \(lost.joined(separator: ", "))")
                throw ToolExit.failed
            }
        }
    }
}

/// `nexadb cluster slots`: lists the slots for which the log is kept, and drops unused ones.
struct ClusterSlots: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "slots", abstract: "List replication slots, or drop one with --drop.")

    @Argument(help: "HOST:PORT of the node.") var node: NodeAddress
    @Option(help: "Drop this slot; its follower must be disconnected.") var drop: String?
    @Option(help: "Seconds to wait.") var timeout: Double = 5

    func validate() throws { try validateSeconds(timeout, of: "--timeout") }

    func run() throws {
        try ToolExit.guarded {
            let connection = try node.administer(timeout: timeout)
            var request: [MessagePackValue.Entry] = [.init("action", .string(drop == nil ? "list" : "drop"))]
            if let drop { request.append(.init("name", .string(drop))) }
            let answer = try connection.request(.slotAdmin, .map(request)).payload
            var rows = [["SLOT", "STATE", "ACTIVE", "NEEDS FROM", "KEEPS", "SAFE", "AWAY"]]
            for slot in answer["slots"]?.arrayValue ?? [] {
                rows.append([
                    slot["name"]?.stringValue ?? "-", slot["state"]?.stringValue ?? "-",
                    slot["active"] == .bool(true) ? "yes" : "no", (slot["restart"]?.number).map { "\($0)" } ?? "-",
                    Console.bytes(slot["retained_bytes"]?.number ?? 0), Console.bytes(slot["safe_bytes"]?.number ?? 0),
                    Console.fixed(Double(slot["away_us"]?.number ?? 0) / 1e6, 1) + " s",
                ])
            }
            for line in Console.columns(rows) { Console.say(line) }
            if answer["ok"] != .bool(true) {
                Console.complain("there is no such slot, or its follower is connected")
                throw ToolExit.failed
            }
        }
    }
}

extension MessagePackValue {
    /// The value if it is a non-negative integer.
    var number: UInt64? {
        switch self {
        case .int(let value): UInt64(exactly: value)
        case .uint(let value): value
        default: nil
        }
    }
}
