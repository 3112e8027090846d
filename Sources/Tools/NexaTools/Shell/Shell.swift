import ArgumentParser
import NexaBlockingClient
import NexaShell
import NexaWire

/// `nexadb shell`: runs statements from options, files, a pipe or the terminal.
struct Shell: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Run queries and commands, interactively or from scripts.",
        discussion: """
            Commands come from -e and from files, in the order given; without either from standard input, with a prompt when that is \
            a terminal. Results are JSON on standard output, one value a line when that is a pipe. Messages go to standard error.

            Commands and files are parsed before any of them runs. The first command that fails ends the shell, except at the prompt.

            \(HelpText.overview)

            EXAMPLES
              nexadb shell
              nexadb shell -e 'db.users.insert({name: "Ann", age: 30})' -e 'db.users.find()'
              nexadb shell --database shop setup.nexa
              echo 'db.users.count()' | nexadb shell

            EXIT CODES  0 done, 1 failed, 2 invalid command or request, 3 not found, 4 duplicate or conflict, 5 the node \
            cannot be reached or timed out, 64 usage error.
            """)

    @OptionGroup var node: NodeOptions
    @Option(
        name: [.customShort("e"), .customLong("execute")],
        help: ArgumentHelp("A command to run; may be repeated.", valueName: "command"))
    var commands: [String] = []
    @Option(help: "Initial database. (default: that of the address, else \"default\")") var database: String?
    @Option(
        name: [.customShort("m"), .customLong("mode"), .customLong("format")],
        help: "Output format. (default: json at a terminal, else jsonl)")
    var mode: OutputMode?
    @Flag(help: "Print the duration of each command.") var timer = false
    /// Names the default.
    @Flag(help: .private) var keepTypes = false
    @Argument(
        help: ArgumentHelp(
            "The node as nexadb://[user@]host[:port][/database], and files with commands.", valueName: "address or file"))
    var words: [String] = []

    func run() throws {
        // The node would use its default database for an empty name, but an empty name is probably a variable that is not set.
        guard database != "" else { throw ValidationError("--database is empty: name a database, or leave the option out") }
        try ToolExit.guarded {
            let (address, files) = try addressAndFiles()
            // Before connecting: an address without its scheme must not reach the default node.
            let texts = commands + (try files.map(ScriptCheck.read))
            let isPrompted = commands.isEmpty && files.isEmpty && Console.isInputTerminal
            var target = try ShellTarget(address: address, node)
            target.options = target.options.askingForPassword()
            for warning in target.warnings { Console.note("note: " + warning) }
            let connection = try target.open()
            var session = ShellSession(
                connection, results: Results(mode: mode ?? (Console.isOutputTerminal ? .json : .jsonl)),
                database: database ?? target.database ?? "default", reads: target.reads,
                findLimit: isPrompted ? ShellSession.page : nil)
            session.isTimed = timer
            if isPrompted {
                greet(try connection.usable())
                var conversation = Conversation(session, target)
                return conversation.run()
            }
            var check = ScriptCheck()
            // A failed `get` ends a script without having aborted its transaction.
            defer { session.failTransaction() }
            if !texts.isEmpty {
                let scripts: [[ShellCommand]] = try texts.map { try check.parse($0) }
                for (script, text) in zip(scripts, texts) where try !session.execute(script, from: text) { break }
            } else {
                try check.parseStandardInput()
                while let text = StatementLines.next(from: { readLine() }), try session.execute(text) {}
            }
            try session.finish()
        }
    }

    private func addressAndFiles() throws -> (address: String?, files: [String]) {
        let addresses = words.filter { $0.hasPrefix("nexadb://") || $0.hasPrefix("nexadbs://") }
        guard addresses.count <= 1 else { throw ValidationError("more than one address") }
        return (addresses.first, words.filter { !addresses.contains($0) })
    }

    private func greet(_ connection: ClientConnection) {
        let info = connection.serverInfo
        let name = [info["server"]?.stringValue, info["version"]?.stringValue].compactMap { $0 }.joined(separator: " ")
        let node = TerminalText.visible(name.isEmpty ? "a node" : name)
        Console.note("connected to \(node) at \(connection.endpoint); help shows the commands, Tab completes them")
    }
}

extension OutputMode: ExpressibleByArgument {
    /// Also accepts the earlier names of a mode.
    package init?(argument: String) { self.init(argument) }
}
