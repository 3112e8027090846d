import ArgumentParser
import Glibc
import NexaBlockingClient
import NexaSystem
import NexaWire

/// `nexadb ping`: checks whether a node responds, and how fast.
struct Ping: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Check that a node responds, and measure the round-trip time.",
        discussion: """
            Connects and sends PING. With --wait it retries until the node responds or the time is up, so that a script \
            can wait for a node to start.

            EXAMPLES
              nexadb ping
              nexadb ping --host db1 --count 5
              nexadb ping --wait 30 && nexadb shell -e 'status'

            EXIT CODES  0 it responds, 5 it does not.
            """)

    @OptionGroup var node: NodeOptions
    @Option(name: .shortAndLong, help: "Number of pings.") var count = 1
    @Option(help: "Seconds between pings.") var interval: Double = 1
    @Option(help: "Seconds to retry while the node does not respond.") var wait: Double = 0
    @Flag(name: .shortAndLong, help: "Print nothing; only set the exit code.") var quiet = false

    func validate() throws {
        guard count >= 1, interval >= 0 && interval <= 3_600, wait >= 0 && wait <= 86_400 else {
            throw ValidationError("--count is at least 1, --interval up to 3,600 and --wait up to 86,400 seconds")
        }
    }

    func run() throws {
        try ToolExit.guarded {
            let connection = try connect()
            for index in 0..<count {
                if index > 0 { usleep(UInt32(interval * 1e6)) }
                let start = MonotonicClock.nanoseconds()
                let reply = try connection.request(.ping)
                let milliseconds = Double(MonotonicClock.nanoseconds() - start) / 1e6
                guard reply.type == .pong else { throw ClientError.protocolViolation("\(reply.type.name) in response to PING") }
                if !quiet { Console.say("PONG from \(connection.endpoint) in \(Console.fixed(milliseconds, 3)) ms") }
            }
        }
    }

    /// Connects; with `--wait`, repeats this until the time is over.
    private func connect() throws -> ClientConnection {
        let endpoint = try node.endpoint()
        let options = try node.clientOptions(name: "nexadb-ping")
        return try RetryPolicy.startup.run(for: .seconds(wait)) { () throws(ClientError) in
            try ClientConnection.open(endpoint, options)
        }
    }
}
