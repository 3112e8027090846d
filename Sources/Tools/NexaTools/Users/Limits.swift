import ArgumentParser
import NexaBlockingClient
import NexaDocuments
import NexaSettings
import NexaWire

/// `nexadb limits`: shows and changes the limits of a database or user.
struct Limits: ParsableCommand {
    enum Subject: String, ExpressibleByArgument, CaseIterable { case database, user }

    static let configuration = CommandConfiguration(
        abstract: "Show or change the limits of a database or user.",
        discussion: """
            Limits that are not given stay as they are, and `off` removes one. Changes are made on the leader, and need the role \
            admin. See docs/operating/tenants.md.

            EXAMPLES
              nexadb limits database shop --stored-bytes 10GiB --connections 50
              nexadb limits user app --request-time 2s --streams off

            EXIT CODES  0 done, 1 refused, 2 the request is wrong, 3 no such database or user, 5 the node cannot be reached.
            """)

    @Argument(help: "Whose limits.") var subject: Subject
    @Argument(help: "Name of the database or user.") var name: String
    @Option(help: ArgumentHelp("Size of a database's documents, such as 10GiB.", valueName: "size")) var storedBytes: String?
    @Option(help: ArgumentHelp("Connections on each node.", valueName: "count")) var connections: String?
    @Option(help: ArgumentHelp("Cursors and change streams on each node.", valueName: "count")) var streams: String?
    @Option(help: ArgumentHelp("Time of a request, such as 500ms or 2s.", valueName: "time")) var requestTime: String?
    @OptionGroup var node: NodeOptions

    func validate() throws { _ = try changes() }

    /// A value of nil removes the limit.
    private func changes() throws -> [(kind: TenantLimits.Kind, value: Int?)] {
        let options: [(kind: TenantLimits.Kind, flag: String, text: String?, parse: (String) -> Int?)] = [
            (.storedBytes, "stored-bytes", storedBytes, { ByteCount(parsing: $0)?.value }),
            (.connections, "connections", connections, { Int($0) }), (.streams, "streams", streams, { Int($0) }),
            (.requestMilliseconds, "request-time", requestTime, { TimeLimit(parsing: $0)?.milliseconds }),
        ]
        return try options.compactMap { kind, flag, text, parse in
            guard let text else { return nil }
            if text == "off" { return (kind, nil) }
            guard let value = parse(text), value > 0 else {
                throw ValidationError("--\(flag) is a whole number above 0, with its unit, or off, not '\(text)'")
            }
            return (kind, value)
        }
    }

    func run() throws {
        let changes = try changes()
        try ToolExit.guarded {
            // The request replaces all limits, so those that stay must be current.
            let connection = try node.connectForAccounts(readsFromLeader: !changes.isEmpty)
            let described: MessagePackValue? =
                subject == .database
                ? try connection.request(.getDatabaseStats, ["database": .string(name), "scan": false]).payload
                : try connection.request(.listUsers).payload["users"]?[name]
            guard let described else {
                Console.complain("there is no user '\(name)'")
                throw ToolExit.notFound
            }
            var limits = TenantLimits(in: described)
            for (kind, value) in changes { limits[kind] = value }
            if !changes.isEmpty {
                let (type, key): (MessageType, String) =
                    subject == .database ? (.alterDatabase, "database") : (.alterUser, "username")
                _ = try connection.request(type, .map([.init(key, .string(name)), .init("limits", limits.value)]))
            }
            for kind in TenantLimits.Kind.allCases where subject == .database || kind != .storedBytes {
                Console.say(Console.left(kind.rawValue, 18) + (limits[kind].map(String.init) ?? "off"))
            }
        }
    }
}
