/// QUERY, COUNT, DISTINCT: what they ask for, and the answers of those that are not streams. They run in the work pool, but for
/// queries that an index answers at once.

import NexaDocuments
import NexaStorage
import NexaWire

extension Executor {
    /// Documents of one chunk of a stream, unless the request says otherwise.
    static let batchSizeDefault = 1_000
    static let batchSizeMax = 100_000

    func query(_ call: Call, _ session: Session, _ output: OutputBytes) throws(DocumentError) -> Outcome {
        var spec = try querySpec(call, session)
        spec.page = try page()
        let mode = try streamMode(session, isPage: spec.page != nil)
        if isTimedByChunk(mode) { spec.deadline = nil }
        let batchSize = try batchSize()
        guard let collection = try collection(session, create: false, missing: "Missing 'collection' field") else {
            return try answerNothing(spec.filter, call, session, output)
        }
        // Without an index a query looks at all documents; with one it may be a matter of microseconds, less than the way to the pool.
        if !mayBlock && (mode == .always || collection.indexes.isEmpty) { throw .wouldBlock }
        spec.mayBlock = mayBlock
        if mode != .always, let outcome = try find(spec, mode == .never ? .max : batchSize, collection, call, session, output) {
            return outcome
        }
        let cursor = try worker.makeQuery(collection, spec)
        let work = LongWork(.query(cursor, mode, batchSize: batchSize, collection: collection), cursor, spec, collection)
        if mayBlock { return .work(timed(work, mode)) }
        guard try cursor.isShort(),
            case .answered(let lsn, _) = try work.step(self, call, session, streamID: 0, output, isTrial: true)
        else { throw .wouldBlock }
        return .answered(hold: lsn, commitCount: 0)
    }

    /// A stream without `timeout_ms` takes the time that its client takes: `request-timeout` applies to each chunk (`PoolTask`).
    func isTimedByChunk(_ mode: StreamMode) -> Bool { mode != .never && fields.raw(.timeoutMilliseconds) == nil }

    func timed(_ work: LongWork, _ mode: StreamMode) -> LongWork {
        let limit = node.configuration.requestLimit
        if isTimedByChunk(mode), !limit.isOff { work.flushNanoseconds = UInt64(limit.milliseconds) * 1_000_000 / 4 }
        return work
    }

    /// Answers a query for one value of an indexed field that has few documents. Nil: it takes a cursor.
    private func find(
        _ spec: QuerySpec, _ countMax: Int, _ collection: Collection, _ call: Call, _ session: Session, _ output: OutputBytes
    ) throws(DocumentError) -> Outcome? {
        let finder = worker.finder
        guard try finder.find(collection, spec, countMax: countMax) else { return nil }
        let (start, lsn) = (output.byteCount, finder.lsn)
        let mark = begin(.success, call, lsn: lsn, output)
        let isPlain = session.dialect == .plain
        if !isPlain {
            writeEnvelope(collection, fieldCount: 4, output)
            output.writeString("documents")
        }
        guard try finder.appendDocuments(collection, shape: spec.shape, to: output) else {
            output.truncate(to: start)
            return nil
        }
        if !isPlain {
            output.writeString("count")
            output.writeInt(finder.count)
        }
        try checkSize(mark, output)
        end(mark, session, output)
        return .answered(hold: lsn, commitCount: 0)
    }

    /// When the answer becomes a stream: as the request says, or as the connection has it.
    func streamMode(_ session: Session, isPage: Bool = false) throws(DocumentError) -> StreamMode {
        switch try fields.flag(.stream) {
        case true?: .always
        case false?: .never
        case nil: session.features.contains(.stream) && !isPage ? .whenLarge : .never
        }
    }

    /// Rows of one chunk of a stream.
    func batchSize() throws(DocumentError) -> Int {
        max(1, min(try fields.count(.batchSize) ?? Self.batchSizeDefault, Self.batchSizeMax))
    }

    func count(_ call: Call, _ session: Session, _ output: OutputBytes) throws(DocumentError) -> Outcome {
        let countsAll = try asksForAll()
        if !mayBlock && !countsAll { throw .wouldBlock }
        let spec = try querySpec(call, session)
        guard let collection = try collection(session, create: false, missing: "Missing 'collection' field") else {
            return try answerNothing(spec.filter, call, session, output)
        }
        // The kept count of documents may be newer than what a follower shows.
        if countsAll, let (count, lsn) = worker.documentCount(collection, at: spec.atLeast), lsn <= engine.shownLSN {
            answerCount(count, at: lsn, collection, call, session, output)
            return .answered(hold: lsn, commitCount: 0)
        }
        if !mayBlock { throw .wouldBlock }
        let cursor = try worker.makeCount(collection, spec)
        return .work(LongWork(.count(cursor, collection: collection), cursor, spec, collection))
    }

    /// Whether nothing in a COUNT but the collection says what to count.
    private func asksForAll() throws(DocumentError) -> Bool {
        if fields.raw(.projection) != nil || fields.raw(.sort) != nil { return false }
        guard let filter = try fields.mapBytes(.filters) else { return true }
        return filter.count == 1
    }

