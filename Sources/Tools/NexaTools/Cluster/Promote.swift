import ArgumentParser
import NexaBlockingClient
import NexaWire

/// `nexadb promote`: makes a follower the leader.
struct Promote: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Promote a follower to leader.",
        discussion: """
            The node requests votes from the members. When enough have voted for it, and none of them has a longer log, \
            it starts a new epoch and accepts writes. The old leader steps down when it learns of the new epoch, and \
            cannot acknowledge majority writes until then. If the members have elected another node, that one transfers \
            leadership. See docs/operating/failover.md for the choice of node.

            EXAMPLES
              nexadb promote db2:6970
              nexadb promote db2:6970 --accept-loss   (the others are gone for good)

            EXIT CODES  0 it leads, 1 it was not promoted, 5 the node cannot be reached.
            """)

    @Argument(help: "HOST:PORT of the follower.") var node: NodeAddress
    @Flag(help: "Proceed with the reachable members. Acknowledged writes may be lost.") var acceptLoss = false
    @Option(help: "Seconds to wait.") var timeout: Double = 20

    /// An election that begins when the leader's process dies is over well within this time.
    private static let electionTime: Duration = .seconds(3)

    func validate() throws { try validateSeconds(timeout, of: "--timeout") }

    func run() throws {
        try ToolExit.guarded {
            guard try promote() != nil else { return }
            // The members may have been faster and elected another node, whose log then stays ahead of
            // this one's while it takes writes. That leader can hand over without loss.
            poll(every: .milliseconds(50), until: .now + Self.electionTime) { (try? takeOver()) == true }
            guard let refusal = try promote() else { return }
            Console.complain(refusal.description)
            throw ToolExit.failed
        }
    }

    /// Returns the node's refusal, or nil if it leads.
    private func promote() throws(ClientError) -> ClientError? {
        let connection = try node.administer(timeout: timeout)
        do throws(ClientError) {
            let answer = try connection.request(.promote, .map([.init("force", .bool(acceptLoss))])).payload
            let epoch = answer["epoch"].map { JSONText.write($0) } ?? "?"
            Console.say("\(answer["name"]?.stringValue ?? "the node") leads epoch \(epoch)")
            return nil
        } catch {
            guard case .refused = error else { throw error }
            return error
        }
    }

    /// Returns whether the node leads. If it follows a leader instead, requests a switchover from that one.
    private func takeOver() throws(ClientError) -> Bool {
        guard let status = try node.connect(timeout: 1).request(.status).payload["replication"] else { return false }
        guard status["streaming"] == true, status["role"] == "follower", let name = status["name"]?.stringValue,
            let leader = status["leader"]?.stringValue.flatMap(NodeAddress.init(argument:))
        else { return status["role"] == "leader" }
        let connection = try leader.administer(timeout: 2)
        connection.enqueue(.switchover, LeadershipTransfer(node: leader, to: name, timeout: 1).request)
        while ["draining", "handed_over"].contains(try connection.receive().payload["state"]?.stringValue) {}
        return false
    }
}
