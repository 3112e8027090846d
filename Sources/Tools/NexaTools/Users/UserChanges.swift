// The subcommands of `nexadb user`.

import ArgumentParser
import NexaAccess
import NexaBlockingClient
import NexaDocuments
import NexaShell
import NexaWire

struct UserAdd: ParsableCommand {
    static let configuration = CommandConfiguration(commandName: "add", abstract: "Create a user and print its API key, once.")

    @Argument(help: "Name of the user.") var name: String
    @Option(help: "admin, write, write_data, read or replication.") var role: Role
    @OptionGroup var permissions: DatabasePermissions
    @OptionGroup var password: NewPassword
    @Flag(help: "Give it a random password that is not shown, for a user who logs in by certificate or API key.") var noPassword =
        false
    @Option(help: KeyPeriod.lifetimeHelp(default: "never")) var keyTtl: KeyPeriod?
    @OptionGroup var place: UserPlace

    func validate() throws {
        if noPassword, password.newPasswordFile != nil {
            throw ValidationError("--no-password and --new-password-file are mutually exclusive")
        }
        _ = try permissions.parse(for: role)
    }

    func run() throws {
        let change = AccountChange.add(
            name: name, password: noPassword ? APIKey().text : try password.read(for: name), role: role,
            databases: try permissions.parse(for: role), keyLifetime: keyTtl?.seconds)
        try UserReport.show(place.change(change))
    }
}

struct UserRemove: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "remove", abstract: "Remove a user; its open connections lose their rights with their next request.")

    @Argument(help: "Name of the user.") var name: String
    @OptionGroup var place: UserPlace

    func run() throws { try UserReport.show(place.change(.remove(name: name))) }
}

struct UserPassword: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "passwd", abstract: "Change a password; the user's other open connections have to log in again.")

    @Argument(help: "Name of the user.") var name: String
    @OptionGroup var password: NewPassword
    @OptionGroup var place: UserPlace

    func run() throws {
        try UserReport.show(place.change(.setPassword(name: name, password: try password.read(for: name))))
    }
}

struct UserRole: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "role", abstract: "Change a user's role. Its grants stay, unless --database replaces them.")

    @Argument(help: "Name of the user.") var name: String
    @Argument(help: "admin, write, write_data, read or replication.") var role: Role
    @OptionGroup var permissions: DatabasePermissions
    @Flag(help: "Remove the user's grants, so that its role applies to all databases.") var allDatabases: Bool = false
    @OptionGroup var place: UserPlace

    func validate() throws {
        if try !permissions.parse(for: role).isEmpty, allDatabases {
            throw ValidationError("--all-databases and --database are mutually exclusive")
        }
    }

    func run() throws {
        let grants: [String: Role] = try permissions.parse(for: role)
        let keepsGrants: Bool = grants.isEmpty && !allDatabases
        try UserReport.show(place.change(.setRole(name: name, role: role, databases: keepsGrants ? nil : grants)))
    }
}

struct UserKey: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "key", abstract: "Rotate a user's API key and print the new one, once.")

    @Argument(help: "Name of the user.") var name: String
    @Option(help: KeyPeriod.lifetimeHelp(default: "the lifetime of the old key")) var keyTtl: KeyPeriod?
    @Option(help: ArgumentHelp("How long the old key still holds, such as 1h. (default: it ends at once)", valueName: "time"))
    var overlap: KeyPeriod?
    @OptionGroup var place: UserPlace

    func run() throws {
        try UserReport.show(place.change(.newKey(name: name, lifetime: keyTtl?.seconds, overlap: overlap?.seconds)))
    }
}

struct UserDetach: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "detach", abstract: "Stop forwarding changes of accounts to the clusters that share a moved database.")

    @Argument(help: "Name of a user whose changes apply only to this cluster from now on.") var name: String?
    @Option(help: ArgumentHelp("Instead of a user: a cluster that is gone for good.", valueName: "host:port"))
    var cluster: String?
    @OptionGroup var place: UserPlace

    func validate() throws { _ = try change() }

    func run() throws { try UserReport.show(place.change(change())) }

    private func change() throws -> AccountChange {
        if let name, cluster == nil { return .detachUser(name: name) }
        guard name == nil, let endpoint = cluster.flatMap({ Endpoint(parsing: $0) }) else {
            throw ValidationError("give either the name of a user, or --cluster with one address")
        }
        return .detachCluster(address: endpoint.description)
    }
}

/// A whole number of seconds, minutes, hours or days: `90d`.
struct KeyPeriod: ExpressibleByArgument {
    static func lifetimeHelp(default text: String) -> ArgumentHelp {
        ArgumentHelp("When the new API key expires, such as 90d. (default: \(text))", valueName: "time")
    }

    let seconds: Int64

    init?(argument: String) {
        let units: [Character: Int64] = ["s": 1, "m": 60, "h": 3_600, "d": 86_400]
        guard let unit = argument.last.flatMap({ units[$0] }), let count = Int64(argument.dropLast()),
            (1...APIKey.secondsMax / unit).contains(count)
        else { return nil }
        seconds = count * unit
    }
}

struct UserList: ParsableCommand {
    static let configuration = CommandConfiguration(commandName: "list", abstract: "List the users.")

    @OptionGroup var node: NodeOptions
    @Flag(help: "Print the response as JSON.") var json = false

    func run() throws {
        try ToolExit.guarded {
            let connection = try node.connectForAccounts()
            let answer = try connection.request(.listUsers).payload
            if json { return Console.say(JSONText.write(answer)) }
            for user in answer["users"]?.mapValue ?? [] {
                let databases = user.value["database_permissions"]?.mapValue ?? []
                let confined = databases.map { "\($0.key.stringValue ?? "?")=\($0.value.stringValue ?? "?")" }
                Console.say(
                    TerminalText.visible(
                        Console.left(user.key.stringValue ?? "?", 24) + Console.left(user.value["role"]?.stringValue ?? "?", 14)
                            + (user.value["no_access"] == true ? "(no database)" : confined.joined(separator: " "))))
            }
        }
    }
}

enum UserReport {
    /// Prints the message on stderr, and a new key as the only line on standard output.
    static func show(_ outcome: AccountChange.Outcome) {
        Console.note(outcome.message)
        guard let key = outcome.apiKey else { return }
        Console.note("This API key is shown only once:")
        Console.say(key)
    }
}
