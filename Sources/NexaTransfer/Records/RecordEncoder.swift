import CSupport
import NexaWire

/// Converts a record to a MessagePack document, directly in the output, without an intermediate tree.
///
/// Invariant: the same record always gives the same bytes, including its id, so that a batch can be sent again. Used by one
/// thread.
struct RecordEncoder {
    private let format: ImportFormat
    private let encoding: TextEncoding
    private let delimited: DelimitedEncoder
    private let sheet: SheetEncoder?
    /// Nil for a file that holds other documents.
    private let vectors: VectorEncoder?
    private let documentPath: [String]
    private let idField: String?
    private let idPath: ColumnPath?
    private let importID: ImportID
    private let depthMax: Int
    private let types: JSONExtensions

    /// `depthMax`: the limit for nested lists and maps in a document.
    init(_ input: InputPlan, columns: [String], idField: String?, importID: ImportID, depthMax: Int) {
        format = input.kind
        encoding = input.encoding ?? .utf8
        delimited = DelimitedEncoder(input, columns: columns)
        sheet = input.kind == .xlsx ? SheetEncoder(input, columns: columns) : nil
        vectors = input.vectorRows.map { VectorEncoder($0, field: input.vectorField, ids: input.ids) }
        documentPath = input.documentPath
        self.idField = idField
        idPath = idField.map(ColumnPath.init)
        self.importID = importID
        self.depthMax = depthMax
        types = input.keepsTypes ? .keptTypes : .mongoTypes
    }

    /// Whether the record is blank: such a record is skipped and not rejected.
    @inline(__always)
    func isBlank(_ record: UnsafeRawBufferPointer) -> Bool {
        switch format {
        case .jsonl: JSONRecord.isBlank(record)
        case .csv, .tsv: delimited.isBlank(record)
        case .xlsx: record.isEmpty
        case .json, .geojson, .msgpack, .bson, .npy, .fvecs: false
        }
    }

    /// Appends the document of record `number`, with an `_id`. After an error `output` is unchanged.
    /// Returns the hash of the id if the record brings one, which other records may have as well.
    @discardableResult
    func encode(_ record: UnsafeRawBufferPointer, number: UInt64, into output: OutputBytes) throws(RecordProblem) -> UInt64? {
        let start = output.byteCount
        do throws(RecordProblem) {
            switch format {
            case .jsonl, .json, .geojson:
                try JSONRecord.encode(record, depthMax: depthMax, types: types, into: output)
                if !documentPath.isEmpty { try JSONRecord.keepDocument(at: documentPath, from: start, in: output) }
            case .csv, .tsv:
                try delimited.encode(record, into: output)
                try check(UnsafeRawBufferPointer(rebasing: output.bytes[start...]))
            case .xlsx:
                try sheet?.encode(record, into: output)
                try check(UnsafeRawBufferPointer(rebasing: output.bytes[start...]))
            case .bson: try BSONRecord.encode(record, depthMax: depthMax, types: types, into: output)
            case .msgpack:
                output.writeRaw(record)
                try check(record)
            case .npy, .fvecs: try vectors?.encode(record, number: number, into: output)
            }
            return try ensureID(number, at: start, output)
        } catch {
            output.truncate(to: start)
            if format.base.isText, format != .xlsx, let reason = StrayByte.reason(record, encoding) {
                throw RecordProblem(reason)
            }
            throw error
        }
    }

    /// Adds the record that was encoded last to the census of its batch.
    func countCells(_ index: Int, of batch: RecordBatch) { delimited.count(index, of: batch) }

    func quoteFault(in record: UnsafeRawBufferPointer) -> RecordProblem? {
        format == .csv || format == .tsv ? delimited.quoteFault(in: record) : nil
    }

    /// The columns of a sheet that had a date cell so far.
    var dateColumns: Set<Int> { sheet?.dateColumns ?? [] }

