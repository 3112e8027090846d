import NIOCore
import NexaWire

/// One answer frame. The payload is a slice of the input buffer: its bytes are not copied before they are decoded.
package struct Reply: Sendable {
    package let type: MessageType
    package let token: PositionToken?
    /// The node asks for slower writes.
    package let isSlowDown: Bool
    package let payload: ByteBuffer

    package init(type: MessageType, token: PositionToken? = nil, isSlowDown: Bool = false, payload: ByteBuffer) {
        self.type = type
        self.token = token
        self.isSlowDown = isSlowDown
        self.payload = payload
    }

    /// These two properties use `switch`, because `==` on an enum of another module is a generic call, which costs more for
    /// every answer.
    var isError: Bool {
        switch type {
        case .error: true
        default: false
        }
    }
    var isNotFound: Bool {
        switch type {
        case .notFound: true
        default: false
        }
    }

    /// The same answer; its payload is copied if the slice would keep a much larger buffer in memory.
    package var compacted: Reply {
        guard payload.storageCapacity > 4 * payload.readableBytes + 1024 else { return self }
        return Reply(type: type, token: token, isSlowDown: isSlowDown, payload: ByteBuffer(bytes: payload.readableBytesView))
    }

    /// The payload as a document; throws `protocolViolation` if it is none.
    package func document() throws(NexaError) -> Document {
        try payload.withUnsafeReadableBytes { raw throws(NexaError) in
            try check(raw, is: .map)
            return Document(copying: raw)
        }
    }

    /// Throws unless `raw` is exactly one valid value of `kind`. Answers of a node are not trusted, and later reads rely on
    /// this check of lengths, names and texts.
    package func check(_ raw: UnsafeRawBufferPointer, is kind: MessagePackKind) throws(NexaError) {
        // The answer's own maps and lists add levels of nesting around the documents.
        guard MessagePackReader(raw).nextKind == kind, payloadIsValid(raw, depthMax: nestingDepthMax + 10) else {
            throw NexaError(.protocolViolation, "Invalid payload in a \(type.name) response")
        }
    }

    /// The error in an ERROR or DUPLICATE answer.
    package var refusal: NexaError {
        do throws(NexaError) { return NexaError(refusal: try document()) } catch { return error }
    }
}

/// How one attempt to execute a request on one connection ended.
package enum Outcome: Sendable {
    case reply(Reply)
    /// The request was not sent: it certainly had no effect.
    case notSent(NexaError)
    /// The request may have reached the node, but its answer is lost.
    case unanswered(NexaError)
    /// The time limit has passed. `sent`: whether the request may have reached the node.
    case timedOut(sent: Bool)
    case cancelled(sent: Bool)
}
