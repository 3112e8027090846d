import ArgumentParser
import NexaBlockingClient
import NexaShell
import NexaTransfer
import NexaWire

/// `nexadb export`: writes a collection to a file.
struct Export: ParsableCommand {
    static let configuration = CommandConfiguration(
        abstract: "Write a collection to a file or standard output: JSON lines, JSON, CSV, TSV or MessagePack.",
        discussion: """
            Exports one consistent snapshot. The file is written as FILE.*.partial and renamed when it is complete and \
            synced. JSON Lines and MessagePack round-trip exactly through `nexadb import`. A name that ends in .gz or \
            .zst is compressed. See docs/using/import-export.md.

            EXAMPLES
              nexadb export users users.jsonl
              nexadb export users users.jsonl.zst
              nexadb export users - --filter '{age: {$gte: 18}}' --fields name,address.city
              nexadb export users users.csv --fields _id,name,age

            EXIT CODES  0 done, 1 the export stopped or the file cannot be written, 2 the request is wrong, \
            3 no such collection or database, 5 the node cannot be reached or is overloaded.
            """)

    @OptionGroup var node: NodeOptions
    @Argument(help: "Collection to read.") var collection: String
    @Argument(help: ArgumentHelp("File to write; - for standard output.", valueName: "file")) var file = "-"
    @Option(help: "Database of the collection.") var database = "default"
    @Option(help: "Output format. (default: by file extension, else jsonl)") var format: TransferFormat?
    @Option(help: "Export only matching documents; JSON in the shell's syntax.") var filter: String?
    @Option(
        help: ArgumentHelp("Fields or dotted paths; the columns of CSV and TSV. (default: all fields)", valueName: "a,b.c,..."))
    var fields: String?
    @Option(parsing: .unconditional, help: "Sort order: field, -field, or JSON as in QUERY. (default: _id)") var sort: String?
    @Option(help: "Maximum number of documents.") var limit: Int64?
    @Option(help: "CSV: the field delimiter.") var delimiter: String?
    @Flag(help: "CSV and TSV: write a byte order mark, so that Excel detects UTF-8.") var bom = false
    @Flag(help: "CSV and TSV: write no apostrophe before text that a spreadsheet would evaluate as a formula.")
    var rawCells: Bool = false
    /// Names the default.
    @Flag(name: .customLong("extended-json"), help: .hidden) var extendedJSON: Bool = false
    @Flag(help: "Report progress every few seconds, even if stderr is not a terminal.") var progress = false
    @Flag(help: "Show no progress.") var quiet = false
    @Flag(help: "Print the summary as JSON: on stdout, or on stderr where the documents go to stdout.") var json = false

    func validate() throws {
        if let limit, limit < 0 { throw ValidationError("--limit must not be negative") }
        if progress && quiet { throw ValidationError("--progress and --quiet are mutually exclusive") }
        _ = try plan()
    }

    func run() throws {
        let plan = try plan()
        let isToStdout: Bool = ExportFile.inheritedDescriptor(file) == 1
        let signals = StopSignals()
        let line = ProgressLine(isWanted: progress, isQuiet: quiet || (isToStdout && Console.isOutputTerminal))
        let summary = try ToolExit.answering {
            do {
                return try Exporter.run(plan, node.endpoint(), node.clientOptions(name: "nexadb-export")) {
                    line.clear()
                    if !(json && isToStdout) { Console.note($0) }
                } _: { documents, elapsed in
                    line.show(documents: documents, elapsed: elapsed)
                    return !signals.isRaised
                }
            } catch let error as TransferError {
                line.clear()
                Console.complain(error.description + Self.suggestion(for: error))
                throw ToolExit.code(for: error)
            }
        }
        line.clear()
        let notes: [String] = summary.isStopped ? [] : notes(summary)
        let text = json ? Self.json(summary, notes) : Self.text(summary)
        if isToStdout { Console.note(text) } else { Console.say(text) }
        // Where stderr carries the JSON summary, it carries nothing else.
        if !(json && isToStdout) { for note in notes { Console.note(note) } }
        if summary.isStopped { throw ToolExit.failed }
    }

