import ArgumentParser
import NexaBlockingClient
import NexaShell
import NexaWire

/// `nexadb ops`: lists the running operations of one node.
struct Ops: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "List or kill the operations that are running on a node.",
        discussion: """
            Shows requests, streams and background jobs, oldest first. Operations belong to one node: the command addresses \
            exactly the node named, leader or follower. Admins see all operations, other users their own.

            EXAMPLES
              nexadb ops
              nexadb ops --host db2 --json
              nexadb ops kill 4217000031 --host db2

            EXIT CODES  0 shown, 1 failed, 5 the node cannot be reached.
            """,
        subcommands: [OpsKill.self])

    @OptionGroup var node: NodeOptions
    @Flag(help: "Print the response as JSON.") var json: Bool = false

    func run() throws {
        try ToolExit.guarded {
            let response: MessagePackValue = try node.connectForOperations().listOperations()
            for line in json ? [JSONLayout.pretty(response)] : OperationTable.lines(response) { Console.say(line) }
            OperationTable.noteTruncation(response)
        }
    }
}

/// `nexadb ops kill`.
struct OpsKill: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "kill", abstract: "Kill operations by their ids.",
        discussion: """
            A killed request ends with the error CANCELLED, unless it completes first. Documents that it has already changed \
            stay changed. A background job, such as an index build, is stopped by dropping its index.

            EXIT CODES  0 all were killed, 1 failed, 2 one is a background job, 3 one is not running on this node, 5 the node \
            cannot be reached.
            """)

    @OptionGroup var node: NodeOptions
    @Argument(help: ArgumentHelp("Ids from `nexadb ops`.", valueName: "id")) var ids: [UInt64]

    func run() throws {
        try ToolExit.guarded {
            let connection: ClientConnection = try node.connectForOperations()
            var failure: ExitCode?
            for id in ids {
                do throws(ClientError) {
                    if try connection.killOperation(id) {
                        Console.say("killed \(id)")
                    } else {
                        Console.complain("no operation \(id) on \(connection.endpoint)")
                        failure = failure ?? ToolExit.notFound
                    }
                } catch {
                    guard error.code == "BAD_REQUEST" else { throw error }
                    Console.complain(error.description)
                    failure = ToolExit.usage
                }
            }
            if let failure { throw failure }
        }
    }
}

extension NodeOptions {
    func connectForOperations() throws -> ClientConnection {
        try ClientConnection.open(endpoint(), clientOptions(name: "nexadb-ops").askingForPassword())
    }
}
