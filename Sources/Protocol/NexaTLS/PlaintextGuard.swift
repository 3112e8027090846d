/// Checks the first byte of a connection to a TLS port. Where the port allows plaintext, a client
/// that does not use TLS is served without the TLS handler. Elsewhere it gets a response that it can
/// read, instead of a TLS alert, and its connection is closed.

import NIOCore

package final class PlaintextGuard: ChannelInboundHandler, RemovableChannelHandler {
    package typealias InboundIn = ByteBuffer
    package typealias OutboundOut = ByteBuffer

    private let refusal: [UInt8]
    private let onPlaintext: () -> Void
    private var isRefused = false
    /// Takes TLS out of the pipeline; nil where the port requires TLS.
    var removeTLS: (() -> Void)?

    /// - Parameters:
    ///   - refusal: the bytes that are sent to a client that does not use TLS.
    ///   - onPlaintext: called on the event loop when such a client is refused.
    package init(refusal: [UInt8], onPlaintext: @escaping () -> Void) {
        self.refusal = refusal
        self.onPlaintext = onPlaintext
    }

    package func handlerRemoved(context: ChannelHandlerContext) { removeTLS = nil }

    package func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard !isRefused else { return }
        let bytes = unwrapInboundIn(data)
        let isTLS: Bool = bytes.getInteger(at: bytes.readerIndex, as: UInt8.self) == ServerTLS.handshakeRecord
        if isTLS || removeTLS != nil {
            if !isTLS { removeTLS?() }
            context.fireChannelRead(data)
            context.pipeline.syncOperations.removeHandler(self, promise: nil)
            return
        }
        isRefused = true
        onPlaintext()
        let bound = NIOLoopBound(context, eventLoop: context.eventLoop)
        context.writeAndFlush(wrapOutboundOut(ByteBuffer(bytes: refusal))).whenComplete { _ in bound.value.close(promise: nil) }
    }
}
