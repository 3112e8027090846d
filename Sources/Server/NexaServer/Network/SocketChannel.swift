import CSupport
import Glibc
import NIOCore
import Synchronization

/// An accepted TCP socket on a `SocketLoop`, as a SwiftNIO `Channel`. It lets SwiftNIO's HTTP
/// handlers run on a loop that may sync the WAL, which SwiftNIO's own loops must not do because no
/// other thread can take them over.
///
/// It always reads automatically and allows half-closure, and closes once both directions have
/// ended. Every write's promise is completed. A call into the pipeline can call the channel again,
/// so the state is final before each such call.
///
/// `@unchecked Sendable`: whatever is neither constant nor atomic is confined to the loop.
final class SocketChannel: ChannelCore, PolledDescriptor, @unchecked Sendable {
    private enum Output { case open, draining, closed }

    /// Unwritable above this many unsent bytes, until less than half of them are left.
    private static let highWatermark: Int = 64 << 10

    let descriptor: Int32
    let port: ConnectionSlots.Port
    let remoteAddress: SocketAddress?
    private let slot: ConnectionSlot
    private let loop: SocketLoop
    private let closed: EventLoopPromise<Void>
    private let active: Atomic<Bool> = Atomic(false)
    private let writable: Atomic<Bool> = Atomic(true)
    private var handlers: ChannelPipeline!
    private var token: UInt32?
    private var interests = NEXA_POLL_READABLE
    private var isClosed = false
    private var wantsInput = false
    private var inputHasEnded = false
    private var writes = PendingWrites()
    private var isSending = false
    private var output = Output.open
    private var outputClosed: EventLoopPromise<Void>?

    /// Takes over the descriptor and the slot.
    init(descriptor: Int32, port: ConnectionSlots.Port, slot: ConnectionSlot, loop: SocketLoop) {
        (self.descriptor, self.port, self.slot, self.loop) = (descriptor, port, slot, loop)
        remoteAddress = SocketAddress(peerOf: descriptor)
        closed = loop.makePromise()
        handlers = ChannelPipeline(channel: self)
    }

    /// Activates the channel once `initialize` has added its handlers, or closes it on an error.
    func start(_ initialize: ChannelListener.Initializer) {
        token = loop.watch(descriptor, self)
        guard token != nil, (try? initialize(self, slot)) != nil, !isClosed else { return close() }
        active.store(true, ordering: .relaxed)
        pipeline.syncOperations.fireChannelActive()
        pipeline.syncOperations.read()
    }

    // MARK: Input

    func becameReady(_ ready: UInt32) {
        if ready & NEXA_POLL_WRITABLE != 0 { send() }
        guard ready & ~NEXA_POLL_WRITABLE != 0, !isClosed else { return }
        guard !inputHasEnded else { return close() }
        // Back pressure ends with the peer's FIN, so that a disconnect is noticed. The socket's
        // buffer bounds what is left to read.
        guard wantsInput || ready & NEXA_POLL_FAILED != 0 || interests & NEXA_POLL_PEER_CLOSED != 0 else {
            return register(input: NEXA_POLL_PEER_CLOSED)
        }
        loop.channelInput.clear(minimumCapacity: SocketLoop.readByteCountMax)
        let count = loop.channelInput.withUnsafeMutableWritableBytes { recv(descriptor, $0.baseAddress, $0.count, 0) }
        if count > 0 {
            wantsInput = false
            loop.channelInput.moveWriterIndex(to: count)
            pipeline.syncOperations.fireChannelRead(NIOAny(loop.channelInput))
            if !isClosed { pipeline.syncOperations.fireChannelReadComplete() }
            if !isClosed, !wantsInput { pipeline.syncOperations.read() }
        } else if count == 0, output != .closed {
            inputHasEnded = true
            register(input: 0)
            pipeline.syncOperations.fireUserInboundEventTriggered(ChannelEvent.inputClosed)
        } else if count == 0 || (errno != EAGAIN && errno != EINTR) {
            close()
        }
    }

    func read0() {
        guard !inputHasEnded else { return }
        wantsInput = true
        register(input: NEXA_POLL_READABLE)
    }

    private func register(input: UInt32) { register(interests: interests & NEXA_POLL_WRITABLE | input) }

    private func register(interests wanted: UInt32) {
        guard wanted != interests, let token else { return }
        interests = wanted
        loop.change(descriptor, token, interests: wanted)
    }

    // MARK: Output

    func write0(_ data: NIOAny, promise: EventLoopPromise<Void>?) {
        guard output == .open else { return promise?.fail(ChannelError.outputClosed) ?? () }
        writes.append(unwrapData(data), promise)
        if writes.byteCount > Self.highWatermark { setWritable(false) }
    }

    func flush0() {
        writes.markFlushed()
        if interests & NEXA_POLL_WRITABLE == 0 { send() }
    }

