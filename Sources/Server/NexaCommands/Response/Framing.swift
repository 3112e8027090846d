/// The frame around a response: request id, position token, back-pressure flag, compression and
/// size limit.

import NexaCluster
import NexaDocumentModel
import NexaSystem
import NexaWire

extension RequestHandler {
    /// Begins a response whose position is `lsn`.
    @inline(__always)
    func begin(_ type: MessageType, _ call: Call, lsn: LSN, _ output: OutputBytes) -> FrameMark {
        let token = call.wantsToken ? replicationState.token(at: lsn, engine) : nil
        return output.beginFrame(type, requestID: call.requestID, token: token, flags: call.isSlowed ? .slowDown : .none)
    }

    /// Ends a response, compressed if that was negotiated and is worth it.
    @inline(__always)
    func end(_ mark: FrameMark, _ session: Session, _ output: OutputBytes) {
        guard session.features.contains(.lz4), !executor.defersCompression else { return output.endFrame(mark) }
        output.endFrameCompressed(mark, codec: .liblz4)
    }

    /// Ends a frame to which the edge adds nothing, such as the chunk of a stream.
    func endFinal(_ mark: FrameMark, _ session: Session, _ output: OutputBytes) {
        if session.features.contains(.lz4) { output.endFrameCompressed(mark, codec: .liblz4) } else { output.endFrame(mark) }
    }

    /// `{error: "Not found"}`: the text that legacy clients look for.
    func respondNotFound(_ call: Call, lsn: LSN, _ output: OutputBytes) {
        let mark = begin(.notFound, call, lsn: lsn, output)
        output.writeMapHeader(1)
        output.writeString("error")
        output.writeString("Not found")
        output.endFrame(mark)
    }

    /// Refuses a single response that is larger than the largest frame.
    func checkSize(_ mark: FrameMark, _ output: OutputBytes) throws(DocumentError) {
        if isTooLarge(mark, output) { throw DocumentError.resultTooLarge(policy.frameByteCountMax) }
    }

    /// Refuses a frame with one document that is larger than the largest frame.
    @inline(__always)
    func checkDocumentSize(_ mark: FrameMark, _ session: Session, _ output: OutputBytes) throws(DocumentError) {
        if isTooLarge(mark, output), session.dialect.has(.limitsDocuments) {
            throw .documentTooLarge(policy.frameByteCountMax)
        }
    }

    /// Whether the frame is longer than the client accepts: its length is that of the payload with the prefixes.
    @inline(__always)
    func isTooLarge(_ mark: FrameMark, _ output: OutputBytes) -> Bool {
        output.byteCount - mark.offset - FrameHeader.byteCount > executor.responseByteCountMax
    }
}
