import ArgumentParser

/// The subcommands other than `serve`. They need no module of the server, and so compile in
/// parallel with it.
package enum Tools {
    /// In the order of `nexadb --help`.
    package static let commands: [any ParsableCommand.Type] = [
        WitnessCommand.self, UserCommand.self, Limits.self, Ping.self, Status.self, Ops.self, Slow.self, Top.self,
        Compact.self, Watch.self, Promote.self, Switch.self, Resync.self, Cluster.self, Move.self, DirectoryCommand.self,
        Shell.self,
        Demo.self, BackupCommand.self, Import.self, Export.self, Bench.self, Check.self, Dump.self,
        Rollback.self, Doctor.self,
    ]
}
