/// POST /collections/{c}/import: inserts the records of a file, or of one part of it (`FilePart`).
///
/// A browser cannot read a response while it sends. With parts it still has exact counts, progress
/// and a place to stop, and the gateway holds neither a thread nor the file between them.

import HTTPTypes
import NIOCore
import NexaCommands
import NexaServer
import NexaTransfer
import NexaWire

extension Exchange {
    private static let previewRecordCount: Int = 5

    func importFile(into target: Target) async throws(Problem) -> Answer {
        try checkTagless()
        try checkKeyless()
        let isPreview: Bool = try parameters.flag("preview") ?? false
        var options: PartReader.Options = try readerOptions()
        if isPreview { options.batchRecordCountMax = Self.previewRecordCount }
        let part: FilePart = try await filePart()
        let opened: PartReader? = try await workOffLoop { () throws(Problem) -> PartReader? in
            do throws(TransferError) { return try PartReader(part, options) } catch {
                guard case .interrupted = error else { throw Problem(error) }
                return nil
            }
        }
        guard let reader = opened else {
            return Answer(value: .map([.init("status", "success")] + BulkSummary().entries + [Self.next(nil)]))
        }
        guard isPreview else { return try await insert(reader, into: target) }
        return Answer(json: try await workOffLoop { () throws(Problem) in try preview(reader) })
    }

    // MARK: The request

    private func readerOptions() throws(Problem) -> PartReader.Options {
        let contentType: String = request.headers[.contentType] ?? ""
        guard let format = MediaType.format(MediaType.essence(contentType)) else {
            throw Problem(.unsupportedMediaType, "The type of the body must be one of \(MediaType.fileTypes)")
        }
        for name in ["types", "detect_types", "skip_empty", "literal_names"] where !format.base.isDelimited {
            if parameters.text(name) != nil { throw QueryParameters.bad(name, "applies only to CSV and TSV") }
        }
        // The rest of the request to the node needs room too.
        var options = PartReader.Options(format: format, documentByteCountMax: node.limits.frameByteCountMax - 1_024)
        options.input.encoding = try MediaType.fileEncoding(contentType)
        options.input.types = try columnTypes()
        options.input.skipsEmpty = try parameters.flag("skip_empty") ?? false
        options.input.cells.hasLiteralNames = try parameters.flag("literal_names") ?? false
        options.detectsTypes = try parameters.flag("detect_types") ?? false
        options.idField = parameters.text("id_field")
        return options
    }

    private func columnTypes() throws(Problem) -> [String: ColumnType] {
        guard let text = parameters.text("types") else { return [:] }
        let names: String = ColumnType.allCases.map(\.rawValue).joined(separator: ", ")
        let problem: Problem = QueryParameters.bad("types", "must be a JSON object that gives columns one of \(names)")
        guard let bytes = try? JSONParser.parse(text), let entries = (try? MessagePackValue(decoding: bytes))?.mapValue else {
            throw problem
        }
        var types: [String: ColumnType] = [:]
        for entry in entries {
            guard let name = entry.key.stringValue, let type = entry.value.stringValue.flatMap(ColumnType.init(rawValue:)) else {
                throw problem
            }
            types[name] = type
        }
        return types
    }

    private func filePart() async throws(Problem) -> FilePart {
        let text: String? = parameters.text("cursor")
        let cursor: PartCursor? = text.flatMap(PartCursor.init(text:))
        if text != nil, cursor == nil { throw QueryParameters.bad("cursor", "must be that of a response") }
        let hasMore: Bool = try parameters.flag("more") ?? false
        try await admitSender()
        let body: ByteBuffer = try await BodyReader(self).all()
        return try await work(on: body.readableBytes) { () throws(Problem) in
            guard let part = FilePart(Array(buffer: body), cursor: cursor, hasMore: hasMore) else {
                throw Problem(.badPayload, "The body must begin with the first head_bytes of the file")
            }
            return part
        }
    }

    // MARK: Responses

    /// What to send next. Without a cursor, that is a longer first part.
    private static func next(_ cursor: PartCursor?) -> MessagePackValue.Entry {
        var entries: [MessagePackValue.Entry] = [
            .init("head_bytes", .int(Int64(cursor?.headByteCount ?? 0))), .init("offset", .uint(cursor?.offset ?? 0)),
            .init("line", .uint(cursor?.line ?? 1)),
        ]
        if let cursor { entries.append(.init("cursor", .string(cursor.text))) }
        return .init("next", .map(entries))
    }

