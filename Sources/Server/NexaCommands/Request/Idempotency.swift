/// Recognizes a retried write by its idempotency key, `op_id`. The document worker looks the key up
/// in the idempotency table and returns the first attempt's result instead of writing again.

import NexaDocumentModel
import NexaDocuments
import NexaWire

extension RequestFields {
    /// The write's idempotency key; nil if it has none.
    @inline(__always)
    func idempotencyKey() throws(DocumentError) -> OperationID? {
        has(.opID) ? try parseIdempotencyKey() : nil
    }

    @inline(never)
    private func parseIdempotencyKey() throws(DocumentError) -> OperationID? {
        guard let raw = raw(.opID) else { return nil }
        var reader = MessagePackReader(raw)
        guard let bytes = try? reader.readBinBytes(), let operation = OperationID(bytes) else {
            throw DocumentError(
                .badRequest, "'op_id' must be a bin of \(OperationID.byteCount) bytes", details: [.init("field", "op_id")])
        }
        return operation
    }
}

extension RequestHandler {
    /// Rejects an `op_id` on a type of write that is not deduplicated.
    @inline(never)
    func checkIdempotencyKey(_ call: Call) throws(DocumentError) {
        guard !call.type.takes(.opID), call.type.isWrite, fields.raw(.opID) != nil else { return }
        throw DocumentError(.unsupported, "\(call.type.name) takes no 'op_id'", details: [.init("field", "op_id")])
    }

    /// The collection of a write that may be a retry. If it does not exist but the idempotency
    /// table has the key, it was dropped after the first attempt, and the retry must not recreate
    /// it.
    func collection(
        _ call: Call, _ session: Session, create: Bool, for operation: OperationID?, missing: StaticString
    ) throws(DocumentError) -> Collection? {
        let found = try collection(call, session, create: create && operation == nil, missing: missing)
        guard found == nil, let operation else { return found }
        if try IdempotentWriter(worker).hasRecord(of: operation, mayBlock: mayBlock) {
            let names = fields.requestedNames(session)
            return .dropped(database: names.database, name: names.collection)
        }
        try IdempotentWriter(worker).checkReceipt(of: operation, mayBlock: mayBlock)
        return create ? try collection(call, session, create: true, missing: missing) : nil
    }
}
