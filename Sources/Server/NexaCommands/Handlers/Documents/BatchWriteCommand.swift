/// BATCH_WRITE: small batches run on the event loop, large ones in the work pool; each is one record of the log.

import NexaDocumentModel
import NexaDocuments
import NexaWire

struct BatchWriteCommand: RequestHandler {
    let executor: Executor

    /// Payloads above this do not run on an event loop.
    static let inlineBatchByteCountMax = 8 << 10

    func batchWrite(
        _ call: inout Call, _ payload: Bytes, _ session: Session, _ output: OutputBytes
    ) throws(DocumentError) -> Outcome {
        if !mayBlock && payload.count > Self.inlineBatchByteCountMax { throw .mustOffload }
        try checkPressure()
        if fields.raw(.returning) != nil, try !fields.returnsID() {
            throw DocumentError.badField(.returning, "'return' does not apply to a batch, which returns ids")
        }
        let missing: StaticString = "Missing 'collection' or 'documents' field"
        let operation = try fields.idempotencyKey()
        let items: BatchRequest.Items
        var collection: Collection?
        if let documents = try list(.documents) {
            if try list(.operations).map({ $0.count > 1 }) == true {
                throw DocumentError.badField(.operations, "A batch takes 'documents' or 'operations', not both")
            }
            if try fields.flag(.upsert) == true {
                throw DocumentError.badField(
                    .upsert, "'documents' are only created: to replace existing ones, send 'operations' with put")
            }
            items = .documents(documents)
            collection = try self.collection(call, session, create: true, for: operation, missing: missing)
        } else if let operations = try list(.operations) {
            items = .operations(operations)
            if fields.raw(.collection) != nil {
                collection = try self.collection(call, session, create: true, for: operation, missing: missing)
            }
        } else {
            throw DocumentError(.badRequest, "\(missing)", details: [.init("field", "documents")])
        }
        try call.applyWriteConcern(fields, policy)
        let named = try fields.text(.database)
        return try session.database.span.withUnsafeBytes { sessionDatabase throws(DocumentError) in
            let database = named.flatMap { $0.isEmpty ? nil : $0 } ?? sessionDatabase
            var request = BatchRequest(items: items, database: database, collection: collection)
            request.isAtomic = try fields.flag(.atomic) ?? true
            request.isOrdered = try fields.flag(.ordered) ?? true
            request.upserts = try fields.flag(.upsert)
            request.options = try writeOptions(call, session)
            request.operation = operation
            request.takesStored = session.mayRestore(into: database)
            let result = try BatchWriter(worker).write(request)
            respond(result, call, session, output)
            return .responded(hold: result.lsn, commitCount: 1)
        }
    }

    /// The raw array in `field`; nil if it is absent.
    private func list(_ field: RequestField) throws(DocumentError) -> Bytes? {
        try RequestFields.reading { () throws(WireError) in try fields.array(field) }
    }

    private func respond(_ result: BatchResult, _ call: Call, _ session: Session, _ output: OutputBytes) {
        let mark = begin(.success, call, lsn: result.lsn, output)
        output.writeMapHeader(result.errors.isEmpty ? 2 : 3)
        output.writeString("ids")
        result.keys.encode(into: output)
        output.writeString("count")
        output.writeInt(result.count)
        if !result.errors.isEmpty {
            output.writeString("errors")
            result.errors.encode(into: output)
        }
        end(mark, session, output)
    }
}
