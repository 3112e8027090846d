import ArgumentParser
import NexaBackup
import NexaDocumentModel
import NexaObjectStore
import NexaSystem

/// The path of a directory, without a slash at its end.
struct DirectoryPath: ExpressibleByArgument {
    var path: String

    init?(argument: String) {
        guard !argument.isEmpty else { return nil }
        path = argument
        while path.count > 1, path.hasSuffix("/") { path.removeLast() }
    }
}

/// The first argument of every backup command.
struct RepositoryOptions: ParsableArguments {
    @Argument(help: ArgumentHelp("Backup repository: a directory or s3://BUCKET/PATH.", valueName: "directory"))
    var directory: DirectoryPath
    @Option(help: ArgumentHelp("File with the repository's encryption key (also NEXADB_BACKUP_KEY_FILE).", valueName: "file"))
    var keyFile: String?

    func store() throws(BackupError) -> any ObjectStore {
        let keyFile: String? = keyFile ?? NodeOptions.environment("NEXADB_BACKUP_KEY_FILE").flatMap { $0 == "off" ? nil : $0 }
        let store: any ObjectStore = try BackupRepository.store(at: directory.path, ObjectStores.Options(keyFile: keyFile))
        StopSignals.whenRaised { store.cancel() }
        return store
    }

    /// Opens the repository, which must have the backups `names`.
    func open(with names: [BackupName] = []) throws(BackupError) -> BackupRepository {
        let repository: BackupRepository = try BackupRepository.open(try store())
        let known: [BackupName] = names.isEmpty ? [] : try repository.names()
        if let name = names.first(where: { !known.contains($0) }) {
            let suggestion: String = Console.suggestion(for: name.text, among: known.map(\.text))
            throw .missing("there is no backup \(name) in \(repository.location)" + suggestion)
        }
        return repository
    }
}

/// Where the WAL comes from.
struct LogOptions: ParsableArguments {
    @Option(help: ArgumentHelp("Also read a node's own WAL: its data directory, or a copy of its wal/.", valueName: "data-dir"))
    var logFrom: DirectoryPath?
    @Option(help: "Use the timeline with this epoch, if restores have left several.") var epoch: UInt64?

    func local() throws(BackupError) -> LocalLog? {
        try logFrom.map { directory throws(BackupError) in try LocalLog(directory.path, fileSystem: PosixFileSystem()) }
    }

    /// Reads the value of a time option.
    static func time(_ text: String, of option: String) throws -> Int64 {
        do throws(BackupError) {
            return try Moment.parse(text, now: WallClock.system.microseconds())
        } catch {
            throw ValidationError("\(option): \(error)")
        }
    }
}