    /// `page`: true asks for the first one, a token for the one behind it.
    func page() throws(DocumentError) -> Page? {
        guard let value = fields.raw(.page) else { return nil }
        var reader = MessagePackReader(value)
        switch reader.nextKind {
        case .bool: return (try? reader.readBool()) == true ? .first : nil
        case .binary:
            if let token = try? reader.readBinBytes() { return .behind(token) }
        default: break
        }
        throw DocumentError(
            .badRequest, "'page' is true, or the 'next' of an answer, a bin", details: [.init("field", "page")])
    }

    func distinct(_ call: Call, _ session: Session, _ output: OutputBytes) throws(DocumentError) -> Outcome {
        guard let field = try fields.text(.field) else {
            throw DocumentError(.badRequest, "Missing 'collection' or 'field' field", details: [.init("field", "field")])
        }
        var spec = DistinctSpec(field: field)
        if let filter = try fields.mapBytes(.filters) { spec.filter = filter }
        spec.limit = try fields.count(.limit)
        spec.shape = session.shape
        spec.hint = try fields.text(.hint).map { String(decoding: $0, as: UTF8.self) }
        spec.atLeast = try readPosition(call)
        spec.deadline = try deadline(call)
        spec.resultByteCountMax = node.limits.frameByteCountMax
        guard let collection = try collection(session, create: false, missing: "Missing 'collection' or 'field' field") else {
            return try answerNothing(spec.filter, call, session, output)
        }
        return .work(LongWork(.distinct(try worker.makeDistinct(collection, spec), collection: collection)))
    }

    /// The parts of a request that QUERY, COUNT and their TOON forms share.
    func querySpec(_ call: Call, _ session: Session) throws(DocumentError) -> QuerySpec {
        var spec = QuerySpec()
        if let filter = try fields.mapBytes(.filters) { spec.filter = filter }
        if let projection = fields.raw(.projection) { spec.projection = projection }
        if let sort = fields.raw(.sort) { spec.sort = sort }
        spec.limit = try fields.count(.limit)
        spec.skip = try fields.count(.skip) ?? 0
        spec.hint = try fields.text(.hint).map { String(decoding: $0, as: UTF8.self) }
        spec.shape = try shape(session)
        allowHelpers()
        spec.atLeast = try readPosition(call)
        spec.deadline = try deadline(call)
        return spec
    }

    /// The answer for a collection that nobody has written to: the request is checked, and the result is empty like that of an
    /// emptied one.
    private func answerNothing(
        _ filter: Bytes, _ call: Call, _ session: Session, _ output: OutputBytes
    ) throws(DocumentError) -> Outcome {
        _ = try CompiledFilter.compile(filter)
        let lsn = node.store.catalog.view.lsn
        let mark = begin(.success, call, lsn: lsn, output)
        let list: StaticString? =
            switch call.type {
            case .count: nil
            case .distinct: "values"
            default: "documents"
            }
        let isPage = call.type == .query ? try page() != nil : false
        let isEnvelope = session.dialect == .envelope
        let hasCount = isEnvelope || call.type == .count || call.type == .distinct
        if !hasCount, !isPage {
            output.writeArrayHeader(0)
        } else {
            output.writeMapHeader((isEnvelope ? 2 : 0) + (list == nil ? 0 : 1) + (hasCount ? 1 : 0) + (isPage ? 1 : 0))
            if isEnvelope { writeNames(nil, session, output) }
            if let list {
                output.writeString(list)
                output.writeArrayHeader(0)
            }
            if hasCount {
                output.writeString("count")
                output.writeInt(0)
            }
            if isPage { Self.writeNext(nil, output) }
        }
        output.endFrame(mark)
        return .answered(hold: 0, commitCount: 0)
    }

    // MARK: Answers

    func answerCount(
        _ count: Int, at lsn: LSN, _ collection: Collection, _ call: Call, _ session: Session, _ output: OutputBytes
    ) {
        let mark = begin(.success, call, lsn: lsn, output)
        if session.dialect == .plain {
            output.writeMapHeader(1)
        } else {
            writeEnvelope(collection, fieldCount: 3, output)
        }
        output.writeString("count")
        output.writeInt(count)
        end(mark, session, output)
    }

    /// The last field of a page.
    static func writeNext(_ token: [UInt8]?, _ output: OutputBytes) {
        output.writeString("next")
        if let token { token.withUnsafeBytes { output.writeBin($0) } } else { output.writeNil() }
    }

    func answerDistinct(
        _ query: DistinctQuery, _ collection: Collection, _ call: Call, _ session: Session, _ output: OutputBytes
    ) throws(DocumentError) {
        let mark = begin(.success, call, lsn: query.lsn, output)
        if session.dialect == .plain {
            output.writeMapHeader(2)
        } else {
            writeEnvelope(collection, fieldCount: 4, output)
        }
        output.writeString("values")
        try query.appendValues(to: output)
        output.writeString("count")
        output.writeInt(query.valueCount)
        try checkSize(mark, output)
        end(mark, session, output)
    }
}