    private static func ending(_ reader: PartReader) -> [MessagePackValue.Entry] {
        var entries: [MessagePackValue.Entry] = [.init("remarks", .array(reader.remarks.map { .string($0) }))]
        entries.append(.init("warnings", .array(reader.warnings.map { .string($0) })))
        if !reader.isAtEnd { entries.append(next(reader.following)) }
        return entries
    }

    /// `{status, count, error_count, errors: [{line, code, error}], remarks, warnings, next?}`
    private func insert(_ reader: PartReader, into target: Target) async throws(Problem) -> Answer {
        var summary = BulkSummary(placeName: "line")
        var stopped: Problem?
        do throws(Problem) {
            while let batch = try await workOffLoop({ () throws(Problem) in try Self.batch(from: reader) }) {
                summary.add(try await store(batch, in: target, through: nil))
            }
        } catch {
            stopped = error
        }
        if var problem = summary.problem(stoppedBy: stopped, allowsRejected: false) {
            if stopped == nil { problem.details += Self.ending(reader) }
            throw problem
        }
        var answer = Answer(status: 201, value: .map([.init("status", "success")] + summary.entries + Self.ending(reader)))
        answer.token = summary.token
        if summary.isSlowDown { answer.fields[.nexaSlowDown] = "1" }
        return answer
    }

    private static func batch(from reader: PartReader) throws(Problem) -> LineBatches.Batch? {
        var batch = LineBatches.Batch(number: 0)
        let records: [PartReader.Record]?
        do throws(TransferError) { records = try reader.next(into: batch.documents) } catch { throw Problem(error) }
        guard let records else { return nil }
        for record in records {
            if let problem = record.problem {
                batch.outcomes.append(.failed(line: record.line, code: Problem.Kind.badPayload.rawValue, error: problem))
            } else {
                batch.places.append(batch.outcomes.count)
                batch.outcomes.append(.stored(line: record.line, id: ""))
            }
        }
        return batch
    }

    /// The first records as they would be inserted, and how the file is read.
    private func preview(_ reader: PartReader) throws(Problem) -> OutputBytes {
        let body = JSONBody(style: style)
        var summary = BulkSummary(placeName: "line")
        var recordCount: Int = 0
        var separator: StaticString = ""
        body.append("{\"status\":\"success\",\"documents\":[")
        while recordCount < Self.previewRecordCount, let batch = try Self.batch(from: reader) {
            recordCount += batch.outcomes.count
            summary.add(BulkLoad.Batch(outcomes: batch.outcomes))
            var documents = MessagePackReader(batch.documents.bytes)
            while let document = try? documents.readRawValue() {
                body.append(separator)
                try body.append(raw: document)
                separator = ","
            }
        }
        body.append("]")
        var entries: [MessagePackValue.Entry] = summary.entries
        entries.append(.init("columns", .array(reader.columns.map(Self.description))))
        entries.append(.init("remarks", .array(reader.remarks.map { .string($0) })))
        entries.append(.init("generates_ids", .bool(reader.hasGeneratedIDs)))
        entries.append(.init("warnings", .array(reader.warnings.map { .string($0) })))
        if recordCount == 0, !reader.isAtEnd { entries.append(Self.next(nil)) }
        try ByteBuffer(bytes: MessagePackValue.map(entries).encoded()).withMessagePack {
            (members: inout MessagePackReader) throws(MessagePackError) in
            for _ in 0..<(try members.readMapHeader()) { try body.appendMember(&members) }
        }
        body.append("}")
        return body.output
    }

    private static func description(of column: ColumnGuess) -> MessagePackValue {
        var entries: [MessagePackValue.Entry] = [
            .init("name", .string(column.name)), .init("type", .string(column.type.rawValue)),
        ]
        if let warning = column.warning { entries.append(.init("warning", .string(warning))) }
        return .map(entries)
    }
}

extension Problem {
    /// The readers and writers of files name the options of the commands, most of which HTTP lacks.
    init(_ error: TransferError) {
        let text: String = error.description
        self.init(.badPayload, text + (text.contains("--") ? " (an option of nexadb import or nexadb export)" : ""))
    }
}
