import ArgumentParser
import NexaTools

@main
struct NexaDB: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "nexadb", abstract: "A replicated document database node: server, shell and tools in one binary.",
        version: VersionText.lines.joined(separator: "\n"),
        subcommands: [Serve.self] + Tools.commands)

    static func main() async { await execute(Array(CommandLine.arguments.dropFirst())) }

    /// Separate from `main`, which is isolated to the main actor, as the commands are not.
    private static func execute(_ arguments: [String]) async {
        do {
            var command: any ParsableCommand = try await asyncParseAsRoot(arguments)
            // The arguments of a container follow those of its entry point, and override them.
            if !(command is Serve) { try RepeatedOptions.check(arguments, of: type(of: command)) }
            if var asynchronous = command as? any AsyncParsableCommand {
                try await asynchronous.run()
            } else {
                try command.run()
            }
        } catch {
            exit(withError: error)
        }
    }
}
