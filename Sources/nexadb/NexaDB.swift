import ArgumentParser
import NexaTools

@main
struct NexaDB: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "nexadb", abstract: "A replicated document database node: server, shell and tools in one binary.",
        version: VersionText.lines.joined(separator: "\n"),
        subcommands: [Serve.self] + Tools.commands)
}