    private func send() {
        guard !exchange(&isSending, with: true) else { return }
        var isFull = false
        while writes.hasFlushed, !isFull {
            guard let tookAll = writes.send(to: descriptor) else { return close() }
            isFull = !tookAll
            while let sent = writes.popSent() { sent.promise?.succeed() }
            if writes.byteCount < Self.highWatermark / 2 { setWritable(true) }
        }
        isSending = false
        register(interests: isFull ? interests | NEXA_POLL_WRITABLE : interests & ~NEXA_POLL_WRITABLE)
        guard output == .draining, !isFull else { return }
        output = .closed
        let promise = outputClosed.take()
        if inputHasEnded || shutdown(descriptor, Int32(SHUT_WR)) != 0 { close() }
        promise?.succeed()
        if !isClosed { pipeline.syncOperations.fireUserInboundEventTriggered(ChannelEvent.outputClosed) }
    }

    private func setWritable(_ value: Bool) {
        guard isWritable != value, !isClosed else { return }
        writable.store(value, ordering: .relaxed)
        pipeline.syncOperations.fireChannelWritabilityChanged()
    }

    // MARK: Closing

    /// The output closes after all that was written. A full close drops what is unsent.
    func close0(error: any Error, mode: CloseMode, promise: EventLoopPromise<Void>?) {
        switch mode {
        case .all:
            close()
            promise?.succeed()
        case .output where output != .closed:
            output = .draining
            outputClosed.setOrCascade(to: promise)
            flush0()
        case .output: promise?.fail(ChannelError.outputClosed)
        case .input: promise?.fail(ChannelError.operationUnsupported)
        }
    }

    func close() {
        guard !isClosed else { return }
        (isClosed, output) = (true, .closed)
        if let token = token.take() { loop.forget(token) }
        Glibc.close(descriptor)
        let wasActive = active.exchange(false, ordering: .relaxed)
        for write in writes.removeAll() { write.promise?.fail(ChannelError.ioOnClosedChannel) }
        outputClosed.take()?.fail(ChannelError.ioOnClosedChannel)
        if wasActive { pipeline.syncOperations.fireChannelInactive() }
        // In a later task, because a handler may be the caller.
        loop.post {
            self.removeHandlers(pipeline: self.pipeline)
            self.closed.succeed()
            self.slot.release()
        }
    }
}

extension SocketChannel: Channel {
    private struct Options: NIOSynchronousChannelOptions {
        let channel: SocketChannel

        func setOption<Option: ChannelOption>(_ option: Option, value: Option.Value) throws {
            throw ChannelError.operationUnsupported
        }

        func getOption<Option: ChannelOption>(_ option: Option) throws -> Option.Value {
            if option is ChannelOptions.Types.AllowRemoteHalfClosureOption, let value = true as? Option.Value { return value }
            guard option is ChannelOptions.Types.BufferedWritableBytesOption,
                let value = channel.writes.byteCount as? Option.Value
            else { throw ChannelError.operationUnsupported }
            return value
        }
    }

    var eventLoop: any EventLoop { loop }
    var pipeline: ChannelPipeline { handlers }
    var allocator: ByteBufferAllocator { ByteBufferAllocator() }
    var closeFuture: EventLoopFuture<Void> { closed.futureResult }
    var isActive: Bool { active.load(ordering: .relaxed) }
    var isWritable: Bool { writable.load(ordering: .relaxed) }
    var syncOptions: (any NIOSynchronousChannelOptions)? { Options(channel: self) }
    var _channelCore: any ChannelCore { self }

    func getOption<Option: ChannelOption>(_ option: Option) -> EventLoopFuture<Option.Value> {
        loop.submit { try Options(channel: self).getOption(option) }
    }

    func remoteAddress0() throws -> SocketAddress {
        guard let remoteAddress else { throw ChannelError.ioOnClosedChannel }
        return remoteAddress
    }
}

/// What the handlers of an accepted socket do not use.
extension SocketChannel {
    var parent: (any Channel)? { nil }
    var localAddress: SocketAddress? { nil }

    func setOption<Option: ChannelOption>(_ option: Option, value: Option.Value) -> EventLoopFuture<Void> {
        loop.makeFailedFuture(ChannelError.operationUnsupported)
    }

    func localAddress0() throws -> SocketAddress { throw ChannelError.operationUnsupported }
    func register0(promise: EventLoopPromise<Void>?) { refuse(promise) }
    func bind0(to address: SocketAddress, promise: EventLoopPromise<Void>?) { refuse(promise) }
    func connect0(to address: SocketAddress, promise: EventLoopPromise<Void>?) { refuse(promise) }
    func triggerUserOutboundEvent0(_ event: Any, promise: EventLoopPromise<Void>?) { refuse(promise) }
    func channelRead0(_ data: NIOAny) {}
    func errorCaught0(error: any Error) {}

    private func refuse(_ promise: EventLoopPromise<Void>?) { promise?.fail(ChannelError.operationUnsupported) }
}
