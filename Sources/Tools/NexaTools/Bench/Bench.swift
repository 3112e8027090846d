import ArgumentParser

/// `nexadb bench`: the load generator for servers (the default), and benchmarks of only the storage engine or only the document
/// layer.
struct Bench: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Benchmark a server, the storage engine or the document layer.",
        subcommands: [ServerBench.self, EngineBench.self, DocumentsBench.self],
        defaultSubcommand: ServerBench.self)
}
