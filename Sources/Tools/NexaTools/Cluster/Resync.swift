import ArgumentParser
import Glibc
import NexaBlockingClient
import NexaWire

/// `nexadb resync`: replaces the data of a node by a snapshot from a healthy member.
struct Resync: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Replace the data of a node by a snapshot from a healthy member.",
        discussion: """
            A node that finds a damaged table does this by itself. A leader first transfers leadership. The old data stays \
            until the snapshot is verified; then the node closes its connections once and opens the new data. The resync \
            continues if this command ends early.

            EXAMPLES
              nexadb resync db2:6970

            EXIT CODES  0 done, 1 refused or not finished in time, 5 the node cannot be reached.
            """)

    @Argument(help: "HOST:PORT of the node whose data is to be replaced.") var node: NodeAddress
    @Option(help: "Seconds to wait for the end.") var timeout: Double = 3600

    /// How long the node may be unreachable while it reopens its store.
    private static let absenceMax: Duration = .seconds(120)

    func validate() throws {
        guard timeout > 0, timeout < 1e9 else { throw ValidationError("--timeout is a positive number of seconds") }
    }

    func run() throws {
        try ToolExit.guarded {
            let status = try node.connect(timeout: 10).request(.status).payload
            guard status["role_in_cluster"] != "single" else {
                try fail("is in no cluster, so no other node has its data; see `nexadb backup restore`")
            }
            let before: UInt64
            do throws(ClientError) {
                before = try node.administer(timeout: 10).request(.resync, .map([])).payload["repairs"]?.number ?? 0
            } catch {
                guard case .refused = error else { throw error }
                Console.complain(error.description)
                throw ToolExit.failed
            }
            let first = status["role_in_cluster"] == "leader" ? "transfers leadership and " : ""
            Console.say("\(node.endpoint) \(first)requests a snapshot")
            try wait(forRepairAfter: before)
        }
    }

    private func wait(forRepairAfter before: UInt64) throws {
        let deadline = ContinuousClock.now + .seconds(timeout)
        var seenAt = ContinuousClock.now
        while ContinuousClock.now < deadline {
            usleep(100_000)
            let status: MessagePackValue
            do throws(ClientError) {
                status = try node.connect(timeout: 5).request(.status).payload
            } catch {
                guard seenAt.duration(to: .now) < Self.absenceMax else { throw error }
                continue
            }
            seenAt = .now
            if status["integrity"]?["repairs"]?.number ?? 0 > before {
                let lsn = status["engine"]?["durable_lsn"]?.number ?? 0
                return Console.say("done: \(node.endpoint) has installed a snapshot and is at LSN \(lsn)")
            }
            guard status["integrity"]?["resync_pending"] == .bool(true) else {
                try fail("was restarted before the resync ended; run the command again")
            }
        }
        try fail("has not finished in time and continues; `nexadb cluster status` shows whether a healthy member is up")
    }

    private func fail(_ reason: String) throws -> Never {
        Console.complain("\(node.endpoint) \(reason)")
        throw ToolExit.failed
    }
}
