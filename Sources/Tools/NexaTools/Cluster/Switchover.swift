import ArgumentParser
import NexaBlockingClient
import NexaReplication
import NexaWire

/// `nexadb switchover`: makes another node the leader without losing a write.
struct Switch: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "switchover", abstract: "Transfer leadership to a follower without losing a write.",
        discussion: """
            The leader pauses writes, waits until the follower has caught up, and lets it take over. Clients briefly get \
            NOT_LEADER and move to the new leader.

            EXAMPLES
              nexadb switchover 127.0.0.1:6970 --to n2

            EXIT CODES  0 transferred, 1 the leader is unchanged, 5 the node cannot be reached.
            """)

    @Argument(help: "HOST:PORT of the leader.") var node: NodeAddress
    @Option(help: "Name of the new leader.") var to: String
    @Option(help: "Seconds for which writes may be paused.") var timeout: Double = 5

    func validate() throws { try validateSeconds(timeout, of: "--timeout") }

    func run() throws { try LeadershipTransfer(node: node, to: to, timeout: timeout).run() }
}

/// Sends SWITCHOVER to the leader and prints the progress.
struct LeadershipTransfer {
    let node: NodeAddress
    let to: String
    let timeout: Double

    var request: MessagePackValue {
        .map([.init("target", .uint(NodeID(name: to).rawValue)), .init("timeout_us", .uint(UInt64(max(0.1, timeout) * 1e6)))])
    }

    func run() throws {
        try ToolExit.guarded {
            let connection = try node.administer(timeout: timeout + 15)
            connection.enqueue(.switchover, request)
            while true {
                let progress = try connection.receive().payload
                let reason = progress["reason"]?.stringValue ?? ""
                switch progress["state"]?.stringValue {
                case "draining": Console.say("writes are paused until \(to) has caught up")
                case "handed_over": Console.say("\(to) has caught up and takes over")
                case "done":
                    if followsAnother() {
                        Console.say("done: \(to) leads")
                    } else {
                        Console.say("done here: \(to) takes over, but \(node.endpoint) has not heard from it yet")
                    }
                    return
                default:
                    Console.complain("not handed over: \(reason)")
                    throw ToolExit.failed
                }
            }
        }
    }

    /// Waits until the old leader follows a new leader. The response "done" arrives a moment earlier, when the old leader stops
    /// accepting writes.
    private func followsAnother() -> Bool {
        poll(every: .milliseconds(20), until: .now + .seconds(10)) {
            guard let status = try? node.connect(timeout: 2).request(.status).payload else { return false }
            return status["role_in_cluster"] == "follower" && status["replication"]?["leader"]?.stringValue != nil
        }
    }
}
