import ArgumentParser

/// `nexadb dump`: prints the content of one file of a store.
struct Dump: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Print the contents of a log segment, a table or a manifest.",
        discussion: """
            Prints every record or entry with its offset. Corruption is reported in place and the dump continues after \
            it. Read-only; use the files of a stopped node, or copies with the same names, because the checksums depend \
            on the name.

            EXIT CODES  0 no corruption, 1 corruption was found, 2 the file cannot be read.
            """,
        subcommands: [DumpLog.self, DumpTable.self, DumpManifest.self])
}

/// The file and the output format, for all dump commands.
struct DumpOptions: ParsableArguments {
    @Argument(help: "The file.") var file: String
    @Flag(help: "Print JSON Lines.") var json = false
}
