import ArgumentParser
import NexaBackup
import NexaBlockingClient
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire

/// `nexadb backup restore --into`: restores in a scratch directory, and copies from there.
struct OnlineRestore: ParsableArguments {
    @Option(help: ArgumentHelp("The name under which the collection, or else the database, is restored.", valueName: "name"))
    var into: String?
    @Option(help: ArgumentHelp("The database of the --into collection. (default: the same)", valueName: "name"))
    var intoDatabase: String?
    @Flag(help: "The target may exist: add the documents whose _id it lacks, and change no others.")
    var missingOnly: Bool = false
    @Flag(help: "Leave out TTL indexes, which would delete what has expired since.")
    var noTtl: Bool = false
    @Option(help: ArgumentHelp("Needs room for the selected documents. (default: $TMPDIR or /var/tmp)", valueName: "directory"))
    var scratchDir: DirectoryPath?
    @Option(help: "Nodes that must acknowledge each write: a number or majority. (default: majority)")
    var writeConcern: String?
    @OptionGroup var node: NodeOptions

    /// - Parameter isNamed: a backup is named, which may be that of one database.
    func check(_ selection: Selection?, isNamed: Bool) throws {
        guard into != nil else {
            if intoDatabase != nil || missingOnly || noTtl || writeConcern != nil || scratchDir != nil || node.host != nil
                || node.port != nil
            {
                throw ValidationError(
                    "--into-database, --missing-only, --no-ttl, --write-concern, --scratch-dir, --host and --port need --into")
            }
            let logIn: LogInOptions = node.logIn
            if [logIn.user, logIn.passwordFile, logIn.tlsCa, logIn.tlsCert, logIn.tlsKey].contains(where: { $0 != nil })
                || logIn.tls || logIn.tlsInsecure
            {
                throw ValidationError("--user, --password-file and the TLS options need --into")
            }
            return
        }
        guard selection != nil || isNamed else { throw ValidationError("--into needs --collection or --database") }
        if intoDatabase != nil, selection?.collection == nil { throw ValidationError("--into-database needs --collection") }
    }

    func topology() throws -> Topology {
        let features: [String] = ["op_id", "restore", "import"]
        let options: ClientConnection.Options = try node.clientOptions(name: "nexadb-restore", features: features)
        return Topology([try node.endpoint()], options)
    }

    /// - Parameter position: identifies the state that `restore` writes.
    func run(
        _ source: Selection, at position: String, _ topology: Topology, _ signals: StopSignals, showsProgress: Bool, json: Bool,
        restore: (String) throws -> BackupRestore.Outcome
    ) throws {
        let target: Selection =
            source.collection == nil
            ? Selection(database: into!, collection: nil) : Selection(database: intoDatabase ?? source.database, collection: into)
        let configured: FailoverConnection = try FailoverConnection(topology, readsFromLeader: true, notify: Console.note)
        // A new database goes to the cluster of its original, so that the two can be swapped.
        let connection: FailoverConnection = configured.hasDirectory ? try configured.locate(source.database) : configured
        var copy: CollectionCopy = try CollectionCopy(
            source, at: "\(position) \(noTtl)", to: target, over: connection, addsMissing: missingOnly)
        copy.createsTTLIndexes = !noTtl
        if let writeConcern { copy.writeConcern = Int64(writeConcern).map { .int($0) } ?? .string(writeConcern) }
        let directory: ScratchDirectory = try ScratchDirectory(in: scratchDir)
        defer { withExtendedLifetime(directory) {} }
        let scratch: String = directory.path
        let restored: BackupRestore.Outcome = try restore(scratch)
        // A clock that was ahead must not expire anything early.
        if !noTtl { copy.expiryTime = min(restored.time ?? restored.manifest.createdAt, WallClock.system.microseconds()) }
        let engine: Engine = try BackupError.storing { () throws(StorageError) in
            try Engine.open(directory: scratch, fileSystem: PosixFileSystem(), options: .documents(memoryByteCount: 64 << 20))
        }
        defer { IOErrorLog.attempt("closing the store", engine.close) }
        let (line, start): (ProgressLine, ContinuousClock.Instant) = (ProgressLine(isWanted: showsProgress), .now)
        defer { line.clear() }
        do throws(BackupError) {
            try copy.run(from: engine) { state throws(BackupError) in
                if signals.isRaised { throw .interrupted }
                let text: String = "copying: \(Console.counted(state.documentCount + state.presentCount, "document"))"
                line.show(at: (.now - start) / .seconds(1), share: nil, text: text)
            }
        } catch {
            line.clear()
            if copy.outcome.documentCount > 0, ToolExit.code(for: error) != ToolExit.conflict {
                Console.complain("the restore into \(target) is incomplete: repeat the command")
            }
            throw error
        }
        line.clear()
        try show(copy.outcome, restored, "\(source) at \(restored.position) into \(target)", json: json)
    }

    private func show(_ copied: CollectionCopy.Outcome, _ restored: BackupRestore.Outcome, _ what: String, json: Bool) throws {
        if json {
            let skipped: [MessagePackValue] = copied.skipped.map {
                ["collection": .string($0.collection), "id": .string($0.id), "reason": .string($0.reason)]
            }
            let counts: [MessagePackValue.Entry] = [
                .init("collections", .int(Int64(copied.collectionCount))), .init("indexes", .int(Int64(copied.indexCount))),
                .init("documents", .uint(copied.documentCount)), .init("present", .uint(copied.presentCount)),
                .init("rejected", .uint(copied.rejectedCount)), .init("skipped", .array(skipped)),
                .init("notes", .array(copied.notes.map { .string($0) })),
            ]
            Console.say(JSONText.write(.map(restored.value + counts)))
        } else {
            let rest: String =
                missingOnly || copied.presentCount > 0
                ? "\(Console.grouped(copied.presentCount)) were present"
                : Console.counted(copied.indexCount, "index", "indexes")
            Console.say("restored \(what): \(Console.counted(copied.documentCount, "document")), \(rest)")
        }
        for note in copied.notes { Console.note(note) }
        if let refusal = copied.limitsRefusal { Console.complain("the limits of the database were not restored: \(refusal)") }
        guard copied.rejectedCount > 0 else {
            if copied.limitsRefusal != nil { throw ToolExit.conflict }
            return
        }
        for each in copied.skipped.prefix(10) { Console.note("skipped '\(each.id)' of \(each.collection): \(each.reason)") }
        let unique: String =
            copied.duplicateCount > 0 ? "; a unique index rejected \(Console.grouped(copied.duplicateCount))" : ""
        Console.complain("\(Console.counted(copied.rejectedCount, "document was", "documents were")) not restored\(unique)")
        throw ToolExit.conflict
    }
}
