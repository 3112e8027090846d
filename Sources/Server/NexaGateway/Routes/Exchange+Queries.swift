/// Operations on many documents: pages, lines, counts.

import HTTPTypes
import NIOCore
import NexaServer
import NexaWire

extension Exchange {
    /// GET /collections/{c}
    func list(_ target: Target) async throws(Problem) -> Answer {
        try await answer(try QueryDescription(parameters), target)
    }

    /// POST /collections/{c}/query
    func query(_ target: Target) async throws(Problem) -> Answer { try await answer(try await description(), target) }

    /// POST /collections/{c}/explain: the costs of the first page of a query, of a pipeline or of a
    /// search.
    func explain(_ target: Target) async throws(Problem) -> Answer {
        let map = try await optionalMap() ?? RequestMap()
        if map.value("pipeline") != nil {
            let route = Route.action(target, .aggregate)
            try checkParameters(of: route)
            var explain = NodeRequest(.explain)
            explain.add(target, self)
            explain.add(try applied(map, on: route))
            try explain.addReadOptions(self)
            return try await success(try await ask(explain.frame()))
        }
        let isVector: Bool = ["vector", "vectors", "like"].contains { map.value($0) != nil }
        if isVector || map.value("text") != nil {
            try checkParameters(of: .action(target, .vectorSearch))
            return try await search(target, .explain, map)
        }
        let query = try QueryDescription(try applied(map, on: .action(target, .query)), parameters)
        var explain = NodeRequest(.explain)
        explain.add(target, self)
        query.add(to: &explain, limit: query.limit ?? QueryDescription.limitDefault)
        try explain.addReadOptions(self)
        return try await success(try await ask(explain.frame()))
    }

    private func description() async throws(Problem) -> QueryDescription {
        try QueryDescription(try await optionalMap() ?? RequestMap(), parameters)
    }

    private func answer(_ query: QueryDescription, _ target: Target) async throws(Problem) -> Answer {
        let accept = Acceptance(request.headers[.accept])
        if method != .head, accept.prefersLines { return try await lines(query, target) }
        guard accept.quality(of: MediaType.json) > 0 || accept.prefersLines else {
            throw Problem(.notAcceptable, "Documents are available as \(MediaType.json) or \(MediaType.lines)")
        }
        return try await page(query, target)
    }

    // MARK: Pages

    private static let byKey = MessagePackValue.array([["_id", 1]]).encoded()

    private func page(_ query: QueryDescription, _ target: Target) async throws(Problem) -> Answer {
        let limit = min(query.limit ?? QueryDescription.limitDefault, 1 << 40)
        // The page after an empty page would be the same page again.
        guard limit > 0 else { throw QueryParameters.bad("limit", "must be at least 1 for a page") }
        var find = NodeRequest(.query)
        find.add(target, self)
        var hidesKey = false
        if query.order == .other {
            // The node answers with a token for the next page.
            query.add(to: &find, limit: limit)
            if query.cursor?.isToken != true { find.add("page", true) }
        } else {
            // Requests one document more than the page has, to find out whether there is a next page. It begins after the last
            // key of this one.
            let projection = PageProjection(query.projection)
            hidesKey = projection.hidesKey
            query.add(to: &find, limit: limit + 1, projection: projection.asked)
            // Without a sort, a query that uses an index returns documents in the order of the index.
            if query.sort == nil { Self.byKey.withUnsafeBytes { find.add("sort", raw: $0) } }
        }
        find.add("stream", false)
        try find.addReadOptions(self)
        let frame: LocalFrame
        do throws(Problem) { frame = try await ask(find.frame()) } catch { throw QueryDescription.renamed(error) }
        let (body, next) = try await work(on: frame.payload.readableBytes) { () throws(Problem) in
            try json(of: frame, in: target, limit: limit, hidesKey: hidesKey)
        }
        var answer = finish(Answer(json: body), frame)
        if let next, method != .post, next.text.utf8.count <= Self.linkedCursorByteCountMax {
            let isNamed = target.database != nil || parameters.text("database") != nil
            let page = Location.page(
                request.path, query: request.query, cursor: next, database: isNamed ? nil : request.headers[.nexaDatabase]
            )
            answer.fields[.link] = "<\(page)>; rel=\"next\""
        }
        return answer
    }

    /// A longer cursor (after a sort by long strings) does not fit in every URL: the client sends it in the body of a query
    /// instead.
    private static let linkedCursorByteCountMax = 4_096

