import ArgumentParser
import Glibc
import NexaBlockingClient
import NexaTransfer
import NexaWire

/// `nexadb import`: reads files into a collection.
struct Import: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Load a file into a collection: JSON, CSV, Excel, BSON, MessagePack or vectors.",
        discussion: """
            Documents are written in batches over several connections, with the node's default durability. Order is \
            preserved only among records with the same _id. Input compressed with gzip or zstd is decompressed. With --mode \
            insert, a record without _id gets one. After a kill, Ctrl-C or a failure the same command resumes from the \
            checkpoint in FILE.import-state, and no record is written twice. See docs/using/import-export.md.

            EXAMPLES
              nexadb import users users.jsonl
              nexadb import users users.csv --types age=int,joined=date --id-field email
              nexadb import users users.jsonl --index email --index city,-age
              nexadb import pictures embeddings.npy --vector-index vector
              nexadb import prices Preise.csv --infer-types --header-row 3 --skip-rows 4,120
              nexadb import prices prices.xlsx --sheet 2026
              nexadb import users dump/shop/users.bson.gz
              xzcat users.jsonl.xz | nexadb import users - --format jsonl
              nexadb import users users.jsonl --mode upsert --on-error continue --rejects rejected.jsonl

            EXIT CODES  0 done, 1 records were rejected, a part of a dump was not restored, or the import stopped, \
            2 invalid input or request, 4 an index \
            conflicts with the documents or with another index, 5 the node cannot be reached or is overloaded.
            """)

    @OptionGroup var node: NodeOptions
    @Argument(help: "Collection to write to.") var collection: String
    @Argument(help: ArgumentHelp("File to read; - for standard input.", valueName: "file")) var file: String
    @Option(help: "Database of the collection.") var database = "default"
    @Option(help: "Input format. (default: by file extension)") var format: ImportFormat?
    @Option(
        help: "insert: new documents only; upsert: fields replace those of a document that exists; replace: the whole document.")
    var mode: ImportMode = .insert
    @Option(help: ArgumentHelp("Field whose value becomes the _id.", valueName: "field")) var idField: String?
    /// Both name the default.
    @Flag(help: .hidden) var keepTypes: Bool = false
    @Flag(help: .hidden) var keepSubtypes: Bool = false
    @Flag(help: "Tables and vectors: do not match the text of an id to an integer, UUID or ObjectId, nor the reverse.")
    var exactIds = false

    @Option(
        help: ArgumentHelp(
            "JSON: path of the documents within the top-level object or each record; . for the objects themselves.",
            valueName: "name.name"))
    var records: String?

    @OptionGroup(title: "TEXT AND TABLES") var text: TextOptions
    @OptionGroup(title: "VECTORS") var vectors: VectorOptions

    @Option(help: ArgumentHelp("On a rejected record: stop or continue.", discussion: "continue with --rejects."))
    var onError: ImportPlan.OnError?
    @Option(help: ArgumentHelp("Write rejected records to this file, and the reasons to FILE.reasons.", valueName: "file"))
    var rejects: String?
    @Flag(help: "Validate the input without writing to the node.") var dryRun = false
    @Flag(help: "Replace the collection, with its indexes and validator, in one step once the whole import has succeeded.")
    var dropCollection = false

    @Option(
        help: ArgumentHelp(
            "Create an index after the import: a field, or several as in a,-b. May be repeated.", valueName: "fields"))
    var index: [ImportIndex] = []
    @Flag(help: "bson: do not create the indexes in the dump's .metadata.json.") var noIndexRestore = false

    @Option(help: ArgumentHelp("Checkpoint file. (default: FILE.import-state)", valueName: "file")) var state: String?
    @Flag(help: "Keep no checkpoint: the import cannot be resumed.") var noState = false
    @Flag(help: "Ignore the checkpoint and start over.") var restart = false
    @Flag(help: "Resume even if the collection lacks documents that an earlier run wrote.") var forceResume: Bool = false
    @Option(help: "Seconds to retry while the node is unreachable or overloaded.") var retryFor: Double = 60

    @Option(help: "Connections, each with a thread.") var connections = 4
    @Option(help: "Documents per batch.") var batchSize = 500
    @Option(help: "Batch size in bytes of input.") var batchBytes = 1 << 20
    @Option(help: "disk or os. (default: the node's setting)") var durability: Durability?
    @Option(help: "Nodes that must acknowledge each batch: a number or majority. (default: the node's setting)")
    var writeConcern: String?

    @Flag(help: "Report progress every few seconds, even if stderr is not a terminal.") var progress = false
    @Flag(help: "Show no progress.") var quiet = false
    @Flag(help: "Print the summary as JSON.") var json = false

    enum Durability: String, ExpressibleByArgument, CaseIterable { case disk, os }

    func validate() throws {
        guard (1...100_000).contains(batchSize) else { throw ValidationError("--batch-size is 1 to 100,000") }
        guard (1_024...64 << 20).contains(batchBytes) else { throw ValidationError("--batch-bytes is 1,024 to 67,108,864") }
        guard (1...64).contains(connections) else { throw ValidationError("--connections is 1 to 64") }
        guard retryFor >= 0 && retryFor <= 86_400 else { throw ValidationError("--retry-for is 0 to 86,400 seconds") }
        if state != nil && noState { throw ValidationError("--state and --no-state are mutually exclusive") }
        if restart && forceResume { throw ValidationError("--restart and --force-resume are mutually exclusive") }
        if dropCollection && forceResume {
            throw ValidationError("--drop-collection and --force-resume are mutually exclusive")
        }
        if noState && forceResume { throw ValidationError("--no-state and --force-resume are mutually exclusive") }
        if progress && quiet { throw ValidationError("--progress and --quiet are mutually exclusive") }
        if rejects != nil && onError == .stop { throw ValidationError("--rejects goes with --on-error continue") }
        _ = try plan()
    }

    func run() throws {
        let importer = try begin()
        let (catalog, omissions) = try guarded { try plannedCatalog(importer) }
        try guarded { try importer.checkTarget() }
        try guarded { try checkPermissions(importer, catalog) }
        let signals = StopSignals()
        if !importer.remarks.isEmpty {
            Console.note("reading \(file == "-" ? "standard input" : file) \(importer.remarks.joined(separator: ", "))")
        }
        if let note = importer.note { Console.note(note) }
        for omission in omissions { Console.note("not restored: \(omission)") }
        if replaces { try guarded { try Self.requireNone(omissions) } }
        for field in importer.columns.isEmpty ? [] : catalog.indexes.flatMap({ $0.fields(missingFrom: importer.columns) }) {
            Console.note(
                "warning: no column has the indexed field '\(field)'" + Console.suggestion(for: field, among: importer.columns))
        }
        if let position = importer.resumed {
            Console.note("resuming at record \(Console.grouped(position.record)) from an earlier run")
        }
        let line = ProgressLine(isWanted: progress, isQuiet: quiet)
        var summary = try guarded {
            try importer.run { progress in
                line.show(progress)
                return !signals.isRaised
            }
        }
        var unbuilt: [String] = []
        var dropped: CollectionCatalog?
        if case .complete = summary.end, !dryRun {
            do throws(TransferError) {
                try make(catalog, line, importer, summary.progress.counts, unbuilt: &unbuilt)
                if replaces {
                    try Self.requireNone(unbuilt)
                    guard !signals.isRaised else { throw .interrupted }
                    dropped = try importer.replace()
                } else {
                    importer.complete()
                }
                summary.isResumable = false
            } catch {
                if case .interrupted = error { summary.end = .stopped } else { summary.end = .failed(error) }
            }
        }
        line.clear()
        for note in dropped?.dropNotes ?? [] { Console.note(note) }
        if replaces && dropped == nil { abandonReplacement(importer, &summary) }
        for warning in importer.warnings { Console.note(warning) }
        if let rejects, summary.progress.counts.rejected > 0, try plan().input.kind == .xlsx {
            let options: String = text.csvOptions(dateColumns: importer.dateColumns)
            Console.note("\(rejects) is CSV; to keep the types of the cells, import it with: \(options)")
        }
        for omission in unbuilt { Console.note("not restored: \(omission)") }
        try finish(summary, omissions + unbuilt)
    }

    private var replaces: Bool { dropCollection && !dryRun }

    private func checkPermissions(_ importer: Importer, _ catalog: ImportCatalog) throws(TransferError) {
        do throws(TransferError) {
            try importer.checkPermissions(changesCatalog: !catalog.isEmpty)
        } catch {
            if case .client(let cause) = error, cause.code == "FORBIDDEN" {
                Console.note(
                    "nothing was written: --drop-collection, --index, --vector-index and a dump's indexes and validator "
                        + "(see --no-index-restore) need the write permission")
            }
            throw error
        }
    }

    private static func requireNone(_ omissions: [String]) throws(TransferError) {
        guard !omissions.isEmpty else { return }
        throw .incomplete(
            "not all indexes and options of the dump can be restored: remove those from its metadata, or pass --no-index-restore")
    }

    private func abandonReplacement(_ importer: Importer, _ summary: inout ImportSummary) {
        Console.note(
            importer.mayHaveReplaced ? "it is unknown whether the collection was replaced" : "the collection was not replaced")
        do throws(TransferError) {
            try importer.abandonReplacement(&summary)
            if summary.isResumable { Console.note("the documents so far are in \(importer.collection)") }
        } catch {
            Console.note("\(importer.collection) remains until the next import with --drop-collection: \(error.description)")
        }
    }

    /// The indexes to create, checked as the node will check them, a dump's validator, and what it has that is not restored.
    private func plannedCatalog(_ importer: Importer) throws -> (catalog: ImportCatalog, omissions: [String]) {
        let rows: VectorRows? = importer.vectorRows
        let field = vectors.field ?? "vector"
        let given = index + vectors.vectorIndex.map { $0.index(dimensions: $0.field == field ? rows?.dimensions : nil) }
        let named: [ImportIndex] = try given.map { try $0.resolved(among: importer.columns) }
        for index in named {
            if let objection = index.objection { throw TransferError.unusable("index '\(index.text)': \(objection)") }
        }
        guard try plan().input.kind == .bson, !noIndexRestore else { return (ImportCatalog(indexes: named), []) }
        guard let metadata = try DumpMetadata.read(beside: file) else {
            let place = DumpMetadata.paths(beside: file).first ?? ".metadata.json beside the input"
            Console.note("the dump has no indexes: there is no \(place)")
            return (ImportCatalog(indexes: named), [])
        }
        var catalog = ImportCatalog(
            indexes: metadata.indexes.map { ImportIndex($0.name, request: $0.request) },
            validator: metadata.validation.map(ImportValidator.init))
        let refused = catalog.removeInvalid()
        catalog.indexes += named
        return (catalog, metadata.omissions + refused)
    }

    /// Creates the indexes after the import: this way they are built in one pass and do not slow
    /// down the writes. A replacement is checked as late as its documents can be counted.
    private func make(
        _ catalog: ImportCatalog, _ line: ProgressLine, _ importer: Importer, _ counts: ImportCounts, unbuilt: inout [String]
    ) throws(TransferError) {
        if replaces && counts.rejected > 0 { throw .incomplete("--drop-collection needs an input without rejected records") }
        guard !catalog.isEmpty else { return try importer.checkReplacement(counts) }
        let connection: FailoverConnection
        do throws(ClientError) {
            connection = try FailoverConnection(importer.topology, readsFromLeader: true)
        } catch {
            throw .client(error)
        }
        try catalog.create(database, importer.collection, over: connection, line, omissions: &unbuilt) {
            () throws(TransferError) in try importer.checkReplacement(counts)
        }
    }

    private func begin() throws -> Importer {
        var plan = try plan()
        return try ToolExit.answering {
            try guarded {
                try vectors.readIDs(into: &plan.input)
                return try Importer(plan, node.endpoint(), node.clientOptions(name: "nexadb-import"), isDryRun: dryRun)
            }
        }
    }

    private func guarded<R>(_ body: () throws -> R) throws -> R {
        do {
            return try body()
        } catch let error as TransferError {
            Console.complain(error.description)
            throw ToolExit.code(for: error)
        }
    }

    // MARK: Options

    private func plan() throws -> ImportPlan {
        // Excel saves "Unicode text" as .txt. The first rows show whether the file is a table.
        let isText = format == nil && ImportFormat.uncompressedName(file).lowercased().hasSuffix(".txt")
        guard let kind = format ?? ImportFormat(fileName: file) ?? (isText ? .csv : nil) else {
            if let objection = FileKind.objection(path: file) { throw ValidationError("\(file): \(objection)") }
            throw ValidationError("cannot infer the format from the name '\(file)': pass --format")
        }
        if noIndexRestore && kind != .bson { throw ValidationError("--no-index-restore is for bson") }
        var input = InputPlan(path: file, format: kind)
        let format = input.format
        if keepTypes && idField == nil && ![.json, .jsonl, .geojson, .bson].contains(kind) {
            throw ValidationError("--keep-types is for json, jsonl, bson and --id-field; give the types of columns with --types")
        }
        if keepSubtypes && ![.json, .jsonl, .geojson, .bson].contains(kind) {
            throw ValidationError("--keep-subtypes is for json, jsonl and bson")
        }
        input.mustHaveColumns = isText
        input.cells.isUpsert = mode == .upsert
        try text.apply(to: &input, idField: idField)
        try vectors.apply(to: &input)
        if format.isVectors && (rejects != nil || idField != nil) {
            throw ValidationError("--rejects and --id-field are for records with names; npy and fvecs take --ids")
        }
        if let records {
            guard format == .json || format == .jsonl else { throw ValidationError("--records is for json and jsonl") }
            input.records = records == "." ? [] : records.split(separator: ".", omittingEmptySubsequences: false).map(String.init)
        }
        var plan = ImportPlan(input: input, collection: collection)
        plan.database = database
        plan.mode = mode
        plan.idField = idField
        plan.hasExactIDs = exactIds
        plan.durability = durability?.rawValue
        plan.writeConcern = try concern()
        plan.limits.records = batchSize
        plan.limits.bytes = batchBytes
        plan.connections = connections
        plan.onError = onError ?? (rejects == nil ? .stop : .continue)
        plan.rejectsPath = rejects
        // There is no place for a file beside an inherited descriptor, such as that of `<(command)`.
        let isInherited: Bool =
            file == "-" || file == "/dev/stdin" || file.hasPrefix("/dev/fd/") || file.hasPrefix("/proc/self/fd/")
        plan.forcesResume = forceResume
        plan.statePath = noState ? nil : state ?? (isInherited ? nil : file + ".import-state")
        plan.startsAgain = restart
        plan.dropsCollection = dropCollection
        plan.retrySeconds = retryFor
        return plan
    }

    private func concern() throws -> ImportPlan.WriteConcern? {
        guard let writeConcern else { return nil }
        if writeConcern == "majority" { return .majority }
        guard let count = Int(writeConcern), (1...64).contains(count) else {
            throw ValidationError("--write-concern is 1 to 64, or majority")
        }
        return .nodes(count)
    }

    // MARK: The end

    private func finish(_ summary: ImportSummary, _ omissions: [String]) throws {
        let report = ImportReport(summary, isDryRun: dryRun, omissions: omissions)
        defer {
            if summary.endedInCheck { Console.note("nothing was written") }
        }
        if onError == .continue || rejects != nil || dryRun {
            for reject in summary.rejects { Console.note(reject.description) }
            let more = summary.progress.counts.rejected - summary.progress.countsBefore.rejected - UInt64(summary.rejects.count)
            if more > 0 { Console.note("... and \(Console.grouped(more)) more") }
        }
        if json { Console.say(report.json) } else { Console.say(report.text) }
        switch summary.end {
        case .complete:
            if !omissions.isEmpty { Console.complain("not all indexes and options of the dump can be restored") }
            if summary.progress.counts.rejected > 0 || !omissions.isEmpty { throw ToolExit.failed }
        case .stopped:
            if summary.isResumable { Console.note("the same command resumes from here") }
            throw ToolExit.failed
        case .failed(let error):
            Console.complain(error.description)
            if case .refused = error, !dropCollection {
                Console.note("--on-error continue skips such records, --rejects FILE keeps them")
            }
            if summary.isResumable { Console.note(Self.resumeNote(after: error)) }
            throw ToolExit.code(for: error)
        }
    }

    private static func resumeNote(after error: TransferError) -> String {
        switch error {
        case .refused: "with one of these options the import resumes here; a corrected input needs --restart"
        case .unusable: "the position is saved; a corrected input needs --restart"
        case .system, .client, .incomplete, .interrupted: "once the cause is removed, the same command resumes from here"
        }
    }
}

extension ImportFormat: ExpressibleByArgument {}
extension ImportMode: ExpressibleByArgument {}
extension ImportPlan.OnError: ExpressibleByArgument {}
