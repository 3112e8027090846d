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
        if try parameters.flag("strict") == false, parameters.text("dead_letters") == nil {
            throw QueryParameters.bad("strict", "can be false only with 'dead_letters': a rejected document fails the request")
        }
        return sendsLines ? try await bulkLines(into: target) : try await bulkList(into: target)
    }

    /// `{"documents": [...]}` or only the list: one batch, atomic unless `?atomic=false`.
    private func bulkList(into target: Target) async throws(Problem) -> Answer {
        let text = try await BodyReader(self).all()
        let frame = try await work(on: text.readableBytes) { () throws(Problem) in try batchFrame(target, text) }
        let response: LocalFrame = try await ask(frame, isWrite: true)
        try await checkAllWritten(response)
        return try await result(response, in: target, status: 201) {
            (body: JSONBody, reader: inout MessagePackReader) throws(MessagePackError) in
            let count: Int = try body.appendBatch(&reader)
            body.append(string: ",\"message\":\"Inserted \(count) documents\"")
        }
    }

    private func batchFrame(_ target: Target, _ text: ByteBuffer) throws(Problem) -> OutputBytes {
        let bytes = try RequestJSON.parse(text)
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
        try Self.checkMode(
            isAtomic: try RequestMap.agreed("atomic", map.flag("atomic"), parameters.flag("atomic")),
            isOrdered: try RequestMap.agreed("ordered", map.flag("ordered"), parameters.flag("ordered")))
        var batch = NodeRequest(.batchWrite, capacity: documents.count + 256)
        batch.add(target, self)
        documents.withUnsafeBytes { batch.add("documents", raw: $0) }
        batch.add(map, renaming: ["documents": nil])
        try batch.add(flags: ["atomic", "ordered"], parameters, beside: map)
        try batch.addWriteOptions(self)
        return batch.frame()
    }

    // MARK: Lines

    /// Stores one document a line, in batches that are acknowledged one by one. A line that cannot be stored fails the
    /// request at its end, so the others are stored all the same.
    ///
    /// The answer is a summary, or with `Accept: application/x-ndjson` one line for each line of the request. Such a client has
    /// to read the answer while it sends; otherwise both sides would wait for each other.
    private func bulkLines(into target: Target) async throws(Problem) -> Answer {
        guard Acceptance(request.headers[.accept]).prefersLines else { return try await bulkSummary(into: target) }
        if parameters.text("channel") != nil {
            throw QueryParameters.bad("channel", "needs a summary: send no Accept: \(MediaType.lines)")
        }
        if request.head.isOld { throw Problem(.notAcceptable, Self.streamAdvice) }
        var answer = Answer(status: 200, type: MediaType.lines)
        answer.body = .stream { writer in try await self.writeOutcomes(of: target, to: writer) }
        return answer
    }

    /// `{status, collection, count, error_count, errors: [{index, code, error}], skipped?}`
    private func bulkSummary(into target: Target) async throws(Problem) -> Answer {
        let isStrict: Bool = try parameters.flag("strict") == true
        let allowsRejected: Bool = !isStrict && parameters.text("dead_letters") != nil
        let upload: ChannelUpload? = try await ChannelUpload.open(self, target)
        // A retry skips the lines that were rejected before, and must fail as the first attempt did.
        var summary = BulkSummary(errorCount: isStrict ? upload?.rejectedCount ?? 0 : 0)
        let stopped = try await BulkLoad(self, target, through: upload).run { (batch: BulkLoad.Batch) async in summary.add(batch)
        }
        if let problem = summary.problem(stoppedBy: stopped, allowsRejected: allowsRejected) { throw problem }
        let isWhole: Bool = summary.errorCount == 0
        var entries: [MessagePackValue.Entry] =
            [.init("status", isWhole ? "success" : "partial"), .init("collection", .string(target.collection))] + summary.entries
        if let upload { entries.append(.init("skipped", .int(Int64(upload.committed.lineCount)))) }
        var answer = Answer(status: isWhole ? 201 : 200, value: .map(entries))
        answer.token = summary.token
        if summary.isSlowDown { answer.fields[.nexaSlowDown] = "1" }
        return answer
    }

    /// `{index, status: 201, id}` or `{index, status, error: {code, error}}` for each line.
    private func writeOutcomes(of target: Target, to writer: AnswerWriter) async throws -> Answer.Ending {
        var summary = BulkSummary()
        let stopped = try await BulkLoad(self, target).run { (batch: BulkLoad.Batch) async throws in
            summary.add(batch)
            let text = JSONBody(style: style, capacity: 64 << 10)
            for outcome in batch.outcomes { text.append(outcome) }
            try await writer.write(ByteBuffer(bytes: text.output.bytes))
        }
        return try await endLines(with: summary.problem(stoppedBy: stopped, allowsRejected: false), writer)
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
