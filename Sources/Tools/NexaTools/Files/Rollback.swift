import ArgumentParser
import NexaStorage
import NexaSystem
import NexaWire

/// `nexadb rollback`: shows the records that were removed from a node's log when it joined a new leader.
struct Rollback: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Show the writes that a node rolled back when it followed a new leader.",
        discussion: """
            A former leader may have writes that were never replicated. When it rejoins, they are truncated from its log \
            and saved in DIR/rollback, one file per rollback. These commands only read the files, and work while the \
            node runs. See docs/reference/formats/rollback.md.

            EXIT CODES  0 done, 1 a file is corrupt, 2 it cannot be read.
            """,
        subcommands: [RollbackList.self, RollbackExport.self])
}

/// `nexadb rollback list DIR`.
struct RollbackList: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "list", abstract: "List the rollback files of a node.",
        discussion: """
            EXAMPLES
              nexadb rollback list ./data
            """)

    @Argument(help: "The data directory of the node.") var directory: String
    @Flag(help: "Print JSON Lines.") var json = false

    func run() throws {
        try RollbackFiles(directory: directory).visit { path, read throws(StorageError) in
            let file = try read { _, _ in }
            if json {
                Console.say(JSONText.write(Self.json(file, path)))
            } else {
                Console.say(
                    "\(Path.name(of: path))  epoch \(file.epoch)  LSN \(file.firstLSN) to \(file.lastLSN)  "
                        + "\(Console.counted(file.recordCount, "record"))  \(Console.bytes(file.recordsByteCount))")
            }
        }
    }

    private static func json(_ file: RollbackFile, _ path: String) -> MessagePackValue {
        [
            "file": .string(Path.name(of: path)), "store": .string(file.storeUUID.description),
            "epoch": .int(Int64(clamping: file.epoch)), "first_lsn": .int(Int64(clamping: file.firstLSN)),
            "last_lsn": .int(Int64(clamping: file.lastLSN)), "records": .int(Int64(clamping: file.recordCount)),
            "bytes": .int(Int64(clamping: file.recordsByteCount)),
            "created": .int(Int64(clamping: file.createdNanoseconds / 1_000_000_000)),
        ]
    }
}

/// The rollback files of a data directory. After a damaged file it continues with the next one.
struct RollbackFiles {
    typealias Visit = (ReplicatedRecord, UnsafeRawBufferPointer) -> Void
    let directory: String
    var only: String?

    func visit(
        _ body: (_ path: String, _ read: (Visit) throws(StorageError) -> RollbackFile) throws(StorageError) -> Void
    ) throws {
        let fileSystem = PosixFileSystem()
        var hasDamage = false
        let paths: [String]
        do throws(StorageError) {
            paths = try RollbackFile.paths(in: StoreLayout(directory: directory), fileSystem: fileSystem)
        } catch {
            Console.complain(error.description)
            throw ToolExit.usage
        }
        guard try fileSystem.exists(directory) else {
            Console.complain("there is no directory \(directory)")
            throw ToolExit.usage
        }
        let layout = StoreLayout(directory: directory)
        guard try [layout.logDirectory, layout.tableDirectory, layout.rollbackDirectory].contains(where: fileSystem.exists) else {
            Console.complain("\(directory) is not the data directory of a node")
            throw ToolExit.usage
        }
        let wanted = paths.filter { only == nil || Path.name(of: $0) == only }
        if let only, wanted.isEmpty {
            Console.complain(
                "\(directory) has no rollback file \(only)"
                    + Console.suggestion(for: only, among: paths.map { Path.name(of: $0) }))
            throw ToolExit.usage
        }
        if wanted.isEmpty { Console.note("nothing was rolled back") }
        for path in wanted {
            do throws(StorageError) {
                try body(path) { visit throws(StorageError) in try RollbackFile.read(path, fileSystem: fileSystem, visit: visit) }
            } catch {
                Console.complain(error.description)
                hasDamage = true
            }
        }
        if hasDamage { throw ToolExit.failed }
    }
}
