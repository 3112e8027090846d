import ArgumentParser
import Glibc
import NexaBlockingClient
import NexaSettings
import NexaWire

/// `nexadb top`: prints the load of one node by collection, repeatedly.
struct Top: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Show the live load of a node by collection or database.",
        discussion: """
            Shows the rates over each interval, the busiest collection first. BUSY is the time that threads spent on the \
            collection's requests: 100% is one thread. On a terminal each table replaces the previous one; Ctrl-C ends it. The \
            command addresses exactly the node named, leader or follower.

            EXAMPLES
              nexadb top
              nexadb top --host db2 --interval 10 --count 1 --json

            EXIT CODES  0 --count was reached, 1 failed, 5 the node cannot be reached.
            """)

    @OptionGroup var node: NodeOptions
    @Option(help: "Seconds between two tables.") var interval: Double = 1
    @Option(name: .shortAndLong, help: "Exit after this many tables.") var count: Int?
    @Option(help: "The maximum number of rows in a table.") var limit: Int = 20
    @Flag(help: "Show a row for each database instead of each collection.") var byDatabase: Bool = false
    @Flag(help: "Print each table as one line of JSON.") var json: Bool = false

    func validate() throws {
        guard interval >= 0.1 && interval <= 3_600 else { throw ValidationError("--interval must be 0.1 to 3,600 seconds") }
        if let count, count < 1 { throw ValidationError("--count must be at least 1") }
        if limit < 1 { throw ValidationError("--limit must be at least 1") }
    }

    func run() throws {
        try ToolExit.guarded {
            let connection: ClientConnection = try node.connectForOperations()
            var previous: MessagePackValue = try connection.collectionLoad()
            for index in 0..<(count ?? .max) {
                usleep(useconds_t(interval * 1_000_000))
                let current: MessagePackValue = try connection.collectionLoad()
                let rates = LoadRates(from: previous, to: current, byDatabase: byDatabase)
                previous = current
                let time: String = TimeOfDay.now().text.prefix(19) + "Z"
                if json {
                    Console.say(
                        JSONText.write([
                            "time": .string(time), byDatabase ? "databases" : "collections": rates.encoded(limit: limit),
                        ]))
                    continue
                }
                if Console.isOutputTerminal && count != 1 {
                    _ = Descriptor.write("\u{1B}[H\u{1B}[J", to: 1)
                } else if index > 0 {
                    Console.say("")
                }
                Console.say((["\(connection.endpoint)  \(time)"] + rates.lines(limit: limit)).joined(separator: "\n"))
            }
        }
    }
}
