import ArgumentParser
import Glibc
import NexaBackup
import NexaBlockingClient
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
    @Option(help: ArgumentHelp("Needs room for the whole store. (default: $TMPDIR or /var/tmp)", valueName: "directory"))
    var scratchDir: DirectoryPath?
    @OptionGroup var node: NodeOptions

    func check(_ selection: Selection?) throws {
        guard into != nil else {
            if intoDatabase != nil || missingOnly || noTtl || scratchDir != nil || node.host != nil || node.port != nil {
                throw ValidationError("--into-database, --missing-only, --no-ttl, --scratch-dir, --host and --port need --into")
            }
            return
        }
        guard let selection else { throw ValidationError("--into needs --collection or --database") }
        if intoDatabase != nil, selection.collection == nil { throw ValidationError("--into-database needs --collection") }
    }

    func run(
        _ source: Selection, _ signals: StopSignals, showsProgress: Bool, json: Bool,
        restore: (String) throws -> BackupRestore.Outcome
    ) throws {
        let target: Selection =
            source.collection == nil
            ? Selection(database: into!, collection: nil) : Selection(database: intoDatabase ?? source.database, collection: into)
        var options: ClientConnection.Options = try node.clientOptions(name: "nexadb-restore", features: ["op_id"])
        // In the plain dialect, a field `id` has a meaning of its own.
        options.dialect = "envelope"
        let connection: FailoverConnection = try FailoverConnection(
            Topology([try node.endpoint()], options), notify: Console.note)
        var copy: CollectionCopy = try CollectionCopy(source, to: target, over: connection, addsMissing: missingOnly)
        copy.createsTTLIndexes = !noTtl
        let scratch: String = try makeScratchDirectory()
        defer { FileTree.remove(scratch) }
        let restored: BackupRestore.Outcome = try restore(scratch)
        let engine: Engine = try BackupError.storing { () throws(StorageError) in
            try Engine.open(directory: scratch, fileSystem: PosixFileSystem(), options: .documents(memoryByteCount: 64 << 20))
        }
        defer { try? engine.close() }
        let (line, start): (ProgressLine, ContinuousClock.Instant) = (ProgressLine(isWanted: showsProgress), .now)
        defer { line.clear() }
        do throws(BackupError) {
            try copy.run(from: engine) { state throws(BackupError) in
                if signals.isRaised { throw .interrupted }
                let text: String = "copying: \(Console.grouped(state.documentCount + state.presentCount)) documents"
                line.show(at: (.now - start) / .seconds(1), share: nil, text: text)
            }
        } catch {
            line.clear()
            if copy.outcome.documentCount > 0 {
                Console.complain(
                    "\(target) is incomplete: \(missingOnly ? "repeat the command" : "drop it before you try again")")
            }
            throw error
        }
        line.clear()
        try show(copy.outcome, restored, "\(source) at \(restored.position) into \(target)", json: json)
    }

    private func makeScratchDirectory() throws(BackupError) -> String {
        let parent: String = scratchDir?.path ?? NodeOptions.environment("TMPDIR") ?? "/var/tmp"
        var template: [CChar] = Array((parent + "/nexadb-restore-XXXXXX").utf8CString)
        guard mkdtemp(&template) != nil else {
            throw .refused("no scratch directory can be created in \(parent): \(ClientError.text(of: errno))")
        }
        return String(decoding: template.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }

    private func show(_ copied: CollectionCopy.Outcome, _ restored: BackupRestore.Outcome, _ what: String, json: Bool) throws {
        if json {
            let counts: [MessagePackValue.Entry] = [
                .init("collections", .int(Int64(copied.collectionCount))), .init("indexes", .int(Int64(copied.indexCount))),
                .init("documents", .uint(copied.documentCount)), .init("present", .uint(copied.presentCount)),
                .init("rejected", .uint(copied.rejectedCount)),
            ]
            Console.say(JSONText.write(.map(restored.value + counts)))
        } else {
            let rest: String =
                missingOnly
                ? "\(Console.grouped(copied.presentCount)) were present"
                : "\(copied.indexCount) index\(copied.indexCount == 1 ? "" : "es")"
            Console.say("restored \(what): \(Console.grouped(copied.documentCount)) documents, \(rest)")
        }
        for index in copied.expiringIndexes {
            Console.note("the TTL index \(index) deletes what has expired; --no-ttl leaves it out")
        }
        for index in copied.absentIndexes { Console.note("the index \(index) existed then; --missing-only does not create it") }
        guard let reason = copied.firstRejection else { return }
        Console.complain("a unique index rejected \(Console.grouped(copied.rejectedCount)) documents; the first: \(reason)")
        throw ToolExit.conflict
    }
}
