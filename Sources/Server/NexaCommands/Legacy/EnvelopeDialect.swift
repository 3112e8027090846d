// The envelope dialect of upstream's published clients, as an adapter around the handlers. They
// write the plain response, on an event loop or in a slice of the pool, and this wraps it before the
// connection sees it. Errors, NOT_FOUND and the frames of streams are the same in both dialects.

import NexaAccess
import NexaDocumentModel
import NexaDocuments
import NexaSystem
import NexaWire

extension Dialect {
    /// Upstream's clients accept a document of any length, get only its id from a write, and cannot
    /// parse a DUPLICATE frame. They name no dialect, and create a collection with a marker document.
    static func envelope(isNamed: Bool, _ features: Features) -> Dialect {
        var rules: Rules = .hasEnvelope
        if !isNamed { rules.insert(.takesMarkers) }
        if features.contains(.duplicate) { rules.insert(.sendsDuplicateFrames) }
        return Dialect(shape: .dropsVector, rules: rules)
    }
}

extension Executor {
    @inline(never)
    func dispatchInEnvelope(
        _ call: inout Call, _ payload: Bytes, _ session: inout Session, _ principal: Principal?, _ output: OutputBytes
    ) throws(DocumentError) -> Outcome {
        let envelope: Envelope? = layout(of: call.type).map { [type = call.type, session] layout in
            Envelope(layout: layout, names: fields.requestedNames(session), streamsWhenLarge: streamsWhenLarge(type, session))
        }
        let start: Int = output.byteCount
        if let envelope { makeRoom(for: envelope) }
        defer { releaseRoom() }
        let outcome: Outcome = try dispatchPlain(&call, payload, &session, principal, output)
        guard let envelope else { return outcome }
        if case .work(let work) = outcome { return .continuing(EnvelopedOperation(plain: work.operation, envelope: envelope)) }
        if case .responded = outcome { wrap(responseAt: start, in: envelope, call, session, output) }
        return outcome
    }

    /// Nil if the response is the same in both dialects, or the handler will refuse the request.
    private func layout(of type: MessageType) -> Envelope.Layout? {
        func written(_ message: StaticString) -> Envelope.Layout? {
            (try? fields.returnsID()) == false ? .id(message: message) : nil
        }
        return switch (try? fields.meaning(of: type)) ?? type {
        case .read: .document
        case .create: written("Document inserted")
        case .update: written("Document updated")
        case .delete: written("Document deleted")
        case .query, .aggregate: .rows
        case .multiRead: .found
        case .textSearch, .hybridSearch: .results
        case .vectorSearch: .neighbors
        case .batchWrite: .batch
        case .count, .distinct, .updateByFilter, .deleteByFilter: .map
        default: nil
        }
    }

    private func streamsWhenLarge(_ type: MessageType, _ session: Session) -> Bool {
        guard type == .query || type == .aggregate else { return false }
        let isPage: Bool = type == .query && (try? fields.page()) != nil
        return (try? fields.streamMode(session, isPage: isPage)) == .whenLarge
    }

    /// Makes the handler's checks of `max-frame` count the envelope. That is exact for a map. A
    /// list is checked again when it is wrapped, which is too late to turn it into a stream.
    fileprivate func makeRoom(for envelope: Envelope) {
        let listByteCount: Int = envelope.streamsWhenLarge ? Envelope.listByteCountMax : 0
        responseByteCountMax = policy.frameByteCountMax - envelope.nameByteCount - listByteCount
        defersCompression = true
        unreturnedCount = 0
    }

    fileprivate func releaseRoom() {
        responseByteCountMax = policy.frameByteCountMax
        defersCompression = false
    }

    /// Wraps the frame at `start`, the last one in `output`, if it is a SUCCESS.
    fileprivate func wrap(responseAt start: Int, in envelope: Envelope, _ call: Call, _ session: Session, _ output: OutputBytes) {
        guard let mark: FrameMark = output.reopenFrame(.success, at: start) else { return }
        envelope.wrap(from: mark.payloadOffset, unreturnedCount: unreturnedCount, in: output)
        releaseRoom()
        guard envelope.isList, isTooLarge(mark, output) else { return endFinal(mark, session, output) }
        output.truncate(to: start)
        fail(DocumentError.resultTooLarge(policy.frameByteCountMax), session, requestID: call.requestID, into: output)
    }
}

/// Long work of a connection in the envelope dialect.
private struct EnvelopedOperation: LongOperation {
    let plain: any LongOperation
    let envelope: Envelope

    func step(_ slice: inout OperationSlice) throws(DocumentError) -> OperationStep {
        let (executor, start): (Executor, Int) = (slice.executor, slice.output.byteCount)
        executor.makeRoom(for: envelope)
        defer { executor.releaseRoom() }
        let step: OperationStep = try plain.step(&slice)
        if case .responded = step { executor.wrap(responseAt: start, in: envelope, slice.call, slice.session, slice.output) }
        return step
    }

    func respondToCancellation(_ slice: OperationSlice) -> OperationStep {
        let (executor, start): (Executor, Int) = (slice.executor, slice.output.byteCount)
        executor.makeRoom(for: envelope)
        defer { executor.releaseRoom() }
        let step: OperationStep = plain.respondToCancellation(slice)
        if case .responded = step { executor.wrap(responseAt: start, in: envelope, slice.call, slice.session, slice.output) }
        return step
    }

    func report(to status: inout RunningOperation.Status) { plain.report(to: &status) }
    func releaseIterators() { plain.releaseIterators() }
    var isRestartable: Bool { plain.isRestartable }
    var hasPartialResult: Bool { plain.hasPartialResult }
    func fail(with error: DocumentError) -> DocumentError { plain.fail(with: error) }
    var rows: RowStream? { plain.rows }
}
