/// QUERY_TOON, EXPORT_TOON and IMPORT_TOON, as legacy clients use them. Text work on trees of
/// values: convenience for small results, not a path for bulk data.

import NexaAccess
import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaSettings
import NexaStorage
import NexaSystem
import NexaWire

/// A query whose documents end as TOON text.
private final class ToonQuery: LongOperation {
    let collection: Collection
    let isExport: Bool
    private let cursor: QueryCursor
    private let page = OutputBytes()
    private var isCollected: Bool = false
    private var memory: MemoryReservation
    fileprivate var documentCount: Int = 0
    fileprivate var text = ToonDocuments()

    init(_ cursor: QueryCursor, collection: Collection, isExport: Bool) {
        self.cursor = cursor
        self.collection = collection
        self.isExport = isExport
        memory = MemoryReservation(cursor.context, for: "The TOON text")
    }

    func step(_ slice: inout OperationSlice) throws(DocumentError) -> OperationStep {
        let (budget, limit) = (slice.budget, slice.executor.policy.frameByteCountMax)
        if !isCollected {
            let (count, outcome) = try cursor.next(into: page, budget: budget)
            documentCount += count
            if page.byteCount > limit { throw DocumentError.resultTooLarge(limit) }
            try reserve()
            guard outcome == .done else { return .paused }
            isCollected = true
        }
        let start = MonotonicClock.nanoseconds()
        while true {
            let isDone = try text.writeBatch(of: page.bytes, limit: limit, cursor.context)
            try reserve()
            if isDone { break }
            if MonotonicClock.nanoseconds() - start >= budget.nanoseconds { return .paused }
        }
        page.removeAll(keepingCapacity: false)
        try ToonCommands(executor: slice.executor).respondWithToon(
            text, count: documentCount, (collection.database, collection.name), isExport: isExport, lsn: cursor.lsn, slice.call,
            slice.session, slice.output)
        return .responded(hold: cursor.lsn)
    }

    /// The larger buffer counts twice: it is copied when it grows, and the text also into the response.
    private func reserve() throws(DocumentError) {
        let (documents, lines) = (page.byteCount, text.lines.byteCount)
        try memory.grow(to: documents + lines + max(documents, lines))
    }
}

struct ToonCommands: RequestHandler {
    let executor: Executor

    func queryToon(_ call: inout Call, _ session: Session, _ output: OutputBytes) throws(DocumentError) -> Outcome {
        let isExport = call.type == .exportToon
        let spec = try QueryCommand(executor: executor).querySpec(&call, session)
        guard let collection = try collection(call, session, create: false, missing: "Missing 'collection' field") else {
            try CompiledFilter.validate(spec.filter, worker.context)
            let names = fields.requestedNames(session)
            try respondWithToon(
                ToonDocuments(), count: 0, names, isExport: isExport, lsn: engine.visibleLSN, call, session, output)
            return .responded(hold: 0, commitCount: 0)
        }
        let cursor = try worker.makeQuery(collection, spec, transaction: nil)
        return .continuing(ToonQuery(cursor, collection: collection, isExport: isExport))
    }

    fileprivate func respondWithToon(
        _ documents: borrowing ToonDocuments, count: Int, _ names: (database: String, collection: String), isExport: Bool,
        lsn: LSN, _ call: Call,
        _ session: Session, _ output: OutputBytes
    ) throws(DocumentError) {
        var head = Array((TOONText.write(["collection": .string(names.collection)]) ?? "").utf8)
        // Without documents this is the older form of an empty array, which existing programs look for.
        head += "\ndocuments[\(count)]".utf8
        head += documents.header
        var last: [MessagePackValue.Entry] = [.init("count", .int(Int64(count)))]
        if isExport { last.append(.init("exported_at", .double(TimeOfDay.now().fractionalSeconds))) }
        let tail = Array(("\n" + (TOONText.write(.map(last)) ?? "")).utf8)
        let wrapperSize = isExport ? 0 : #"{"documents": }"#.utf8.count
        let jsonSize = wrapperSize + 2 + documents.jsonCharacterCount + 2 * max(0, count - 1)
        let toonSize = ToonDocuments.characterCount(head + tail) + documents.characterCount
        let reduction = jsonSize == 0 ? 0 : (Double(jsonSize - toonSize) / Double(jsonSize) * 1_000).rounded() / 10
        var statistics: [MessagePackValue.Entry] = [
            .init("json_size", .int(Int64(jsonSize))), .init("toon_size", .int(Int64(toonSize))),
            .init("reduction_percent", .double(reduction)),
        ]
        if isExport { statistics.append(.init("estimated_cost_savings", .string("about \(reduction)% fewer tokens"))) }
        let mark = begin(.success, call, lsn: lsn, output)
        output.writeMapHeader(6)
        output.writeString("database")
        output.writeString(names.database)
        output.writeString("collection")
        output.writeString(names.collection)
        output.writeString("format")
        output.writeString("TOON")
        output.writeString("data")
        let byteCount = head.count + documents.lines.byteCount + tail.count
        output.reserve(byteCount + 512)
        output.writeStringHeader(byteCount)
        output.append(head)
        output.append(documents.lines.bytes)
        output.append(tail)
        output.writeString("count")
        output.writeInt(count)
        output.writeString("token_stats")
        MessagePackValue.map(statistics).encode(into: output)
        try checkSize(mark, output)
        end(mark, session, output)
    }

