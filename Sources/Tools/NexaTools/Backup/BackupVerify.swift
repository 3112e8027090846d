import ArgumentParser
import NexaBackup
import NexaWire

/// `nexadb backup verify DIRECTORY [NAME...]`.
struct BackupVerify: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "verify", abstract: "Verify the integrity of backups.",
        discussion: """
            Checks the size and digest of each file, and the checksums, key order, index and filter of each table, as \
            nexadb check does. Then checks that each backup forms a complete store. Without names, also \
            checks every archived WAL segment, and that none is missing. Read-only.

            EXIT CODES  0 no corruption, 1 corruption was found, 3 no such backup, or none at all.
            """)

    @OptionGroup var repository: RepositoryOptions
    @Argument(help: "Names of backups. (default: all)") var names: [BackupName] = []
    @Flag(help: "Show progress even if stderr is not a terminal.") var progress = false
    @Flag(help: "Print the report as JSON.") var json = false

    func run() throws {
        let signals = StopSignals()
        let report = try ToolExit.backingUp {
            let line = ByteProgress("verifying", isAsked: progress)
            defer { line.end() }
            return try BackupVerification.run(
                repository.open(with: names), names, progress: { line.show($0, of: $1) }, isInterrupted: { signals.isRaised }
            )
        }
        let isEmpty: Bool = report.backupCount == 0 && report.damage.isEmpty
        if json {
            Console.say(
                JSONText.write([
                    "ok": .bool(report.damage.isEmpty && !isEmpty), "backups": .int(Int64(report.backupCount)),
                    "files": .int(Int64(report.objectCount)), "bytes": .uint(report.byteCount),
                    "segments": .int(Int64(report.segmentCount)), "damage": .array(report.damage.map { .string($0) }),
                ]))
        } else if !isEmpty {
            for line in report.damage { Console.say("DAMAGE " + line) }
            let segments: String = report.segmentCount > 0 ? "\(report.segmentCount) WAL segments, " : ""
            let read: String =
                "\(Console.counted(report.backupCount, "backup")), \(Console.counted(report.objectCount, "file")), "
                + "\(segments)\(Console.bytes(report.byteCount)) read"
            Console.say(
                report.damage.isEmpty ? "ok: \(read), no corruption found" : "\(report.damage.count) places are damaged; \(read)")
        }
        for lsn in report.gaps {
            Console.note("the archive has a gap after LSN \(lsn): backup list --windows shows what can be restored")
        }
        if isEmpty {
            Console.complain("\(repository.directory.path.prefix { $0 != "?" }) holds no backup")
            throw ToolExit.notFound
        }
        if !report.damage.isEmpty { throw ToolExit.failed }
    }
}
