/// POST /collections/{c}/bulk: many documents in one request.

import HTTPTypes
import NIOCore
import NexaServer
import NexaWire

extension Exchange {
    func bulk(into target: Target) async throws(Problem) -> Answer {
        try await admitBody()
        try checkTagless()
        for name in ["atomic", "ordered"] where sendsLines {
            guard try parameters.flag(name) == true else { continue }
            throw QueryParameters.bad(name, "needs a JSON array as the body: lines are stored independently of each other")
        }
        for name in ["channel", "dead_letters"] where !sendsLines && parameters.text(name) != nil {
            throw QueryParameters.bad(name, "needs a body of type \(MediaType.lines)")
        }
        if parameters.text("dead_letters") != nil, parameters.text("channel") == nil {
            throw QueryParameters.bad("dead_letters", "does not apply without 'channel'")
        }
        return sendsLines ? try await bulkLines(into: target) : try await bulkList(into: target)
    }

    /// `{"documents": [...]}` or only the list: one batch, atomic unless `?atomic=false`.
    private func bulkList(into target: Target) async throws(Problem) -> Answer {
        let text = try await BodyReader(self).all()
        let frame = try await work(on: text.readableBytes) { () throws(Problem) in try batchFrame(target, text) }
        let isStrict: Bool = try parameters.flag("strict") ?? false
        let response: LocalFrame = try await ask(frame, isWrite: true)
        if isStrict, response.payload.withUnsafeReadableBytes({ findValue("errors", in: $0) != nil }) {
            throw try await work(on: response.payload.readableBytes) { () throws(Problem) in
                let result = response.payload.withUnsafeReadableBytes { try? MessagePackValue(decoding: $0) }
                guard let count = result?["count"]?.intValue, let errors = result?["errors"]?.arrayValue else {
                    throw JSONBody.unreadable
                }
                return Self.rejection(count: Int(count), errors.count, Array(errors.prefix(Self.failureCountMax)))
            }
        }
        return try await success(response, status: 201)
    }

    private static func summary(count: Int, _ failureCount: Int, _ failures: [MessagePackValue]) -> [MessagePackValue.Entry] {
        [.init("count", .int(Int64(count))), .init("error_count", .int(Int64(failureCount))), .init("errors", .array(failures))]
    }

    /// The response of a strict request. It is a 4xx, because a retry would duplicate what is stored.
    private static func rejection(count: Int, _ failureCount: Int, _ failures: [MessagePackValue]) -> Problem {
        let first: String = failures.first?["error"]?.stringValue ?? ""
        return Problem(
            .rejected, "Documents stored: \(count); rejected: \(failureCount). The first error: \(first)",
            details: summary(count: count, failureCount, failures))
    }

    private func batchFrame(_ target: Target, _ text: ByteBuffer) throws(Problem) -> OutputBytes {
        let bytes = try json.parse(text)
        var map = RequestMap()
        let documents: [UInt8]?
        switch bytes.withUnsafeBytes({ MessagePackReader($0).nextKind }) {
        case .array: documents = bytes
        case .map:
            map = try applied(try RequestMap(bytes))
            documents = map.value("documents")
        default: documents = nil
        }
        guard let documents else {
            throw Problem(.badPayload, "The body must be {\"documents\": [...]} or an array of documents")
        }
        var batch = NodeRequest(.batchWrite, capacity: documents.count + 256)
        batch.add(target, self)
        documents.withUnsafeBytes { batch.add("documents", raw: $0) }
        batch.add(map, renaming: ["documents": nil])
        try batch.add(flags: ["atomic", "ordered"], parameters, beside: map)
        try batch.addWriteOptions(self)
        return batch.frame()
    }

    // MARK: Lines

    /// Number of failures that a summary lists; further ones are only counted.
    private static let failureCountMax = 1_000

