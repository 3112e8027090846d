/// QUERY. A short index lookup completes on the event loop; anything else becomes a `RowStream` in
/// the work pool.

import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaSettings
import NexaWire

struct QueryCommand: RequestHandler {
    let executor: Executor

    /// The slice on an event loop. A QUERY is tried at any time, so this is about as long as a batch
    /// of writes takes.
    private static let trialNanoseconds: UInt64 = 500_000

    func query(_ call: inout Call, _ session: Session, _ output: OutputBytes) throws(DocumentError) -> Outcome {
        var spec = try querySpec(&call, session)
        spec.page = try fields.page()
        let mode = try fields.streamMode(session, isPage: spec.page != nil)
        if isTimedByChunk(mode) { spec.deadline = nil }
        let batchSize = try fields.batchSize()
        guard let collection = try collection(call, session, create: false, missing: "Missing 'collection' field") else {
            return try respondEmpty(spec.filter, call, output)
        }
        // With an index, or with a limit and no filter, it may cost less than the hop to the pool.
        let mayBeShort = !collection.secondaryIndexes.isEmpty || (spec.limit != nil && spec.filter.count <= 1)
        if !mayBlock && (mode == .always || !mayBeShort) { throw .mustOffload }
        spec.mayBlock = mayBlock
        let mayFind = mode != .always && call.transaction == nil && worker.store.optimizations.contains(.valueLookup)
        if mayFind,
            let outcome = try find(spec, mode == .never ? .max : batchSize, collection, &call, session, output)
        {
            return outcome
        }
        let cursor = try worker.makeQuery(collection, spec, transaction: call.transaction)
        if mayFind { executor.finder.adoptPlan(of: cursor) }
        let rows = makeStream(cursor, mode, batchSize: batchSize, of: collection)
        rows.advice = ScanAdvice(cursor, spec, collection)
        return try start(rows, cursor, nanoseconds: Self.trialNanoseconds, call, session, output)
    }

    /// A stream without `timeout_ms` runs at its client's pace: `request-timeout` applies to each
    /// chunk.
    func isTimedByChunk(_ mode: StreamMode) -> Bool { mode != .never && fields.raw(.timeoutMilliseconds) == nil }

    func makeStream(_ cursor: any RowCursor, _ mode: StreamMode, batchSize: Int, of collection: Collection) -> RowStream {
        let (rows, limit) = (
            RowStream(cursor, mode, batchSize: batchSize, of: collection, executor),
            executor.task?.timeLimit?.time ?? policy.requestLimit
        )
        if mayBlock, isTimedByChunk(mode), !limit.isOff { rows.flushNanoseconds = UInt64(limit.milliseconds) * 1_000_000 / 4 }
        return rows
    }

    /// The fast path for an equality match on an indexed field with few results. Nil: it needs a
    /// cursor.
    private func find(
        _ spec: QuerySpec, _ countMax: Int, _ collection: Collection, _ call: inout Call, _ session: Session,
        _ output: OutputBytes
    ) throws(DocumentError) -> Outcome? {
        guard try executor.finder.find(collection, spec, countMax: countMax) else { return nil }
        let (start, lsn) = (output.byteCount, executor.finder.lsn)
        let mark = begin(.success, call, lsn: lsn, output)
        let isWhole = try executor.finder.appendDocuments(collection, shape: spec.shape, to: output)
        guard isWhole, !isTooLarge(mark, output) else {
            output.truncate(to: start)
            return nil
        }
        end(mark, session, output)
        call.narrowRead(to: executor.finder.newestLSN)
        return .responded(hold: call.concern?.lsn ?? lsn, commitCount: 0)
    }

    /// The parts of a request that QUERY, COUNT and their TOON forms share.
    func querySpec(_ call: inout Call, _ session: Session) throws(DocumentError) -> QuerySpec {
        var spec = QuerySpec()
        if let filter = try fields.mapBytes(.filters) { spec.filter = filter }
        if let projection = fields.raw(.projection) { spec.projection = projection }
        if let sort = fields.raw(.sort) { spec.sort = sort }
        spec.collation = try fields.collation()
        spec.limit = try fields.count(.limit)
        spec.skip = try fields.count(.skip) ?? 0
        spec.hint = try fields.text(.hint).map { String(decoding: $0, as: UTF8.self) }
        spec.shape = try fields.shape(session)
        allowHelpers(call)
        spec.atLeast = try readPosition(&call)
        spec.deadline = try fields.deadline(of: call, policy)
        return spec
    }

    /// Validates the request and returns an empty result for a collection that does not exist.
    func respondEmpty(_ filter: Bytes, _ call: Call, _ output: OutputBytes) throws(DocumentError) -> Outcome {
        try CompiledFilter.validate(filter, worker.context)
        let lsn = catalog.view.lsn
        let mark = begin(.success, call, lsn: lsn, output)
        switch call.type {
        case .count:
            output.writeMapHeader(1)
            output.writeString("count")
            output.writeInt(0)
        case .distinct:
            output.writeMapHeader(2)
            output.writeString("values")
            output.writeArrayHeader(0)
            output.writeString("count")
            output.writeInt(0)
        default:
            let isPage = try fields.page() != nil
            if isPage { Self.beginPage(output) }
            output.writeArrayHeader(0)
            if isPage { Self.writeNext(nil, output) }
        }
        output.endFrame(mark)
        return .responded(hold: 0, commitCount: 0)
    }

    // MARK: Responses

    /// Precedes the array of a page.
    static func beginPage(_ output: OutputBytes) {
        output.writeMapHeader(2)
        output.writeString("documents")
    }

    /// The last field of a page.
    static func writeNext(_ token: [UInt8]?, _ output: OutputBytes) {
        output.writeString("next")
        if let token { token.withUnsafeBytes { output.writeBin($0) } } else { output.writeNil() }
    }
}
