/// POST /batch: guarded writes to several collections of a database, as one BATCH_WRITE.
///
/// The node takes null for an absent field, which would make a guarded write unconditional, and it
/// fails only the faulty operation of a batch that is not atomic. So the gateway refuses the whole
/// batch for a wrong name or a null; the node checks the values.

import HTTPTypes
import NIOCore
import NexaServer
import NexaWire

extension Exchange {
    func batch(in database: String?) async throws(Problem) -> Answer {
        try checkTagless()
        let text: ByteBuffer = try await body()
        let frame: OutputBytes = try await work(on: text.readableBytes) { () throws(Problem) in
            try operationsFrame(database ?? self.database, try RequestMap(try RequestJSON.parse(text)))
        }
        let response: LocalFrame = try await ask(frame, isWrite: true)
        try await checkAllWritten(response)
        let result: OutputBytes = try await work(on: response.payload.readableBytes) { () throws(Problem) in
            try batchResult(response)
        }
        return finish(Answer(status: 200, json: result), response)
    }

    private func operationsFrame(_ database: String?, _ map: RequestMap) throws(Problem) -> OutputBytes {
        let map: RequestMap = try applied(map)
        try Self.checkMode(isAtomic: try map.flag("atomic"), isOrdered: try map.flag("ordered"))
        var batch = NodeRequest(.batchWrite, capacity: map.byteCount + 256)
        batch.add("database", optional: database)
        try batch.addOperations(of: map)
        batch.add(map, renaming: ["operations": nil])
        try batch.addWriteOptions(self)
        return batch.frame()
    }

    /// An atomic batch has no operations left to apply after a failure.
    static func checkMode(isAtomic: Bool?, isOrdered: Bool?) throws(Problem) {
        guard isOrdered == false, isAtomic != false else { return }
        throw Problem(
            .badRequest, "'ordered' can be false only if 'atomic' is: otherwise one failure rejects the whole batch",
            details: [.init("field", "ordered")])
    }

    /// `{status, document_ids, count}`
    private func batchResult(_ response: LocalFrame) throws(Problem) -> OutputBytes {
        let body = JSONBody(style: style)
        body.append("{\"status\":\"success\"")
        _ = try response.payload.withMessagePack { (reader: inout MessagePackReader) throws(MessagePackError) in
            try body.appendBatch(&reader)
        }
        body.append("}")
        return body.output
    }
}

extension NodeRequest {
    mutating func addOperations(of map: RequestMap) throws(Problem) {
        var operations: [UInt8] = map.value("operations") ?? []
        var hasObjectKey = false
        if let problem = operations.withUnsafeBytes({ BatchOperations.problem(in: $0, &hasObjectKey) }) { throw problem }
        if hasObjectKey { operations = operations.withUnsafeBytes(BatchOperations.unwrappingKeys) }
        operations.withUnsafeBytes { add("operations", raw: $0) }
    }
}

/// Finds a field that the node would ignore, in one pass over the operations.
private enum BatchOperations {
    private static let fields: [StaticString] = [
        "op", "collection", "key", "data", "updates", "upsert", "if_match", "filters", "filter",
    ]

    static func problem(in operations: UnsafeRawBufferPointer, _ hasObjectKey: inout Bool) -> Problem? {
        var reader = MessagePackReader(operations)
        guard let count = try? reader.readArrayHeader() else {
            return Problem(.badRequest, "'operations' must be an array", details: [.init("field", "operations")])
        }
        for index in 0..<count {
            guard var problem = problem(inNext: &reader, &hasObjectKey) else { continue }
            problem.details.append(.init("index", .int(Int64(index))))
            return problem
        }
        return nil
    }

    /// Replaces each key `{"_id": id}` by the id. The operations have no `problem`.
    static func unwrappingKeys(_ operations: UnsafeRawBufferPointer) -> [UInt8] {
        let output = OutputBytes(capacity: operations.count)
        var (reader, copied) = (MessagePackReader(operations), 0)
        for _ in 0..<((try? reader.readArrayHeader()) ?? 0) {
            for _ in 0..<((try? reader.readMapHeader()) ?? 0) {
                guard let name = try? reader.readStringBytes(), let value = try? reader.readRawValue(), name.equals("key"),
                    let id = wrappedID(value)
                else { continue }
                output.append(UnsafeRawBufferPointer(rebasing: operations[copied..<reader.position - value.count]))
                output.append(id)
                copied = reader.position
            }
        }
        output.append(UnsafeRawBufferPointer(rebasing: operations[copied...]))
        return output.withUnsafeBytes { Array($0) }
    }

    private static func wrappedID(_ key: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer? {
        var reader = MessagePackReader(key)
        guard (try? reader.readMapHeader()) == 1, (try? reader.readStringBytes())?.equals("_id") == true else { return nil }
        return try? reader.readRawValue()
    }

    private static func problem(inNext reader: inout MessagePackReader, _ hasObjectKey: inout Bool) -> Problem? {
        guard let count = try? reader.readMapHeader() else { return bad("op", "An operation must be an object with 'op'") }
        var (isUpdate, isDelete, hasData, hasUpdates): (Bool, Bool, Bool, Bool) = (false, false, false, false)
        for _ in 0..<count {
            guard let name = try? reader.readStringBytes(), let bytes = try? reader.readRawValue() else {
                return bad("op", "An operation must be an object with 'op'")
            }
            guard let field = fields.first(where: { name.equals($0) }) else {
                let names = FieldNames(fields.map { "\($0)" }.joined(separator: " "), tolerated: "")
                let text = String(decoding: name.prefix(256), as: UTF8.self)
                return Exchange.unknown("field", text, names.intended(by: text), among: names)
            }
            var value = MessagePackReader(bytes)
            if value.readNilIfPresent() { return bad("\(field)", "'\(field)' must not be null") }
            // As in the clients: a bare object is more often a filter by mistake than an id.
            if name.equals("key"), value.nextKind == .map, DocumentKey(id: bytes) != nil || wrappedID(bytes) != nil {
                hasObjectKey = true
                guard wrappedID(bytes) != nil else {
                    return bad("key", "'key' is an id, not a filter: write an id that is an object as {\"_id\": {\"a\": 1}}")
                }
            }
            if name.equals("op"), let kind = try? value.readStringBytes() {
                (isUpdate, isDelete) = (kind.equals("update"), kind.equals("delete"))
            }
            hasData = hasData || name.equals("data")
            hasUpdates = hasUpdates || name.equals("updates")
        }
        if hasData, isUpdate || isDelete { return bad("data", "Only create and put take 'data'") }
        return hasUpdates && !isUpdate ? bad("updates", "Only update takes 'updates'") : nil
    }

    private static func bad(_ field: String, _ detail: String) -> Problem {
        Problem(.badRequest, detail, details: [.init("field", .string(field))])
    }
}
