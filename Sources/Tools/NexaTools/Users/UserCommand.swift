import ArgumentParser
import NexaAccess
import NexaBlockingClient
import NexaDocumentModel
import NexaDocuments
import NexaIndexes

/// `nexadb user`: manages the user accounts of a node.
struct UserCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "user", abstract: "Create, list, change and remove users.",
        discussion: """
            Users are replicated: a change on the leader applies to every node, including open connections. The first user is an \
            admin. Create it on a running node that only this machine can reach, or with --data-dir on a stopped node; from then \
            on every client must log in (see --auth of `nexadb serve` and docs/operating/security.md).

            Passwords are prompted for without echo, or read from --new-password-file ('-' is standard input). They are \
            never passed as arguments, which other users of this machine could read.

            EXAMPLES
              nexadb user add ann --role admin
              nexadb user add app --role write --database shop=write --user ann
              nexadb user list --user ann --password-file ann.password
              nexadb user add ann --role admin --data-dir ./data     (the node is stopped)

            EXIT CODES  0 done, 1 refused, 2 the request is wrong, 4 the name is taken, the last admin would go, or a cluster \
            to which one of the user's databases has moved does not take the change, 5 the node cannot be reached.
            """,
        subcommands: [
            UserAdd.self, UserList.self, UserRemove.self, UserPassword.self, UserRole.self, UserKey.self, UserDetach.self,
        ])
}

/// Where to change the accounts: on a running node, or in the data directory of a stopped node.
struct UserPlace: ParsableArguments {
    @OptionGroup var node: NodeOptions
    @Option(help: ArgumentHelp("Edit the data directory of a stopped node instead of connecting.", valueName: "dir"))
    var dataDir: String?

    /// Sends the change to the node, or applies it to the data directory.
    func change(_ change: AccountChange) throws -> AccountChange.Outcome {
        guard let dataDir else { return try ToolExit.answering { try change.send(to: node) } }
        do {
            return try StoppedNode.changeAccounts(in: dataDir, IndexAccessMethods.builtIn) { catalog throws(DocumentError) in
                try change.apply(to: catalog)
            }
        } catch {
            Console.complain("\(error)")
            throw ToolExit.failed
        }
    }
}

extension NodeOptions {
    /// A change that a follower refuses goes to the leader. One that was sent is not repeated.
    func connectForAccounts(readsFromLeader: Bool = false) throws -> FailoverConnection {
        let topology = try Topology([endpoint()], clientOptions(name: "nexadb-user").askingForPassword())
        return try FailoverConnection(topology, readsFromLeader: readsFromLeader, notify: Console.note)
    }
}

struct NewPassword: ParsableArguments {
    @Option(
        help: ArgumentHelp("File whose first line is the user's password, - for standard input.", valueName: "file"))
    var newPasswordFile: String?

    func read(for name: String) throws -> String {
        if let newPasswordFile {
            let text = newPasswordFile == "-" ? readLine() : try LogInOptions.firstLine(of: newPasswordFile)
            guard let text, !text.isEmpty else { throw ValidationError("the password is empty") }
            return text
        }
        guard Console.isInputTerminal else {
            throw ValidationError("there is no terminal to ask for a password: use --new-password-file")
        }
        guard let first = Console.readSecret("Password of \(name): "), let second = Console.readSecret("Again: ") else {
            throw ValidationError("no password was given")
        }
        guard first == second, !first.isEmpty else { throw ValidationError("the two passwords differ, or are empty") }
        return first
    }
}

struct DatabasePermissions: ParsableArguments {
    @Option(
        name: .customLong("database"),
        help: ArgumentHelp(
            "Restrict the user to this database, or to NAME/COLLECTION; may be repeated.", valueName: "name=read|write_data|write"
        ))
    var databases: [String] = []

    func parse(for userRole: Role) throws -> [String: Role] {
        guard databases.isEmpty || userRole.isForTenants else {
            throw ValidationError("only the roles read, write_data and write can be confined to databases")
        }
        var result: [String: Role] = [:]
        for text in databases {
            let parts = text.split(separator: "=", omittingEmptySubsequences: false)
            guard parts.count == 2, let role = Role(rawValue: String(parts[1])), role.isForTenants else {
                throw ValidationError("--database is NAME=read, NAME=write_data or NAME=write, not '\(text)'")
            }
            result[String(parts[0])] = role
        }
        return result
    }
}

extension Role: ExpressibleByArgument {}