    // MARK: IMPORT_TOON

    func importToon(
        _ call: inout Call, _ payload: Bytes, _ session: Session, _ output: OutputBytes
    ) throws(DocumentError) -> Outcome {
        guard let text = Self.value(of: "toon_data", in: payload)?.stringValue else {
            throw DocumentError(.badRequest, "Missing 'collection' or 'toon_data' field", details: [.init("field", "toon_data")])
        }
        let replace: MessagePackValue = Self.value(of: "replace", in: payload) ?? .null
        guard let replaces: Bool = replace == .null ? false : replace.boolValue else {
            throw DocumentError(.badRequest, "'replace' must be true or false", details: [.init("field", "replace")])
        }
        if replaces, !session.isUnlimited {
            let names: CollectionNames = fields.requestedNames(session)
            try AccessCheck.authorize(
                call.type, session.principal, needs: .write, in: .collection(names.database, names.collection))
        }
        try call.applyWriteConcern(fields, policy)
        let durability = call.durability(try fields.durability(default: policy.durability))
        let documents = try ToonImport(text, byteCountMax: policy.frameByteCountMax, worker.context)
        let (collection, keys, lsn) = try write(documents, replaces: replaces, durability, session)
        let mark = begin(.success, call, lsn: lsn, output)
        MessagePackValue.map([
            .init("database", .string(collection.database)), .init("collection", .string(collection.name)),
            .init("imported", .int(Int64(documents.documentCount))), .init("replaced", .bool(replaces)),
            .init("document_ids", .array(keys)),
            .init("message", .string("Successfully imported \(documents.documentCount) documents from TOON format")),
        ]).encode(into: output)
        end(mark, session, output)
        return .responded(hold: lsn, commitCount: 1)
    }

    /// Writes the documents and returns the first keys. With `replaces`, the log record that writes
    /// them also removes the old documents, so a crash never leaves a part of both.
    private func write(
        _ documents: ToonImport, replaces: Bool, _ durability: Durability, _ session: Session
    ) throws(DocumentError) -> (collection: Collection, keys: [MessagePackValue], lsn: LSN) {
        let missing: StaticString = "Missing 'collection' or 'toon_data' field"
        var options = WriteOptions()
        options.durability = durability
        options.isMetered = session.hasLimits && executor.isMetered
        let result: BatchResult
        let written: Collection
        if replaces, try executor.lookUpCollection(session, create: false, missing: missing, transaction: nil) != nil {
            let names = fields.requestedNames(session)
            (written, result) = try BatchWriter(worker).replaceCollection(
                database: names.database, name: names.collection, documents: documents.list.bytes, options: options)
        } else {
            guard let collection = try executor.lookUpCollection(session, create: true, missing: missing, transaction: nil) else {
                throw DocumentError(.internal, "The collection was dropped right after its creation")
            }
            if documents.documentCount == 0 { return (collection, [], catalog.view.lsn) }
            var request = BatchRequest(
                items: .documents(documents.list.bytes), database: Bytes(start: nil, count: 0), collection: collection)
            request.options = options
            request.ownsItems = true
            (written, result) = (collection, try BatchWriter(worker).write(request))
        }
        let keys = (0..<min(result.keys.count, 100)).map { MessagePackValue(key: result.keys[$0]) }
        return (written, keys, result.lsn)
    }

    /// A field of the request's map that only this command has.
    private static func value(of name: StaticString, in payload: Bytes) -> MessagePackValue? {
        var reader = MessagePackReader(payload)
        guard let count = try? reader.readMapHeader() else { return nil }
        for _ in 0..<count {
            guard let key = try? reader.readStringBytes(), let value = try? reader.readRawValue() else { return nil }
            if key.isEqual(to: name) { return try? MessagePackValue(decoding: value) }
        }
        return nil
    }
}
