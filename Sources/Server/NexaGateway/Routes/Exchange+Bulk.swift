/// POST /collections/{c}/bulk: many documents in one request.

import HTTPTypes
import NIOCore
import NexaWire

extension Exchange {
    func bulk(into target: Target) async throws(Problem) -> Answer {
        try await admitBody()
        try checkTagless()
        for name in ["atomic", "ordered"] where sendsLines {
            guard try parameters.flag(name) == true else { continue }
            throw QueryParameters.bad(name, "needs a JSON array as the body: lines are stored independently of each other")
        }
        return sendsLines ? try await bulkLines(into: target) : try await bulkList(into: target)
    }

    /// `{"documents": [...]}` or only the list: one batch, atomic unless `?atomic=false`.
    private func bulkList(into target: Target) async throws(Problem) -> Answer {
        let text = try await BodyReader(self).all()
        let frame = try await work(on: text.readableBytes) { () throws(Problem) in try batchFrame(target, text) }
        return try await success(try await ask(frame, isWrite: true), status: 201)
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
        var answer = Answer(status: 200, type: MediaType.lines)
        answer.body = .stream { writer in try await self.writeOutcomes(of: target, to: writer) }
        return answer
    }

    /// `{status, collection, count, error_count, errors: [{index, code, error}]}`
    private func bulkSummary(into target: Target) async throws(Problem) -> Answer {
        var (count, failureCount) = (0, 0)
        var failures: [MessagePackValue] = []
        var token: PositionToken?
        var isSlowDown = false
        let stopped = await BulkLoad(self, target).run { (batch: BulkLoad.Batch) async in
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
        var answer = Answer(
            status: failureCount == 0 ? 201 : 200,
            value: .map([
                .init("status", failureCount == 0 ? "success" : "partial"), .init("collection", .string(target.collection)),
                .init("count", .int(Int64(count))), .init("error_count", .int(Int64(failureCount))),
                .init("errors", .array(failures)),
            ]))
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