    private func json(
        of frame: LocalFrame, in target: Target, limit: Int, hidesKey: Bool
    ) throws(Problem) -> (text: OutputBytes, next: PageCursor?) {
        let body = JSONBody(style: style, capacity: frame.payload.readableBytes * 2 + 256)
        var page = Page()
        var next: PageCursor?
        beginResult(in: target, body)
        body.append(",\"documents\":")
        try frame.payload.withMessagePack { (reader: inout MessagePackReader) throws(MessagePackError) in
            let hasToken: Bool = reader.nextKind == .map
            page = try body.appendPage(&reader, limit: limit, hidesKey: hidesKey)
            // The map is `{documents, next}`.
            guard hasToken, try reader.readStringBytes().equals("next"), !reader.readNilIfPresent() else { return }
            next = .page(token: Array(try reader.readBinBytes()))
        }
        body.append(count: page.count)
        if page.hasMore, let key = page.lastKey { next = .behind(key: key) }
        body.append(",\"next_cursor\":")
        if let next { body.appendString(next.text) } else { body.append("null") }
        body.append("}")
        return (body.output, next)
    }

    // MARK: Lines

    /// Streams the documents, one a line. The next chunk is requested after the last one was written, so the client sets the
    /// pace.
    private func lines(_ query: QueryDescription, _ target: Target) async throws(Problem) -> Answer {
        var find = NodeRequest(.query)
        find.add(target, self)
        query.add(to: &find, limit: query.limit)
        try find.addReadOptions(self)
        return try await lines(find)
    }

    /// The streamed answer to `request`.
    private func lines(_ request: consuming NodeRequest) async throws(Problem) -> Answer {
        request.add("stream", !self.request.head.isOld)
        let frame = request.frame()
        if self.request.head.isOld { return try await wholeLines(frame) }
        let opened = try await access.openStream(frame, state, traceparent: self.request.traceparent)
        var answer = finish(Answer(status: 200, type: MediaType.lines), opened.first)
        answer.body = .stream { writer in try await self.write(opened, to: writer) }
        return answer
    }

    /// HTTP/1.0 has no chunks, so only a `Content-Length` lets its client notice a cut.
    private func wholeLines(_ request: OutputBytes) async throws(Problem) -> Answer {
        let frame: LocalFrame
        do throws(Problem) { frame = try await ask(request) } catch var problem {
            if problem.code == ErrorCode.resultTooLarge.rawValue { problem.detail += ". " + Self.streamAdvice }
            throw problem
        }
        let text: OutputBytes = try await work(on: frame.payload.readableBytes) { () throws(Problem) in
            try Self.lines(of: frame, style: style)
        }
        return finish(Answer(json: text, type: MediaType.lines), frame)
    }

    static let streamAdvice: String = "Lines are streamed only over HTTP/1.1; in nginx, set proxy_http_version 1.1"

    private func write(_ stream: NodeStream, to writer: AnswerWriter) async throws -> Answer.Ending {
        var failure: Problem?
        var frame: LocalFrame? = stream.first
        while let current = frame {
            let lines: ByteBuffer
            do throws(Problem) {
                lines = try await work(on: current.payload.readableBytes) { () throws(Problem) in
                    try Self.lines(of: current, style: style).withUnsafeBytes { ByteBuffer(bytes: $0) }
                }
            } catch {
                failure = error
                break
            }
            if lines.readableBytes > 0 { try await writer.write(lines) }
            do throws(Problem) { frame = try await stream.next(after: current) } catch {
                failure = error
                break
            }
        }
        return try await endLines(with: failure, writer)
    }

    /// Ends a body of lines. Its status was already sent, so an error is the last line.
    func endLines(with failure: Problem?, _ writer: AnswerWriter) async throws -> Answer.Ending {
        guard let failure else { return .complete }
        try await writer.write(ByteBuffer(string: lastLine(failure)))
        // Chromium discards the unread part of a broken transfer, and the console has to show that line.
        return request.headers[.requestedWith] == "nexadb-console" ? .complete : .failed
    }

    func lastLine(_ problem: Problem) -> String {
        let body = JSONBody(style: style)
        body.append("{\"error\":")
        body.append(problem, instance: request.path, requestID: requestID.text)
        body.append("}\n")
        return body.text
    }