    private func plan() throws -> ExportPlan {
        let compression: ExportCompression? = ExportCompression(fileName: file)
        let innerName = String(file.dropLast(compression?.rawValue.count ?? 0))
        if format == nil, let ending = [".xlsx", ".bson", ".geojson"].first(where: innerName.lowercased().hasSuffix) {
            throw ValidationError("\(ending) files can be imported, but not exported: use .csv or .jsonl")
        }
        if let ending = [".bz2", ".xz", ".lz4", ".zip", ".zstd", ".gzip"].first(where: file.lowercased().hasSuffix) {
            throw ValidationError("export compresses .gz and .zst, not \(ending)")
        }
        let format = format ?? TransferFormat(fileName: innerName) ?? .jsonl
        guard !format.isVectors else {
            throw ValidationError("npy and fvecs are for import: export to msgpack keeps vectors as bytes")
        }
        var plan = ExportPlan(collection: collection, format: format, path: file)
        plan.database = database
        plan.filter = try Self.parse(filter: filter)
        plan.sort = try sort.map { $0.hasPrefix("{") || $0.hasPrefix("[") ? try Self.json($0, "--sort") : .string($0) }
        plan.limit = limit
        plan.fields = fields?.split(separator: ",", omittingEmptySubsequences: false).map(String.init) ?? []
        if plan.fields.contains("") || Set(plan.fields).count != plan.fields.count {
            throw ValidationError("--fields has a name twice, or an empty one")
        }
        if let delimiter { plan.delimiter = try TextOptions.delimiterByte(delimiter, format) }
        if bom && !format.isDelimited { throw ValidationError("--bom is for csv and tsv") }
        if rawCells && !format.isDelimited { throw ValidationError("--raw-cells is for csv and tsv") }
        if extendedJSON && format != .json && format != .jsonl { throw ValidationError("--extended-json is for json and jsonl") }
        plan.hasByteOrderMark = bom
        plan.hasRawCells = rawCells
        plan.compression = compression
        return plan
    }

    static func parse(filter: String?) throws -> MessagePackValue? { try filter.map { try json($0, "--filter") } }

    private static func json(_ text: String, _ option: String) throws -> MessagePackValue {
        do throws(TextProblem) {
            return try RelaxedJSON.parse(text)
        } catch {
            throw ValidationError("\(option):\n\(error.pointing(into: text))")
        }
    }

    // MARK: The end

    private static func suggestion(for error: TransferError) -> String {
        guard case .client(.refused(let refusal)) = error, let name = refusal.payload["name"]?.stringValue else { return "" }
        return Console.suggestion(for: name, among: refusal.payload["known"]?.arrayValue?.compactMap(\.stringValue) ?? [])
    }

    /// What the file lacks, and where it differs from the documents.
    private func notes(_ summary: ExportSummary) -> [String] {
        var notes: [String] = summary.missingFields.map { "warning: --fields: no exported document has the field '\($0)'" }
        notes += summary.typeNotes
        if summary.formulas > 0 {
            let count: String = Console.grouped(summary.formulas)
            notes.append(
                rawCells
                    ? "warning: cells that a spreadsheet may evaluate as formulas: \(count); import their columns there as text"
                    : "cells with an apostrophe added, so that a spreadsheet does not evaluate them as formulas: \(count); "
                        + "nexadb import removes it, --raw-cells omits it")
        }
        let innerName = String(file.dropLast(ExportCompression(fileName: file)?.rawValue.count ?? 0))
        if format == nil, TransferFormat(fileName: innerName) == nil, innerName.split(separator: "/").last?.contains(".") == true
        {
            notes.append(
                "warning: the file is JSON Lines, because export does not know the ending of '\(file)'; "
                    + "--format chooses jsonl, json, csv, tsv or msgpack")
        }
        notes += summary.catalog.optionNotes("is not exported")
        if !summary.indexes.isEmpty {
            let statements: [String] = summary.indexes.map { CollectionCatalog.statement("CREATE_INDEX", $0) }
            notes.append("indexes are not exported; to recreate them after an import, run in nexadb shell:" + statements.joined())
        }
        return notes
    }

    private static func rate(_ summary: ExportSummary) -> Double {
        Double(summary.documents) / max(summary.elapsed / .seconds(1), 0.001)
    }

    private static func text(_ summary: ExportSummary) -> String {
        "\(summary.isStopped ? "stopped" : "complete"): \(Console.counted(summary.documents, "document")), "
            + "\(Console.bytes(summary.bytes)); \(Console.fixed(summary.elapsed / .seconds(1), 2)) s, "
            + "\(Console.grouped(UInt64(rate(summary)))) documents/s"
    }

    private static func json(_ summary: ExportSummary, _ notes: [String]) -> String {
        JSONText.write([
            "state": summary.isStopped ? "stopped" : "complete", "documents": .int(Int64(summary.documents)),
            "bytes": .int(Int64(summary.bytes)), "seconds": .double(summary.elapsed / .seconds(1)),
            "documents_per_second": .double(rate(summary).rounded()), "notes": .array(notes.map { .string($0) }),
        ])
    }
}

extension TransferFormat: ExpressibleByArgument {
    /// The vector formats still parse, so that their error can name the alternative.
    package static var allValueStrings: [String] { allCases.filter { !$0.isVectors }.map(\.rawValue) }
}
