/// CREATE, UPDATE and DELETE. They run on the event loop unless they need the disk or the engine
/// stalls writes.

import NexaDocumentModel
import NexaDocuments
import NexaSettings
import NexaStorage
import NexaSystem
import NexaWire

struct WriteCommands: RequestHandler {
    let executor: Executor

    func create(_ call: inout Call, _ session: Session, _ output: OutputBytes) throws(DocumentError) -> Outcome {
        var shape: DocumentShape? = try fields.returnedShape(session)
        if session.dialect.has(.addsID) { shape?.insert(.addsID) }
        try checkPressure()
        guard let data = try fields.mapBytes(.data) else {
            throw DocumentError(.badRequest, "Missing 'collection' or 'data' field", details: [.init("field", "data")])
        }
        try call.applyWriteConcern(fields, policy)
        let operation = try fields.idempotencyKey()
        guard
            let collection = try collection(
                call, session, create: true, for: operation, missing: "Missing 'collection' or 'data' field")
        else {
            throw DocumentError(.internal, "The collection was dropped right after its creation")
        }
        let options = try writeOptions(call, session)
        let result = try worker.create(collection, document: data, options: options, operation: operation)
        respondToWrite(result, shape, call, session, output)
        return .responded(hold: result.lsn, commitCount: 1)
    }

    func update(_ call: inout Call, _ session: Session, _ output: OutputBytes) throws(DocumentError) -> Outcome {
        try checkPressure()
        let key = try fields.requiredKey("Missing 'collection', 'key', or 'updates' field")
        guard let updates = try fields.updates() else {
            throw DocumentError(
                .badRequest, "Missing 'collection', 'key', or 'updates' field", details: [.init("field", "updates")])
        }
        let shape: DocumentShape? = try fields.returnedShape(session)
        try call.applyWriteConcern(fields, policy)
        let options = try writeOptions(call, session)
        let operation = try fields.idempotencyKey()
        let collection = try self.collection(
            call, session, create: options.upserts, for: operation, missing: "Missing 'collection', 'key', or 'updates' field")
        if let collection { try fields.checkHint(collection) }
        guard let collection,
            let result = try worker.update(collection, key: key, updates: updates, options: options, operation: operation)
        else {
            respondNotFound(call, lsn: engine.appliedLSN, output)
            return .responded(hold: engine.appliedLSN, commitCount: 0)
        }
        if result.isGone, shape != nil { throw Self.resultLost }
        respondToWrite(result, shape, call, session, output)
        return .responded(hold: result.lsn, commitCount: 1)
    }

    func delete(_ call: inout Call, _ session: Session, _ output: OutputBytes) throws(DocumentError) -> Outcome {
        try checkPressure()
        let key = try fields.requiredKey("Missing 'collection' or 'key' field")
        let returnsID: Bool = try fields.returnsID() || !session.dialect.has(.returnsWritten)
        try call.applyWriteConcern(fields, policy)
        let options = try writeOptions(call, session)
        let operation = try fields.idempotencyKey()
        let collection = try self.collection(
            call, session, create: false, for: operation, missing: "Missing 'collection' or 'key' field")
        if let collection { try fields.checkHint(collection) }
        guard let collection, let lsn = try worker.delete(collection, key: key, options: options, operation: operation)
        else {
            respondNotFound(call, lsn: engine.appliedLSN, output)
            return .responded(hold: engine.appliedLSN, commitCount: 0)
        }
        let mark = begin(.success, call, lsn: lsn, output)
        if returnsID {
            output.writeID(key: key)
        } else {
            output.writeMapHeader(2)
            output.writeString("id")
            output.writeID(key: key)
            output.writeString("deleted")
            output.writeBool(true)
        }
        end(mark, session, output)
        return .responded(hold: lsn, commitCount: 1)
    }

    private static var resultLost: DocumentError {
        DocumentError(
            .historyLost,
            "An earlier attempt has applied this update, but the document that it returned is no longer in the log "
                + "(change-log-bytes sets the retention)", details: [.init("applied", .bool(true))])
    }

    private func respondToWrite(
        _ result: WriteResult, _ shape: DocumentShape?, _ call: Call, _ session: Session, _ output: OutputBytes
    ) {
        let mark = begin(.success, call, lsn: result.lsn, output)
        if let shape {
            result.document.append(to: output, shape: shape)
            if isTooLarge(mark, output), session.dialect.has(.limitsDocuments) {
                guard call.type == .create else { return withholdDocument(mark, call, session, output) }
                // The caller has sent the rest.
                output.truncate(to: mark.payloadOffset)
                writeID(of: result.document, shape: shape, output)
            }
        } else {
            output.writeID(key: result.document.key)
        }
        end(mark, session, output)
    }

    /// Stands in for a document that exceeds the frame limit.
    private func writeID(of document: DocumentView, shape: DocumentShape, _ output: OutputBytes) {
        let names: [StaticString] = shape.contains(.addsID) && !document.flags.contains(.ownID) ? ["id", "_id"] : ["_id"]
        output.writeMapHeader(names.count)
        for name in names {
            output.writeString(name)
            output.writeID(key: document.key)
        }
    }
}

extension RequestHandler {
    /// Replaces a response whose document exceeds the frame limit by an error. The write is
    /// committed, so the error is not thrown: it has to wait for the write concern.
    @inline(never)
    func withholdDocument(_ mark: FrameMark, _ call: Call, _ session: Session, _ output: OutputBytes) {
        var error: DocumentError = .documentTooLarge(policy.frameByteCountMax)
        error.message = "The write was applied, but its result cannot be returned. " + error.message
        error.details.append(.init("applied", .bool(true)))
        output.truncate(to: mark.offset)
        executor.fail(error, session, requestID: call.requestID, into: output)
    }
}

extension RequestFields {
    /// The form of the document in the response to a write; nil: only its id. Read it before the
    /// write, which must not fail once it is committed.
    @inline(__always)
    fileprivate func returnedShape(_ session: Session) throws(DocumentError) -> DocumentShape? {
        if try returnsID() { return nil }
        let returned: DocumentShape = try shape(session)
        return session.dialect.has(.returnsWritten) ? returned : nil
    }

    /// The field `updates`: a map, or the array of a pipeline.
    @inline(__always)
    func updates() throws(DocumentError) -> Bytes? {
        if let value: Bytes = raw(.updates), value[0] & 0xF0 == 0x80 || value.kind == .array { return value }
        return try mapBytes(.updates)
    }
}
