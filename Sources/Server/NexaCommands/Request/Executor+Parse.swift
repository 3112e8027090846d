// Turns a payload into the executor's `fields`.

import NexaDocumentModel
import NexaDocuments
import NexaWire

extension Executor {
    /// Returns the payload to execute, to which the fields point.
    @inline(__always)
    func readFields(_ payload: Bytes, _ type: MessageType, acceptsCompact: Bool, isValidated: Bool) throws(DocumentError) -> Bytes
    {
        if case .channelWrite = type { return try parseChannelWrite(payload) }
        if isValidated || !fields.scan(payload, type: type, acceptsCompact: acceptsCompact) {
            try parse(payload, type, acceptsCompact: acceptsCompact, isValidated: isValidated)
        }
        return payload
    }

    /// The slow path: validates the payload and collects its fields in two passes, with precise
    /// errors.
    @inline(never)
    func parse(
        _ payload: UnsafeRawBufferPointer, _ type: MessageType, acceptsCompact: Bool, isValidated: Bool
    ) throws(DocumentError) {
        if !isValidated, !payload.isEmpty, !payloadIsValid(payload), let error = validate(payload).error {
            throw DocumentError(error)
        }
        do throws(WireError) {
            try fields.parse(payload, type: type, acceptsCompact: acceptsCompact)
        } catch {
            throw DocumentError(error)
        }
        if fields.rawCollation != nil, !messages.takes("collation", in: type) { try fields.checkCollation(in: type) }
    }

    /// Returns the payload to execute. That may be a copy, so an earlier attempt says nothing about
    /// the validity of `payload`.
    @inline(never)
    private func parseChannelWrite(_ payload: Bytes) throws(DocumentError) -> Bytes {
        isolatedPayload = nil
        if fields.scan(payload, type: .channelWrite, acceptsCompact: false) { return payload }
        if !payloadIsValid(payload) { isolatedPayload = InvalidItems.isolate(in: payload) }
        let executed: Bytes = isolatedPayload?.bytes ?? payload
        try parse(executed, .channelWrite, acceptsCompact: false, isValidated: false)
        return executed
    }
}
