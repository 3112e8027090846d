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
    /// The source of generated ids; nil if each record must bring its own.
    private let importID: ImportID?
    private let depthMax: Int
    private let hasTextIDs: Bool
    private let hasIDColumnType: Bool
    private let log = ConversionLog()

    /// `depthMax`: the limit for nested lists and maps in a document.
    init(_ input: InputPlan, columns: [String], idField: String?, importID: ImportID?, depthMax: Int) {
        format = input.kind
        encoding = input.encoding ?? .utf8
        delimited = DelimitedEncoder(input, columns: columns)
        sheet = input.kind == .xlsx ? SheetEncoder(input, columns: columns) : nil
        vectors = input.vectorRows.map { VectorEncoder($0, field: input.vectorField, ids: input.ids) }
        documentPath = input.documentPath
        self.idField = idField
        idPath = idField.map { ColumnPath($0) }
        self.importID = importID
        self.depthMax = depthMax
        hasTextIDs = input.hasTextIDs
        hasIDColumnType = input.types["_id"] != nil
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
    /// `matchedID` takes the place of that id.
    @discardableResult
    func encode(_ record: UnsafeRawBufferPointer, number: UInt64, matchedID: DocumentKey? = nil, into output: OutputBytes)
        throws(RecordProblem) -> UInt64?
    {
        let start = output.byteCount
        log.removeAll()
        do throws(RecordProblem) {
            switch format {
            case .jsonl, .json, .geojson:
                try JSONRecord.encode(record, depthMax: depthMax, log, into: output)
                if !documentPath.isEmpty { try JSONRecord.keepDocument(at: documentPath, from: start, in: output) }
            case .csv, .tsv:
                try delimited.encode(record, into: output)
                try check(UnsafeRawBufferPointer(rebasing: output.bytes[start...]))
            case .xlsx:
                try sheet?.encode(record, into: output)
                try check(UnsafeRawBufferPointer(rebasing: output.bytes[start...]))
            case .bson:
                try BSONRecord.encode(record, depthMax: depthMax, log, into: output)
                try check(UnsafeRawBufferPointer(rebasing: output.bytes[start...]))
            case .msgpack:
                output.writeRaw(record)
                try check(record)
            case .npy, .fvecs: try vectors?.encode(record, number: number, into: output)
            }
            let hash = try ensureID(number, at: start, output)
            guard let matchedID, let id = Self.find("_id", in: UnsafeRawBufferPointer(rebasing: output.bytes[start...])) else {
                return hash
            }
            return Self.hash(ofIDAt: Self.replace(id, with: matchedID.value, in: output), output)
        } catch {
            output.truncate(to: start)
            if format.base.isText, format != .xlsx, let complaint = TextCheck.complaint(about: record, encoding) {
                throw RecordProblem("it \(complaint)")
            }
            throw error
        }
    }

    /// Refuses the record that was encoded last if its id may have lost a type of key format 2. No
    /// `IDMatching` exists for those, so it would be stored beside the document that it means.
    func checkIDType(of document: UnsafeRawBufferPointer) throws(RecordProblem) {
        guard idField == nil, !hasIDColumnType, format.base.isDelimited, let id = Self.find("_id", in: document),
            MessagePackReader(id).nextKind == .string
        else { return }
        throw RecordProblem("its _id is text, unlike ids of the collection: give --types _id=TYPE, or --exact-ids")
    }

    /// Adds the record that was encoded last to the census of its batch.
    func count(_ index: Int, of batch: RecordBatch) {
        if let sheet { sheet.count(index, of: batch) } else { delimited.count(index, of: batch) }
        for kind in log.kinds { batch.outcome.findings.conversions[kind] += 1 }
    }

    func quoteFault(in record: UnsafeRawBufferPointer) -> RecordProblem? {
        format == .csv || format == .tsv ? delimited.quoteFault(in: record) : nil
    }

    /// The columns of a sheet that had a date cell so far.
    var dateColumns: Set<Int> { sheet?.dateColumns ?? [] }

    /// The key of a document that `encode` has made.
    static func key(of document: UnsafeRawBufferPointer) -> DocumentKey? {
        find("_id", in: document).flatMap(DocumentKey.init(id:))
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
            let id: MessagePackValue = try id(value, idField)
            MapHeader.replace(at: start, newCount: count + 1, in: output)
            output.writeString("_id")
            let idStart = output.byteCount
            id.encode(into: output)
            return Self.hash(ofIDAt: idStart, output)
        } else if let given {
            let idStart = given.baseAddress! - output.bytes.baseAddress!
            try checkID(given, output)
            return Self.hash(ofIDAt: idStart, output)
        } else {
            guard let importID else {
                let remedy: String =
                    Self.find("id", in: document) == nil
                    ? "name its key with --id-field, or add it with --mode insert" : "if 'id' is its key, pass --id-field id"
                throw RecordProblem("it has no _id by which to find the document to update or replace: \(remedy)")
            }
            MapHeader.replace(at: start, newCount: count + 1, in: output)
            output.writeString("_id")
            importID.writeDocumentID(number, into: output)
            return nil
        }
    }

    private static func hash(ofIDAt start: Int, _ output: OutputBytes) -> UInt64? {
        var reader = MessagePackReader(output.bytes, position: start)
        return DocumentKey.withKey(of: (try? reader.readRawValue()) ?? UnsafeRawBufferPointer(start: nil, count: 0)) {
            $0.map { nexa_xxh3($0.baseAddress, $0.count, 0) }
        }
    }

    /// Checks the record's `_id`, and converts it to text if the user has asked for that.
    private func checkID(_ given: UnsafeRawBufferPointer, _ output: OutputBytes) throws(RecordProblem) {
        switch MessagePackReader(given).nextKind {
        case .string: return
        case .null: throw RecordProblem("its _id is null")
        default:
            guard DocumentKey.withKey(of: given, { $0 != nil }) else {
                throw RecordProblem("its _id must be \(DocumentKey.types(unlike: given))")
            }
        }
        guard hasTextIDs else { return }
        Self.replace(given, with: try id(given, "_id"), in: output)
    }

    /// Replaces a value in `output`, and returns its offset.
    @discardableResult
    private static func replace(_ old: UnsafeRawBufferPointer, with new: MessagePackValue, in output: OutputBytes) -> Int {
        let start = old.baseAddress! - output.bytes.baseAddress!
        let rest = [UInt8](output.bytes[(start + old.count)...])
        output.truncate(to: start)
        new.encode(into: output)
        output.append(rest)
        return start
    }

    /// The id for the value of the field `name`.
    private func id(_ value: UnsafeRawBufferPointer, _ name: String) throws(RecordProblem) -> MessagePackValue {
        guard let key = DocumentKey(id: value) else {
            throw RecordProblem("'\(name)' cannot be an id, which must be \(DocumentKey.types(unlike: value))")
        }
        guard !key.bytes.isEmpty else { throw RecordProblem("'\(name)' is empty, so it cannot be an id") }
        guard hasTextIDs else { return key.value }
        guard MessagePackReader(value).nextKind != .float, !key.hasFormat2 else {
            throw RecordProblem("--types _id=string converts integers, UUIDs and ObjectIds, but '\(name)' is none of them")
        }
        return .string(key.description)
    }

    @inline(__always)
    static func find(_ name: StaticString, in document: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer? {
        let found = nexa_mp_map_find(document.baseAddress, document.count, name.utf8Start, name.utf8CodeUnitCount)
        return found.ptr.map { UnsafeRawBufferPointer(start: $0, count: found.len) }
    }

    @_disfavoredOverload
    static func find(_ name: String, in document: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer? {
        var name = name
        let found = name.withUTF8 { nexa_mp_map_find(document.baseAddress, document.count, $0.baseAddress, $0.count) }
        return found.ptr == nil ? nil : UnsafeRawBufferPointer(start: found.ptr, count: found.len)
    }
}
