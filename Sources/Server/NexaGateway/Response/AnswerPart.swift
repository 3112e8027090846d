import HTTPTypes
import NIOCore

/// What is written to a connection for each answer, in this order. A head with status 100 may come before the final one.
enum AnswerPart: Sendable {
    case head(HTTPResponse)
    case body(ByteBuffer)
    case end
}

/// A write waits while the client does not take earlier ones.
typealias AnswerWriter = NIOAsyncChannelOutboundWriter<AnswerPart>
