import ArgumentParser
import NexaBlockingClient
import NexaShell
import NexaWire

/// `nexadb slow`: prints the slow-query log of one node.
struct Slow: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Show a node's slow queries by shape, with the indexes that would help.",
        discussion: """
            A shape is a query with ? for each value. Shapes are sorted by their total time since the node started. The \
            command addresses exactly the node named, leader or follower. Admins see all queries, other users their own.

            EXAMPLES
              nexadb slow
              nexadb slow --recent --limit 50 --host db2

            EXIT CODES  0 shown, 1 failed, 5 the node cannot be reached.
            """)

    @OptionGroup var node: NodeOptions
    @Flag(help: "List the most recent slow queries one by one, with where their time went.") var recent: Bool = false
    @Option(help: "The maximum number of shapes or queries.") var limit: Int = 20
    @Flag(help: "Print the response as JSON.") var json: Bool = false

    func validate() throws {
        if limit < 1 { throw ValidationError("--limit must be at least 1") }
    }

    func run() throws {
        try ToolExit.guarded {
            let response: MessagePackValue = try node.connectForOperations().slowQueries(limit: limit)
            let lines: [String] =
                json ? [JSONLayout.pretty(response)] : recent ? SlowQueryTable.queries(response) : SlowQueryTable.shapes(response)
            for line in lines { Console.say(line) }
        }
    }
}