    /// Stores one document a line, in batches that are acknowledged one by one. A line that cannot be stored is reported, and
    /// the others are stored all the same.
    ///
    /// The answer is a summary, or with `Accept: application/x-ndjson` one line for each line of the request. Such a client has
    /// to read the answer while it sends; otherwise both sides would wait for each other.
    private func bulkLines(into target: Target) async throws(Problem) -> Answer {
        guard Acceptance(request.headers[.accept]).prefersLines else { return try await bulkSummary(into: target) }
        if try parameters.flag("strict") == true || parameters.text("channel") != nil {
            throw QueryParameters.bad(
                parameters.text("channel") == nil ? "strict" : "channel", "needs a summary: send no Accept: \(MediaType.lines)")
        }
        var answer = Answer(status: 200, type: MediaType.lines)
        answer.body = .stream { writer in try await self.writeOutcomes(of: target, to: writer) }
        return answer
    }

    /// `{status, collection, count, error_count, errors: [{index, code, error}], skipped?}`
    private func bulkSummary(into target: Target) async throws(Problem) -> Answer {
        var (count, failureCount) = (0, 0)
        var failures: [MessagePackValue] = []
        var token: PositionToken?
        var isSlowDown = false
        let isStrict: Bool = try parameters.flag("strict") ?? false
        let upload: ChannelUpload? = try await ChannelUpload.open(self, target)
        let load = try BulkLoad(self, target, through: upload)
        let stopped = await load.run { (batch: BulkLoad.Batch) async in
            token = batch.token ?? token
            isSlowDown = batch.isSlowDown
            for outcome in batch.outcomes {
                guard case .failed(let line, let code, let error) = outcome else {
                    count += 1
                    continue
                }
                failureCount += 1
                guard failures.count < Self.failureCountMax else { continue }
                failures.append(["index": .int(Int64(line)), "code": .string(code), "error": .string(error)])
            }
        }
        if var problem = stopped {
            // The documents that were acknowledged before the error stay stored.
            problem.details.append(.init("count", .int(Int64(count))))
            throw problem
        }
        if isStrict, failureCount > 0 { throw Self.rejection(count: count, failureCount, failures) }
        var entries: [MessagePackValue.Entry] =
            [.init("status", failureCount == 0 ? "success" : "partial"), .init("collection", .string(target.collection))]
            + Self.summary(count: count, failureCount, failures)
        if let upload { entries.append(.init("skipped", .int(Int64(upload.committed.lineCount)))) }
        var answer = Answer(status: failureCount == 0 ? 201 : 200, value: .map(entries))
        answer.token = token
        if isSlowDown { answer.fields[.nexaSlowDown] = "1" }
        return answer
    }

    /// `{index, status: 201, id}` or `{index, status, error: {code, error}}` for each line.
    private func writeOutcomes(of target: Target, to writer: AnswerWriter) async throws {
        let stopped = try await BulkLoad(self, target).run { (batch: BulkLoad.Batch) async throws in
            let text = JSONBody(style: style, capacity: 64 << 10)
            for outcome in batch.outcomes { text.append(outcome) }
            try await writer.write(ByteBuffer(bytes: text.output.bytes))
        }
        if let stopped { try await writer.write(ByteBuffer(string: lastLine(stopped))) }
    }

    /// The last line of a streamed answer that fails: the status was already sent, so the error is in the body.
    func lastLine(_ problem: Problem) -> String {
        let body = JSONBody(style: .compact)
        body.append("{\"error\":")
        body.append(problem, instance: request.path, requestID: requestID.text)
        body.append("}\n")
        return body.text
    }
}

extension JSONBody {
    fileprivate func append(_ outcome: BulkLoad.Outcome) {
        switch outcome {
        case .stored(let line, let id):
            append(string: "{\"index\":\(line),\"status\":201,\"id\":")
            append(id: id)
        case .failed(let line, let code, let error):
            let status = ErrorCode(rawValue: code).map { Problem.status(of: $0) } ?? 400
            append(string: "{\"index\":\(line),\"status\":\(status),\"error\":{\"code\":")
            appendString(code)
            append(",\"error\":")
            appendString(error)
            append("}")
        }
        append("}\n")
    }
}
