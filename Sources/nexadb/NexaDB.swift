import ArgumentParser

@main
struct NexaDB: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "nexadb", abstract: "A replicated document database node: server, shell and tools in one binary.",
        version: VersionText.lines.joined(separator: "\n"),
        subcommands: [
            Serve.self, WitnessCommand.self, UserCommand.self, Ping.self, Status.self, Ops.self, Slow.self, Top.self,
            Compact.self, Watch.self, Promote.self, Switch.self,
            Resync.self, Cluster.self, Shell.self,
            Demo.self, BackupCommand.self, Import.self, Export.self, Bench.self,
            Check.self,
            Dump.self, Rollback.self, Doctor.self,
        ])
}
