/// The requests of one connection, in their order. Only one task reads at a time, hence `@unchecked Sendable`.

import HTTPTypes
import NIOCore

enum RequestPart: Sendable {
    case head(HTTPRequest)
    case body(ByteBuffer)
    case end
}

final class RequestInput: @unchecked Sendable {
    private var parts: NIOAsyncChannelInboundStream<RequestPart>.AsyncIterator
    private var isInBody = false

    init(_ stream: NIOAsyncChannelInboundStream<RequestPart>) { parts = stream.makeAsyncIterator() }

    /// Skips what is unread of the previous request. Nil at the end of the input.
    func nextRequest() async throws -> Request? {
        while let part = try await parts.next() {
            guard case .head(let head) = part else { continue }
            isInBody = true
            return Request(head, body: self)
        }
        return nil
    }

    /// The next bytes of the current request's body; nil at its end.
    func nextBytes() async throws -> ByteBuffer? {
        guard isInBody else { return nil }
        switch try await parts.next() {
        case .body(let bytes): return bytes
        case .end:
            isInBody = false
            return nil
        case .head, nil: throw ChannelError.eof
        }
    }
}
