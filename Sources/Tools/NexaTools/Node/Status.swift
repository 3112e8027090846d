import ArgumentParser
import Glibc
import NexaBlockingClient
import NexaShell
import NexaWire

/// `nexadb status`: prints the status of a node.
struct Status: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Show a node's version, role, log position, sizes and load.",
        discussion: """
            Prints the STATUS response (see docs/reference/protocol.md), with nested fields as dotted paths,
            and the offset and age of up to 1,000 ingest channels.

            EXAMPLES
              nexadb status
              nexadb status --json | python3 -m json.tool

            EXIT CODES  0 shown, 1 failed, 5 the node cannot be reached.
            """)

    private static let channelCountMax: Int64 = 1_000

    @OptionGroup var node: NodeOptions
    @Flag(help: "Print the response as JSON.") var json = false

    func run() throws {
        try ToolExit.guarded {
            let connection = try ClientConnection.open(node.endpoint(), node.clientOptions(name: "nexadb-status"))
            var status = try connection.request(.status).payload
            let (channels, count) = try Self.channels(connection)
            if count > 0, let entries = status.mapValue {
                let listed: MessagePackValue = json ? .array(channels) : .map(channels.map(Self.row))
                status = .map(entries + [.init("channel_count", .int(count)), .init("channels", listed)])
            }
            if json {
                Console.say(JSONLayout.pretty(status))
            } else {
                for line in Self.table(status) { Console.say(line) }
            }
        }
    }

    /// The first channels with their `age_seconds`, and the number of all. STATUS leaves them out,
    /// because clients poll it. A witness and a node that refuses reads have none.
    private static func channels(_ connection: ClientConnection) throws(ClientError) -> ([MessagePackValue], Int64) {
        let listed: MessagePackValue
        do throws(ClientError) {
            listed = try connection.request(
                .listChannels, ["all_databases": true, "limit": .int(channelCountMax), "read_concern": "local"]
            ).payload
        } catch {
            guard ["UNSUPPORTED", "STALE_READ", "FORBIDDEN"].contains(error.code) else { throw error }
            return ([], 0)
        }
        let now = Double(time(nil))
        let channels: [MessagePackValue] = (listed["channels"]?.arrayValue ?? []).map {
            let age: Double = max(0, now - ($0["updated_at"]?.doubleValue ?? now))
            return .map(($0.mapValue ?? []) + [.init("age_seconds", .int(Int64(age)))])
        }
        return (channels, listed["count"]?.intValue ?? 0)
    }

    private static func row(of channel: MessagePackValue) -> MessagePackValue.Entry {
        func text(_ name: String) -> String { channel[name].map { JSONText.write($0) } ?? "" }
        let name: String = ["database", "collection", "name"].compactMap { channel[$0]?.stringValue }.joined(separator: "/")
        let counts = "\(text("written")) written, \(text("rejected")) rejected"
        return .init(name, .string("offset \(text("source_offset")), age \(text("age_seconds")) s, \(counts)"))
    }

    /// One line per value, with names of equal width.
    static func table(_ status: MessagePackValue) -> [String] {
        var rows: [(name: String, value: String)] = []
        flatten(status, name: "", into: &rows)
        let width = rows.map(\.name.count).max() ?? 0
        return rows.map { TerminalText.visible(Console.left($0.name, width + 2) + $0.value) }
    }

    private static func flatten(_ value: MessagePackValue, name: String, into rows: inout [(name: String, value: String)]) {
        switch value {
        case .map(let entries) where !entries.isEmpty:
            for entry in entries {
                let key = entry.key.stringValue ?? JSONText.write(entry.key)
                flatten(entry.value, name: name.isEmpty ? key : name + "." + key, into: &rows)
            }
        case .int(let number) where name.hasSuffix("bytes") && number >= 1024:
            rows.append((name, "\(number) (\(Console.bytes(UInt64(number))))"))
        case .string(let text): rows.append((name, text))
        default: rows.append((name, JSONText.write(value)))
        }
    }
}
