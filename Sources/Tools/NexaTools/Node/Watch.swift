import ArgumentParser
import NexaBlockingClient
import NexaWire

/// `nexadb watch`: prints changes as they are committed.
struct Watch: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Print a change stream of committed writes as JSON Lines.",
        discussion: """
            The fields are those of CHANGE_EVENT in docs/reference/protocol.md, with `resume_token` as base64. Pass the token of \
            the last processed line to --resume to continue, on any node. Ends with Ctrl-C, or after --count events.

            In a cluster it resumes on the leader when its node fails, with no event lost or repeated. It waits for a leader for up to \
            --timeout.

            EXAMPLES
              nexadb watch
              nexadb watch orders --operations insert,update
              nexadb watch orders --live --filter '{state: "new"}' --fields total
              nexadb watch orders --resume AQAAAAAAAAABAAAAAAAAACr/////...

            EXIT CODES  0 --count was reached, 1 the stream ended, 2 invalid request, 5 the node cannot be reached.
            """)

    @OptionGroup var node: NodeOptions
    @Argument(help: "Collection to watch; all when absent.") var collection: String?
    @Option(help: "Database to watch. (default: with a collection \"default\", else all)") var database: String?
    @Option(help: "Comma-separated list of insert, update and delete. (default: all)") var operations: String?
    @Option(help: "Print only changes of matching documents; JSON in the shell's syntax.") var filter: String?
    @Option(help: ArgumentHelp("Fields or dotted paths of documents. (default: all)", valueName: "a,b.c,...")) var fields: String?
    @Flag(help: "Print the current matches, then each document that enters, changes or leaves them.") var live = false
    @Option(help: ArgumentHelp("Resume after this resume_token.", valueName: "token")) var resume: String?
    @Option(name: .shortAndLong, help: "Exit after this many events.") var count: Int?

    func validate() throws {
        if let count, count < 1 { throw ValidationError("--count is at least 1") }
        if resume != nil, token == nil { throw ValidationError("--resume is a resume_token in base64") }
        if node.timeout < 6 { throw ValidationError("--timeout is at least 6 seconds") }
    }

    func run() throws {
        let request: [MessagePackValue.Entry] = try request()
        try ToolExit.guarded {
            let topology = Topology([try node.endpoint()], try node.clientOptions(name: "nexadb-watch"))
            let stream: ResumingChangeStream = try ResumingChangeStream(
                topology, fields: request, resumeAfter: token, notify: Console.note)
            do throws(ClientError) {
                for _ in 0..<(count ?? .max) {
                    Console.say(JSONText.write(Self.printable(try stream.next()), style: .exact(.named)))
                }
            } catch {
                if case .refused(let refusal) = error, case .binary(let token)? = refusal.payload["skip_token"] {
                    Console.note("to continue after the event that cannot be sent, pass --resume \(Self.text(of: token))")
                }
                throw error
            }
        }
    }

    private static func text(of token: [UInt8]) -> String {
        token.withUnsafeBytes { String(decoding: Base64.encode($0), as: UTF8.self) }
    }

    private var token: [UInt8]? { resume.flatMap { text in Array(text.utf8).withUnsafeBytes { Base64.decode($0) } } }

    private func request() throws -> [MessagePackValue.Entry] {
        var fields: [MessagePackValue.Entry] = live ? [.init("live", true)] : []
        if let filter = try Export.parse(filter: filter) { fields.append(.init("filters", filter)) }
        if let names = self.fields {
            fields.append(.init("projection", .array(names.split(separator: ",").map { .string(String($0)) })))
        }
        if let collection { fields.append(.init("collection", .string(collection))) }
        if let database { fields.append(.init("database", .string(database))) }
        if let operations {
            fields.append(.init("operations", .array(operations.split(separator: ",").map { .string(String($0)) })))
        }
        return fields
    }

    /// The event with its token in the text form that `--resume` accepts.
    private static func printable(_ event: MessagePackValue) -> MessagePackValue {
        guard case .map(let entries) = event else { return event }
        return .map(
            entries.map { entry in
                guard entry.key.stringValue == "resume_token", case .binary(let token) = entry.value else { return entry }
                return .init("resume_token", .string(text(of: token)))
            })
    }
}