    static func compact(_ value: MessagePackValue) -> String {
        let output = OutputBytes(capacity: 256)
        value.encoded().withUnsafeBytes { try? JSONText.write($0, into: output, style: .compact) }
        return String(decoding: output.bytes, as: UTF8.self)
    }

    private static func lines(of frame: LocalFrame, style: JSONText.Style) throws(Problem) -> OutputBytes {
        let output = OutputBytes(capacity: frame.payload.readableBytes * 2)
        try frame.payload.withMessagePack { (reader: inout MessagePackReader) throws(MessagePackError) in
            for _ in 0..<(try reader.readRowsHeader()) {
                try JSONText.write(try reader.readRawValue(), into: output, style: style)
                output.appendU8(UInt8(ascii: "\n"))
            }
        }
        return output
    }

    // MARK: Counts, values, pipelines

    func count(_ target: Target) async throws(Problem) -> Answer {
        let query = try await description()
        var count = NodeRequest(.count)
        count.add(target, self)
        if let filter = query.filter { filter.withUnsafeBytes { count.add("filters", raw: $0) } }
        count.add("hint", optional: query.hint)
        query.addCollation(to: &count)
        try count.addReadOptions(self)
        return try await fields(of: try await ask(count.frame()), in: target)
    }

    func distinct(_ target: Target) async throws(Problem) -> Answer {
        let map = try await map()
        var distinct = NodeRequest(.distinct)
        distinct.add(target, self)
        distinct.add(map)
        try distinct.addReadOptions(self)
        return try await fields(of: try await ask(distinct.frame()), in: target)
    }

    /// POST /collections/{c}/aggregate `{pipeline}`: all results in one answer, or as lines.
    func aggregate(_ target: Target) async throws(Problem) -> Answer {
        let map = try await map()
        let givesLines = Acceptance(request.headers[.accept]).prefersLines
        var aggregate = NodeRequest(.aggregate)
        aggregate.add(target, self)
        aggregate.add(map)
        try aggregate.addReadOptions(self)
        if givesLines { return try await lines(aggregate) }
        aggregate.add("stream", false)
        return try await rows(of: try await ask(aggregate.frame()), in: target, named: "documents")
    }

    /// POST /collections/{c}/materialize `{pipeline}`
    func materialize(_ target: Target) async throws(Problem) -> Answer {
        let map = try await map()
        try checkTagless()
        var request = NodeRequest(.materialize)
        request.add(target, self)
        request.add(map)
        try request.addWriteOptions(self)
        return try await success(try await ask(request.frame(), isWrite: true))
    }
}

/// What `appendPage` has written.
struct Page {
    var count = 0
    var hasMore = false
    /// `_id` of the last document.
    var lastKey: DocumentKey?
}

extension JSONBody {
    /// Appends the first `limit` documents of the response to a query.
    func appendPage(_ reader: inout MessagePackReader, limit: Int, hidesKey: Bool) throws(MessagePackError) -> Page {
        var page = Page()
        let count = try reader.readRowsHeader()
        append("[")
        for index in 0..<count {
            let document = try reader.readRawValue()
            guard index < limit else {
                page.hasMore = true
                continue
            }
            if index > 0 { append(",") }
            if hidesKey { try appendWithoutKey(document) } else { try JSONText.write(document, into: output, style: style) }
            if index == limit - 1 { page.lastKey = Self.key(of: document) }
        }
        append("]")
        page.count = min(count, limit)
        return page
    }

    private func appendWithoutKey(_ document: UnsafeRawBufferPointer) throws(MessagePackError) {
        var reader = MessagePackReader(document)
        let rest = OutputBytes(capacity: document.count)
        let count = try reader.readMapHeader()
        rest.writeMapHeader(Self.key(of: document) == nil ? count : count - 1)
        for _ in 0..<count {
            let name = try reader.readRawValue()
            let value = try reader.readRawValue()
            var reader = MessagePackReader(name)
            if (try? reader.readStringBytes())?.equals("_id") == true { continue }
            rest.append(name)
            rest.append(value)
        }
        try JSONText.write(rest.bytes, into: output, style: style)
    }

    private static func key(of document: UnsafeRawBufferPointer) -> DocumentKey? {
        var reader = MessagePackReader(document)
        guard let count = try? reader.readMapHeader() else { return nil }
        for _ in 0..<count {
            guard let name = try? reader.readStringBytes() else { return nil }
            if name.equals("_id") { return try? reader.readKey() }
            guard (try? reader.skipValue()) != nil else { return nil }
        }
        return nil
    }
}
