/// Watches the socket traffic of an HTTP connection. It counts the bytes for the metrics, and large answers that wait for their
/// client towards the limit of the node's buffers (`max-buffers`). It closes a connection whose client receives nothing of its
/// answers for `write-timeout`, or stalls while others wait for buffers, as the NEXA port does. Used only on its
/// event loop.

import NIOCore
import NexaCommands
import NexaResources
import NexaSystem

final class SocketWatch {
    /// Fails the input of a connection whose body has stalled.
    struct Evicted: Error {}

    private let node: NodeContext
    private let exchange: ExchangeState
    /// Nil: no limit.
    private let stallTime: TimeAmount?
    private var timer: Scheduled<Void>?
    /// That of `HTTPCodec`; nil once the connection is closed.
    private var context: ChannelHandlerContext?
    /// Bytes received and written.
    private var position: Int = 0
    /// The claims that are held until the client sends or receives more.
    private var bodyByteCount: Int = 0
    private var responseByteCount: Int = 0
    private var stall = StallMeter()
    private var evictionTimer: Scheduled<Void>?

    init(_ node: NodeContext, _ exchange: ExchangeState, stallTime: TimeAmount?) {
        self.node = node
        self.exchange = exchange
        self.stallTime = stallTime
    }

    func start(_ context: ChannelHandlerContext) { self.context = context }

    func stop() {
        timer?.cancel()
        evictionTimer?.cancel()
        self.context = nil
    }

    func received(byteCount: Int) {
        node.telemetry.http.received(byteCount)
        position += byteCount
    }

    /// Writes to the channel, without a flush.
    func write(_ bytes: ByteBuffer) {
        guard let context else { return }
        let byteCount = bytes.readableBytes
        node.telemetry.http.sent(byteCount)
        position += byteCount
        guard byteCount > BufferBudget.smallByteCount else { return context.write(NIOAny(bytes), promise: nil) }
        let taken: EventLoopPromise<Void> = context.eventLoop.makePromise()
        let claim = node.buffers.force(byteCount, for: .output, of: exchange.database)
        responseByteCount += byteCount
        taken.futureResult.assumeIsolated().whenComplete { _ in
            claim.release()
            self.responseByteCount -= byteCount
        }
        context.write(NIOAny(bytes), promise: taken)
    }

    func writabilityChanged(_ context: ChannelHandlerContext) {
        if timer == nil, !context.channel.isWritable { watch(context) }
        scheduleEvictionCheck()
    }

    /// A body that is being read holds `byteCount` of the node's buffers; 0: no longer.
    func expectBody(holding byteCount: Int) {
        bodyByteCount = byteCount
        scheduleEvictionCheck()
    }

    private func scheduleEvictionCheck() {
        guard evictionTimer == nil, let context else { return }
        guard bodyByteCount > 0 || !context.channel.isWritable else { return stall.reset() }
        let period = TimeAmount.milliseconds(Int64(EvictionPolicy.periodMilliseconds))
        evictionTimer = context.eventLoop.assumeIsolated().scheduleTask(in: period) { self.evictIfStalled() }
    }

    private func evictIfStalled() {
        evictionTimer = nil
        guard let context else { return }
        let (now, unsent) = (
            (MonotonicClock.nanoseconds() &- node.telemetry.startedNanoseconds) / 1_000_000, unsentByteCount(context)
        )
        let isReading = context.channel.isWritable
        // Small unread responses count too: the request's task may hold claims while it waits to write the next one.
        let held = bodyByteCount + (isReading ? 0 : max(responseByteCount, unsent))
        let isInTheWay: Bool = !isReading && node.readersAreInTheWay(of: exchange.database)
        let stalled = stall.measure(position - unsent, at: now, isInTheWay: isInTheWay)
        guard held > 0, node.buffers.evicts(held, stalled: stalled, now: now, client: context.remoteAddress) else {
            return scheduleEvictionCheck()
        }
        bodyByteCount = 0
        stall.reset()
        if isReading { context.pipeline.fireErrorCaught(Evicted()) } else { context.close(promise: nil) }
    }

    /// While the channel is not writable, nothing is added to its output. So if as many bytes are unsent later as before, the
    /// client has received none.
    private func watch(_ context: ChannelHandlerContext) {
        guard let stallTime else { return }
        let before = unsentByteCount(context)
        let bound = NIOLoopBound((handler: self, context: context), eventLoop: context.eventLoop)
        timer = context.eventLoop.scheduleTask(in: stallTime) {
            let (handler, context) = bound.value
            handler.timer = nil
            guard !context.channel.isWritable else { return }
            if handler.unsentByteCount(context) >= before { context.close(promise: nil) } else { handler.watch(context) }
        }
    }

    private func unsentByteCount(_ context: ChannelHandlerContext) -> Int {
        (try? context.channel.syncOptions?.getOption(.bufferedWritableBytes)) ?? 0
    }
}
