/// A connection over a channel of SwiftNIO: TLS, and plain TCP where the configuration says so.

import Logging
import NIOCore
import NexaCommands
import NexaSettings
import NexaTLS

final class ChannelConnection: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private let loop: LoopContext
    private let handler: ConnectionHandler
    /// Nil once this handler is removed: the context refers to it, so neither would be freed.
    private(set) var context: ChannelHandlerContext?
    /// The TLS handshake is not done: nothing can be sent to the client yet.
    private(set) var awaitsHandshake: Bool

    init(loop: LoopContext, slot: ConnectionSlot) {
        self.loop = loop
        awaitsHandshake = loop.node.tls != nil
        handler = ConnectionHandler(loop: loop, slot: slot)
    }

    // MARK: Channel events

    func handlerAdded(context: ChannelHandlerContext) {
        self.context = context
        handler.open(.channel(self))
    }

    func channelActive(context: ChannelHandlerContext) { handler.start() }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        unwrapInboundIn(data).withUnsafeReadableBytes { bytes in
            loop.metrics.add(bytes.count, to: .bytesReceived)
            handler.take(bytes)
        }
    }

    func channelReadComplete(context: ChannelHandlerContext) { handler.served() }

    func channelWritabilityChanged(context: ChannelHandlerContext) {
        if context.channel.isWritable { handler.becameWritable() } else { handler.becameUnwritable() }
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event is PlaintextGuard.PlaintextAccepted { awaitsHandshake = false }
        if awaitsHandshake, isHandshakeCompleted(event) {
            awaitsHandshake = false
            loop.metrics.add(to: .handshakes)
        }
        if case .some(ChannelEvent.inputClosed) = event as? ChannelEvent {
            handler.inputEnded()
        } else {
            context.fireUserInboundEventTriggered(event)
        }
    }

    func errorCaught(context: ChannelHandlerContext, error: any Error) {
        if awaitsHandshake, let reason = TLSFailure.reason(of: error) {
            loop.metrics.add(to: .handshakesFailed)
            loop.node.logger.notice(
                "TLS handshake failed",
                metadata: ["address": "\(context.channel.remoteAddress?.ipAddress ?? "unknown")", "reason": "\(reason)"])
        }
        context.close(promise: nil)
    }

    func channelInactive(context: ChannelHandlerContext) { handler.forget() }

    func handlerRemoved(context: ChannelHandlerContext) {
        handler.forget()
        self.context = nil
    }

    // MARK: For the handler

    /// Copies the answers, because the channel keeps them until the socket takes them.
    func send(_ bytes: UnsafeRawBufferPointer) {
        loop.scratch.clear()
        loop.scratch.writeBytes(bytes)
        context?.writeAndFlush(NIOAny(loop.scratch), promise: nil)
        if loop.scratch.capacity > 1 << 20 { loop.scratch = ByteBuffer() }
    }

    /// Bytes that were sent and that the socket has not taken yet.
    var unsentByteCount: Int { (try? context?.channel.syncOptions?.getOption(.bufferedWritableBytes)) ?? 0 }

    /// Closes the channel after everything that was sent has been written.
    func finish() {
        guard let context else { return }
        let bound = NIOLoopBound(context, eventLoop: context.eventLoop)
        context.writeAndFlush(NIOAny(ByteBuffer())).whenComplete { _ in bound.value.close(promise: nil) }
    }

    /// A descriptor for the replication loop from which it reads plaintext, see `ConnectionHandler.handOver`.
    func takeDescriptor() -> NIOBSDSocket.Handle? {
        guard let context else { return nil }
        let channel = context.channel
        guard loop.node.tls != nil else {
            let copy = try? channel.pipeline.syncOperations.withUnsafeTransportIfAvailable(of: NIOBSDSocket.Handle.self) {
                DescriptorCloser.duplicate($0)
            }
            // Closes the first descriptor only: the socket stays open through the copy.
            if let copy, copy != nil { context.close(promise: nil) }
            return copy ?? nil
        }
        // A TLS channel stays on this loop, which encrypts and decrypts. In place of this handler, a relay passes the plaintext
        // on.
        context.pipeline.syncOperations.removeHandler(self, promise: nil)
        guard let descriptor = try? Relay.descriptor(for: channel) else {
            channel.close(promise: nil)
            return nil
        }
        return descriptor
    }
}
