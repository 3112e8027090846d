import ArgumentParser
import NexaCluster
import NexaShell
import NexaStorage
import NexaSystem
import NexaWire

/// `nexadb check DIR`: reads every byte of the files of a stopped node.
struct Check: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Check the files of a stopped node for corruption.",
        discussion: """
            Checks the manifest; each table against its manifest entry (block checksums, key order, index, filter, \
            counts, digest); and each log record, by the rules of recovery, which distinguish a torn tail from lost \
            data. All corruption is listed with file and offset. If there is none, all index entries are checked against \
            the documents. Read-only.

            --salvage-log is the last resort for a corrupt log when there is no backup and no replica: it truncates the log at \
            the corruption, so that the store opens. Later records, acknowledged or not, are moved to .lost files.

            The node must be stopped: the check takes the store's lock. The files may be read-only.

            EXAMPLES
              nexadb check ./data
              nexadb check --json ./data > report.json

            EXIT CODES  0 no corruption, 1 corruption was found, 2 the check could not run (the node is running, no \
            store, no permission).
            """)

    @Argument(help: "The data directory of the node.") var directory: String
    @Flag(help: "Print the report as JSON.") var json = false
    @Flag(help: "Show no progress.") var quiet = false
    @Flag(help: "Do not lock the store: for copies that nothing writes to.") var noLock = false

    @Flag(help: "Truncate a corrupt log at the corruption, so that the store opens.") var salvageLog = false

    func run() throws {
        let check = StoreCheck(layout: StoreLayout(directory: directory), fileSystem: PosixFileSystem())
        let lock = try lockStore(check)
        defer { lock?.release() }
        if salvageLog { try salvage(check) }
        let report = check.run(progress: showProgress)
        if Console.isErrorTerminal && !quiet { ProgressBar.clear() }
        if json {
            Console.say(JSONLayout.pretty(Self.json(report)))
        } else {
            for line in Self.lines(report) { Console.say(line) }
        }
        if !report.damage.isEmpty { throw ToolExit.failed }
    }

    /// Locks the store; nil with --no-lock. Exits if there is no store or another process uses it.
    private func lockStore(_ check: StoreCheck) throws -> (any FileLock)? {
        do {
            guard try check.holdsStore() else {
                Console.complain("\(directory) holds no store: there is no manifest in it")
                throw ToolExit.usage
            }
            if salvageLog { return try check.fileSystem.lockFile(check.layout.lockPath) }
            return noLock ? nil : try PosixFileSystem().lockFileForReading(check.layout.lockPath)
        } catch let error as StorageError {
            var reason = error.description
            if case .locked = error { reason += ": stop the node first, or check a copy of its files" }
            Console.complain(reason)
            throw ToolExit.usage
        }
    }

    private func salvage(_ check: StoreCheck) throws {
        do throws(StorageError) {
            let suspendMember = ClusterDirectory(directory, fileSystem: check.fileSystem).suspendMember
            guard let report = try LogSalvage.run(layout: check.layout, fileSystem: check.fileSystem, willDiscard: suspendMember)
            else {
                return Console.say("the log is intact: nothing was discarded")
            }
            Console.say("truncated the log after LSN \(report.keptLSN): \(report.problem)")
            if report.provenLSN > report.keptLSN {
                Console.say("at least LSN \(report.keptLSN + 1) to \(report.provenLSN) are lost")
            }
            for name in report.setAside { Console.say("set aside \(name)\(LogSalvage.lostSuffix)") }
        } catch {
            Console.complain(error.description)
            throw ToolExit.failed
        }
    }

    private func showProgress(_ progress: VerifyProgress) {
        guard Console.isErrorTerminal && !quiet else { return }
        let percent = progress.totalByteCount > 0 ? progress.checkedByteCount * 100 / progress.totalByteCount : 100
        ProgressBar.draw("checking tables: \(percent) % of \(Console.bytes(progress.totalByteCount))")
    }

    private static func lines(_ report: StoreCheckReport) -> [String] {
        let verified = report.verified
        var lines = [
            "\(Console.counted(verified.tableCount, "table")), \(Console.bytes(verified.tableByteCount)), "
                + Console.counted(verified.entryCount, "entry", "entries"),
            "\(Console.counted(report.segmentCount, "log segment")), \(Console.counted(verified.logRecordCount, "record")) to replay",
        ]
        if report.indexCount > 0 {
            lines.append("\(Console.counted(report.indexCount, "index", "indexes")) checked against their documents")
        }
        lines += report.remarks
        lines += report.damage.map { "DAMAGE " + $0 }
        lines.append(report.damage.isEmpty ? "ok: no corruption found" : "\(report.damage.count) places are damaged")
        return lines
    }

    private static func json(_ report: StoreCheckReport) -> MessagePackValue {
        let verified = report.verified
        return [
            "ok": .bool(report.damage.isEmpty), "tables": .int(Int64(verified.tableCount)),
            "table_bytes": .int(Int64(clamping: verified.tableByteCount)), "entries": .int(Int64(clamping: verified.entryCount)),
            "indexes": .int(Int64(report.indexCount)),
            "log_segments": .int(Int64(report.segmentCount)), "log_records": .int(Int64(verified.logRecordCount)),
            "remarks": .array(report.remarks.map { .string($0) }), "damage": .array(report.damage.map { .string($0) }),
        ]
    }
}
