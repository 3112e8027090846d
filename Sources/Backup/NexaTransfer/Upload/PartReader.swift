import NexaWire

/// Converts the records in a part of a text file to documents, as `nexadb import` does.
///
/// Invariant: it stops at the end of a batch of the source, and `following` is that position. So the
/// parts of a file give each record once, wherever they were cut. Used by one thread at a time.
package final class PartReader {
    /// A record that is not blank.
    package struct Record: Sendable {
        /// The line on which it begins, from 1.
        package let line: Int
        /// Why it is rejected; nil if it has become a document.
        package let problem: String?
    }

    package struct Options: Sendable {
        package var input: InputPlan
        /// Whether the columns without a given type get the one that `ColumnGuess` finds.
        package var detectsTypes: Bool = false
        package var idField: String?
        /// The limit for the documents of one call of `next`, and so for one document.
        package var documentByteCountMax: Int
        package var batchRecordCountMax: Int = 1_000

        package init(format: ImportFormat, documentByteCountMax: Int) {
            precondition([.jsonl, .json, .csv, .tsv].contains(format), "other formats cannot be read in parts")
            input = InputPlan(path: "The file", format: format)
            self.documentByteCountMax = documentByteCountMax
        }
    }

    /// Small, because the incomplete batch at the end of a part is sent again.
    private static let batchByteCountMax: Int = 64 << 10
    /// A call of `next` ends after this much: the names of columns can make a short row a long document.
    private static let outputByteCountMax: Int = 256 << 10

    private let source: BatchSource
    private let encoder: RecordEncoder
    private let headByteCount: Int
    private let documentByteCountMax: Int
    private let batch = RecordBatch()
    /// The next record of `batch`.
    private var index: Int = 0
    private var census = CellCensus()
    private var findings = InputFindings()
    private let notes: [String]

    /// The columns of a table, with the types that they are read as.
    package let columns: [ColumnGuess]
    /// Whether a document so far has got a generated `_id`.
    package private(set) var hasGeneratedIDs: Bool = false
    /// Whether the last record of the file has been read.
    package private(set) var isAtEnd: Bool = false

    /// Throws `interrupted` if the first part is too short to tell how the file is read.
    package init(_ part: FilePart, _ options: Options) throws(TransferError) {
        var plan: InputPlan = options.input
        var notes: [String] = []
        var guesses: [ColumnGuess] = []
        if !plan.format.isDelimited {
            // Examining the first record may read far, so only the first part does.
            if part.cursor == nil, let note = try Self.open(part, plan, options).note { notes.append(note) }
            plan.records = []
        } else if options.detectsTypes {
            let sampled: BatchSource = try Self.open(part, plan, options)
            plan.types = sampled.plan.types
            guesses = ColumnGuess.all(in: sampled, mayBeExported: part.bytes.starts(with: "\u{FEFF}\"".utf8))
            if guesses.contains(where: { $0.type == .exported }) {
                // The columns of an export are top-level fields, and all its rows are data.
                plan.cells.hasLiteralNames = true
                plan.leftOut = LineNumbers()
            }
            for guess in guesses where guess.type != .string && plan.types[guess.name] == nil {
                plan.types[guess.name] = guess.type
                plan.cells.guessedColumns.insert(guess.name)
            }
        }
        let source: BatchSource = try Self.open(part, plan, options)
        if part.cursor == nil, let fault = source.textFault { throw .unusable(fault) }
        if !options.detectsTypes, let warning = source.numericColumns.warning { notes.append(warning) }
        var idField: String?
        if let name = options.idField { idField = try columnName(name, among: source.columns, option: "id_field") }
        headByteCount = source.file.position
        if let cursor = part.cursor { try source.resume(at: cursor.position) }
        self.source = source
        self.notes = notes
        documentByteCountMax = options.documentByteCountMax
        columns = (options.detectsTypes ? guesses : source.columns.map { ColumnGuess($0, source.plan.type(of: $0)) })
            .filter { !$0.name.isEmpty }
        encoder = RecordEncoder(
            source.plan, columns: source.columns, idField: idField, importID: ImportID(),
            depthMax: ImportMode.insert.documentDepthMax)
    }

    private static func open(_ part: FilePart, _ plan: InputPlan, _ options: Options) throws(TransferError) -> BatchSource {
        var limits = BatchLimits()
        limits.records = options.batchRecordCountMax
        limits.bytes = batchByteCountMax
        do throws(TransferError) { return try BatchSource(InputFile(part, name: plan.path), plan, limits: limits) } catch {
            guard case .interrupted = error, part.cursor != nil else { throw error }
            throw .unusable("The cursor belongs to another file")
        }
    }

    /// How the file is read, where that is unusual: "separated by semicolons".
    package var remarks: [String] { source.remarks }

    /// What the batches so far show: mixed types, and values that were converted.
    package var warnings: [String] { notes + census.warnings(columns: source.columns) + findings.warnings }

    /// Where the next part begins, once `next` has returned nil; nil if that is the file's beginning.
    package var following: PartCursor? {
        source.position.batch == 0 ? nil : PartCursor(headByteCount: headByteCount, source.position)
    }

    /// Reads some records, and appends the documents of those without a problem to the empty
    /// `documents`. Nil if the part has no further batch.
    package func next(into documents: OutputBytes) throws(TransferError) -> [Record]? {
        guard try hasRecords() else { return nil }
        var records: [Record] = []
        while index < batch.records.count, documents.byteCount < Self.outputByteCountMax {
            let start: Int = documents.byteCount
            let record: Record? = convert(into: documents)
            if documents.byteCount > documentByteCountMax {
                // It may fit by itself.
                documents.truncate(to: start)
                if start > 0 { break }
                records.append(Record(line: line, problem: "the document exceeds the node's size limit (max-frame)"))
            } else if let record {
                if record.problem == nil { encoder.count(index, of: batch) }
                records.append(record)
            }
            index += 1
        }
        if index == batch.records.count {
            census.merge(batch.outcome.cells)
            findings.merge(batch.outcome.findings)
        }
        return records
    }

    private func hasRecords() throws(TransferError) -> Bool {
        if index < batch.records.count { return true }
        index = 0
        do throws(TransferError) {
            isAtEnd = try !source.next(batch) { true }
            return !isAtEnd
        } catch {
            batch.begin(at: source.position)
            guard case .interrupted = error else { throw error }
            return false
        }
    }

    private var line: Int { Int(batch.line(of: index) ?? 0) }

    /// Converts the record at `index`. Nil if it is not data.
    private func convert(into documents: OutputBytes) -> Record? {
        let bytes: UnsafeRawBufferPointer = batch.record(index)
        if encoder.isBlank(bytes) { return nil }
        switch batch.notes[index] {
        case .leftOut?: return nil
        case .refused(let reason)?: return Record(line: line, problem: reason)
        case nil: break
        }
        do throws(RecordProblem) {
            let ownID: UInt64? = try encoder.encode(bytes, number: batch.firstRecord + UInt64(index), into: documents)
            hasGeneratedIDs = hasGeneratedIDs || ownID == nil
            return Record(line: line, problem: nil)
        } catch {
            encoder.reject(index, of: batch, error)
            return Record(line: line, problem: batch.outcome.rejects.removeLast().reason)
        }
    }
}

extension RecordEncoder {
    /// A wrong quote makes one record of all lines up to the next quote, so the reason names them.
    func reject(_ index: Int, of batch: RecordBatch, _ problem: RecordProblem) {
        guard let fault = quoteFault(in: batch.record(index)) else {
            return batch.reject(index, problem.reason, at: problem.offset)
        }
        let count: Int = batch.lineCount(of: index)
        let lines: String = batch.line(of: index).map { "lines \($0) to \($0 + UInt64(count) - 1)" } ?? "\(count) lines"
        batch.reject(index, fault.reason + (count > 1 ? "; \(lines) were read as this one record" : ""))
    }
}
