import ArgumentParser
import Glibc
import NexaBlockingClient
import NexaWire

/// `nexadb compact`: starts a manual compaction on one node and follows it to its end.
struct Compact: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Compact a node's tables now and return their free space to the file system.",
        discussion: """
            A node does this by itself; use the command to get the space at once. It compacts exactly the node named, leader or \
            follower, which keeps serving requests. It needs the role admin.

            The compaction continues if the command is interrupted. Run the same command to follow it again, or stop it with \
            `nexadb ops kill`.

            EXAMPLES
              nexadb compact
              nexadb compact orders --database shop --host db2

            EXIT CODES  0 done, 1 failed or killed, 3 no such collection or database, 4 another compaction is running, 5 the node \
            cannot be reached.
            """)

    private static let pollMicroseconds: UInt32 = 100_000

    @Argument(help: "Compact only this collection and its indexes.") var collection: String?
    @Option(help: "The database of the collection; without a collection, compact only this database.")
    var database: String?
    @OptionGroup var node: NodeOptions
    @Flag(help: "Show the progress also when stderr is not a terminal.") var progress: Bool = false

    func validate() throws {
        if collection == "" || database == "" { throw ValidationError("The name of a collection or database cannot be empty") }
    }

    func run() throws {
        try ToolExit.guarded {
            let connection: ClientConnection = try ClientConnection.open(
                node.endpoint(), node.clientOptions(name: "nexadb-compact").askingForPassword())
            let display = ByteProgress("compacting", isAsked: progress)
            defer { display.end() }
            var job: CompactionProgress = try connection.startCompaction(database: database, collection: collection)
            Console.note("compacting on \(connection.endpoint); only `nexadb ops kill \(job.id)` stops it")
            while job.isRunning {
                usleep(Self.pollMicroseconds)
                job = try connection.compactionProgress(job.id)
                if job.totalByteCount > 0 { display.show(job.doneByteCount, of: job.totalByteCount) }
            }
            display.end()
            guard job.isDone else {
                Console.complain("the compaction was cancelled after \(Console.bytes(job.doneByteCount))")
                throw ToolExit.failed
            }
            Console.say(
                "compacted \(Console.bytes(job.totalByteCount)); the node's tables now take \(Console.bytes(job.tableByteCount)) "
                    + "and its log \(Console.bytes(job.logByteCount))")
        }
    }
}
