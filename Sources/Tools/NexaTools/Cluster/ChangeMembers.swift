import ArgumentParser
import Glibc
import NexaBlockingClient
import NexaSettings
import NexaWire

/// `nexadb cluster add`: makes a follower a member of the running cluster.
struct ClusterAdd: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "add", abstract: "Add a follower as a voting member.",
        discussion: """
            The node must already be a follower: see `nexadb cluster add-follower`. The new membership is persistent and \
            overrides the setting `members`. The command waits until the node has caught up and any earlier change is done.

            EXAMPLES
              nexadb cluster add db1:6970 --name n4 --address db4:6970

            EXIT CODES  0 added, 1 refused, 5 timeout or no response.
            """)

    @Argument(help: "HOST:PORT of any node of the cluster.") var node: NodeAddress
    @Option(help: "Name of the new member.") var name: String
    @Option(help: "HOST:PORT at which the other nodes and clients reach it.") var address: NodeAddress
    @Option(help: "Seconds to wait until it has caught up.") var timeout: Double = 60

    func validate() throws {
        try validateSeconds(timeout, of: "--timeout")
        guard ClusterMember.isName(name) else { throw ValidationError("'\(name)' is not a valid node name") }
    }

    func run() throws {
        try MemberRequest(node: node, action: "add", name: name, address: address.endpoint.description, timeout: timeout).run()
        Console.say("\(name) is a member")
        Console.note("also list it in the members setting of every node, for a start with an empty data directory")
    }
}

/// `nexadb cluster remove`: removes a member, which then no longer counts for a majority.
struct ClusterRemove: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "remove", abstract: "Remove a voting member from the cluster.",
        discussion: """
            The node remains a follower until you stop it. A leader first transfers leadership to another member.

            EXAMPLES
              nexadb cluster remove db1:6970 --name n4

            EXIT CODES  0 removed, 1 refused, 5 timeout or no response.
            """)

    @Argument(help: "HOST:PORT of any node of the cluster.") var node: NodeAddress
    @Option(help: "Name of the member.") var name: String
    @Option(help: "Seconds to wait.") var timeout: Double = 60

    func validate() throws { try validateSeconds(timeout, of: "--timeout") }

    func run() throws {
        try MemberRequest(node: node, action: "remove", name: name, address: "", timeout: timeout).run()
        Console.say("\(name) is no longer a member")
    }
}

/// `nexadb cluster readdress`: changes the address of a member in the running cluster.
struct ClusterReaddress: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "readdress", abstract: "Change the address of a member.",
        discussion: """
            Run it after the member has restarted at its new address, which it must advertise. The other members must be a \
            majority. To move several members at once, stop them and edit the addresses in the setting `members` instead.

            EXAMPLES
              nexadb cluster readdress db1:6970 --name n3 --address db7:6970

            EXIT CODES  0 changed, 1 refused, 5 timeout or no response.
            """)

    @Argument(help: "HOST:PORT of any node of the cluster.") var node: NodeAddress
    @Option(help: "Name of the member.") var name: String
    @Option(help: "HOST:PORT at which the other nodes and clients reach it from now on.") var address: NodeAddress
    @Option(help: "Seconds to wait.") var timeout: Double = 60

    func validate() throws { try validateSeconds(timeout, of: "--timeout") }

    func run() throws {
        let address = address.endpoint.description
        try MemberRequest(node: node, action: "readdress", name: name, address: address, timeout: timeout).run()
        Console.say("\(name) has the address \(address)")
        Console.note("also change it in the members setting of every node, for a start with an empty data directory")
    }
}

/// Sends CHANGE_MEMBERS to the leader, and repeats it as long as the leader responds that it can be repeated.
private struct MemberRequest {
    let node: NodeAddress
    let action: String
    let name: String
    let address: String
    let timeout: Double

    /// The end of the reason with which a leader refuses to remove itself, after it has ruled out all others.
    private static let leaderRefusal: String = "hand the leadership over first"
    private static let transferSeconds: Double = 5

    func run() throws {
        try ToolExit.guarded {
            let deadline = ContinuousClock.now + .seconds(timeout)
            let topology = Topology([node.endpoint], try NodeAddress.clientOptions(timeout: 10))
            var connection: ClientConnection = try topology.connect()
            var reported: String = ""
            while true {
                guard let reason = try attempt(connection) else { return }
                if reason != reported { Console.note(reason) }
                reported = reason
                if connection.isLeader { usleep(200_000) }
                guard let leader = try topology.waitForLeader(until: deadline) else {
                    Console.complain("not within \(Console.fixed(timeout, 0)) s: \(reason)")
                    throw ToolExit.unavailable
                }
                if leader.endpoint != connection.endpoint { Console.note("the leader is \(leader.endpoint)") }
                connection = leader
            }
        }
    }

    /// Returns nil when the change is done, otherwise the reason to try again.
    private func attempt(_ connection: ClientConnection) throws -> String? {
        guard connection.isLeader || !connection.isClustered else { return "\(connection.endpoint) is not the leader" }
        let leader = NodeAddress(connection.endpoint)
        let response: MessagePackValue = try leader.administer(timeout: max(10, timeout)).request(
            .changeMembers, ["action": .string(action), "name": .string(name), "address": .string(address)]
        ).payload
        if response["ok"] == .bool(true) { return nil }
        let reason: String = response["reason"]?.stringValue ?? "the leader gave no reason"
        if response["again"] == .bool(true) { return reason }
        guard reason.hasSuffix(Self.leaderRefusal) else {
            Console.complain(reason)
            throw ToolExit.failed
        }
        guard let successor = Self.successor(in: try connection.request(.status).payload) else {
            Console.complain("\(name) is the leader, and no member that could take over follows it")
            throw ToolExit.failed
        }
        try LeadershipTransfer(node: leader, to: successor, timeout: Self.transferSeconds).run()
        return "\(name) has transferred leadership to \(successor)"
    }

    /// The streaming voter with the longest log, preferring those that may be elected.
    private static func successor(in status: MessagePackValue) -> String? {
        func rank(_ peer: MessagePackValue) -> (Int, UInt64) {
            (peer["candidate"] == .bool(false) ? 0 : 1, peer["durable_lsn"]?.number ?? 0)
        }
        let followers: [MessagePackValue] = status["replication"]?["followers"]?.arrayValue ?? []
        let voters: [MessagePackValue] = followers.filter { $0["voter"] == .bool(true) && $0["state"] == "streaming" }
        return voters.max { rank($0) < rank($1) }?["name"]?.stringValue
    }
}