    /// The key of a document that `encode` has made.
    static func key(of document: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer? {
        guard let value = find("_id", in: document) else { return nil }
        var reader = MessagePackReader(value)
        return try? reader.readStringBytes()
    }

    private func check(_ document: UnsafeRawBufferPointer) throws(RecordProblem) {
        let status = validate(document, depthMax: depthMax)
        if status.fault == .tooDeep { throw RecordProblem("nesting is deeper than \(depthMax)") }
        if let fault = status.error { throw RecordProblem(fault.message) }
    }

    // MARK: Ids

    private func ensureID(_ number: UInt64, at start: Int, _ output: OutputBytes) throws(RecordProblem) -> UInt64? {
        let document = UnsafeRawBufferPointer(rebasing: output.bytes[start...])
        var reader = MessagePackReader(document)
        guard let count = try? reader.readMapHeader() else { throw RecordProblem("a document must be an object") }
        let given = Self.find("_id", in: document)
        if let idField, idField != "_id" {
            guard given == nil else { throw RecordProblem("it has an _id beside '\(idField)'") }
            guard let value = Self.find(idField, in: document) ?? idPath?.value(in: document) else {
                throw RecordProblem("there is no '\(idField)' to be its id")
            }
            let id = try Self.text(value, idField)
            MapHeader.replace(at: start, newCount: count + 1, in: output)
            output.writeString("_id")
            let idStart = output.byteCount
            output.writeString(id)
            return Self.hash(ofStringAt: idStart, output)
        } else if let given {
            let idStart = given.baseAddress! - output.bytes.baseAddress!
            try checkID(given, output)
            return Self.hash(ofStringAt: idStart, output)
        } else {
            MapHeader.replace(at: start, newCount: count + 1, in: output)
            output.writeString("_id")
            importID.writeDocumentID(number, into: output)
            return nil
        }
    }

    private static func hash(ofStringAt start: Int, _ output: OutputBytes) -> UInt64? {
        var reader = MessagePackReader(output.bytes, position: start)
        return (try? reader.readStringBytes()).map { nexa_xxh3($0.baseAddress, $0.count, 0) }
    }

    /// Checks the record's `_id`, which has to be a string. A UUID or an ObjectId is converted to one, and so is a whole
    /// number if the user has named `_id` as the id field.
    private func checkID(_ given: UnsafeRawBufferPointer, _ output: OutputBytes) throws(RecordProblem) {
        switch MessagePackReader(given).nextKind {
        case .string: return
        case .null: throw RecordProblem("its _id is null")
        case .int where idField == nil:
            throw RecordProblem("its _id is an integer, but ids are strings: --id-field _id converts it")
        case .int,
            .ext where Self.identifier(given) != nil:
            let id = try Self.text(given, "_id")
            let start = given.baseAddress! - output.bytes.baseAddress!
            let rest = [UInt8](output.bytes[(start + given.count)...])
            output.truncate(to: start)
            output.writeString(id)
            output.append(rest)
        default: throw RecordProblem("its _id is not a string")
        }
    }

    /// The text of a UUID or an ObjectId.
    private static func identifier(_ value: UnsafeRawBufferPointer) -> String? {
        switch TypedValue(value) {
        case .uuid, .objectID: TypedValue(value)?.text
        default: nil
        }
    }

    /// The value as an id: a string, the text of an identifier, or the decimal digits of a whole number.
    private static func text(_ value: UnsafeRawBufferPointer, _ name: String) throws(RecordProblem) -> String {
        if let text = identifier(value) { return text }
        switch try? MessagePackValue(decoding: value) {
        case .string(let text)? where !text.isEmpty: return text
        case .int(let number)?: return String(number)
        case .uint(let number)?: return String(number)
        default: throw RecordProblem("'\(name)' is neither a string nor an integer, so it cannot be an id")
        }
    }

    static func find(_ name: String, in document: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer? {
        var name = name
        let found = name.withUTF8 { nexa_mp_map_find(document.baseAddress, document.count, $0.baseAddress, $0.count) }
        return found.ptr == nil ? nil : UnsafeRawBufferPointer(start: found.ptr, count: found.len)
    }
}
