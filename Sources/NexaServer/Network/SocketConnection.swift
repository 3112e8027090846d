/// A connection over plain TCP on a `SocketLoop`.
///
/// When the socket is ready, one recv reads into the loop's buffer. Whole requests are served there, together with those of a few
/// more sockets. One send passes on all answers that may leave, without a copy. The socket stays registered for reading. Only if
/// it can be read but must not be, because its client receives no answers or its request is away, one system call ends the
/// registration and another one restores it. Confined to its loop.

import CSupport
import Glibc
import NIOCore
import NexaCommands
import NexaSettings

final class SocketConnection: PolledDescriptor {
    let descriptor: Int32
    private var loop: SocketLoop
    private let handler: ConnectionHandler
    private var token: UInt32 = 0
    /// The handler has asked for input since the last read.
    private var wantsInput = false
    /// What the socket is registered for.
    private var interests = NEXA_POLL_READABLE
    private var inputHasEnded = false
    /// What was read and not served yet, in the loop's buffer.
    private var input: UnsafeRawBufferPointer?
    private(set) var isClosed = false
    /// The last decision of `LoopBalancer` for which this connection was considered.
    private var moveDecision: UInt32 = 0

    /// Takes over the descriptor. Nil when it could not be registered; it is closed then.
    init?(descriptor: Int32, slot: ConnectionSlot, loop: SocketLoop, context: LoopContext) {
        self.descriptor = descriptor
        self.loop = loop
        handler = ConnectionHandler(loop: context, slot: slot)
        guard let token = loop.watch(descriptor, self) else {
            Glibc.close(descriptor)
            return nil
        }
        self.token = token
        handler.open(.socket(self))
        handler.start()
    }

    // MARK: From the loop

    func becameReady(_ ready: UInt32) {
        // The client is gone: nothing can be sent any more.
        if ready & NEXA_POLL_FAILED != 0 { return close() }
        if ready & NEXA_POLL_WRITABLE != 0 {
            register(interests & ~NEXA_POLL_WRITABLE)
            handler.becameWritable()
        }
        guard ready & NEXA_POLL_READABLE != 0, !isClosed else { return }
        guard wantsInput else { return register(interests & ~NEXA_POLL_READABLE) }
        if loop.balancer?.isMoving == true, moveAway() { return }
        receive()
    }

    /// Moves to another loop if the balancer says so and nothing of the connection is under way.
    private func moveAway() -> Bool {
        guard interests == NEXA_POLL_READABLE, handler.isAtRest, let destination = loop.balancer?.destination(&moveDecision)
        else {
            return false
        }
        loop.release(descriptor, token)
        handler.loop.metrics.add(to: .connectionsMoved)
        handler.leaveLoop()
        destination.loop.post { self.arrive(destination.loop, destination.context.value) }
        return true
    }

    private func arrive(_ loop: SocketLoop, _ context: LoopContext) {
        self.loop = loop
        handler.join(context)
        guard let token = loop.watch(descriptor, self) else {
            isClosed = true
            Glibc.close(descriptor)
            return handler.forget()
        }
        self.token = token
    }

    private func receive() {
        let isLarge = handler.isGathering
        let space = loop.inputSpace
        let count =
            isLarge
            ? handler.gather { recv(descriptor, $0.baseAddress, $0.count, 0) }
            : recv(descriptor, space.baseAddress, space.count, 0)
        if count > 0 {
            wantsInput = false
            handler.loop.metrics.add(count, to: .bytesReceived)
            if !isLarge { input = UnsafeRawBufferPointer(rebasing: space[..<count]) }
            loop.received(self, byteCount: isLarge ? 0 : count)
        } else if count == 0 {
            inputHasEnded = true
            wantsInput = false
            register(interests & ~NEXA_POLL_READABLE)
            handler.inputEnded()
        } else if errno != EAGAIN && errno != EINTR {
            close()
        }
    }

    /// Announces the document that the input will look up, if that is a single request. Several requests are prefetched by
    /// `serveNext`.
    func announceRequest() {
        if let input, handler.inbound == nil { handler.loop.executor.announce(input, in: handler.session.database) }
    }

    /// After `announceRequest` of some connections of the loop.
    func prefetchAnnounced() { handler.loop.executor.prefetchAnnounced() }

    /// Serves what was read and answers when that began; nil if there was nothing.
    func serveInput() -> UInt64? {
        guard let input else { return nil }
        self.input = nil
        guard !isClosed else { return nil }
        handler.take(input)
        return handler.arrival
    }

    /// The sockets that were ready, or some of them, have been read and served.
    func finishTurn() { handler.served() }

    private func register(_ wanted: UInt32) {
        guard wanted != interests, !isClosed else { return }
        interests = wanted
        loop.change(descriptor, token, interests: wanted)
    }

    // MARK: For the handler

    /// Reads again when there is something.
    func read() {
        guard !inputHasEnded else { return }
        wantsInput = true
        register(interests | NEXA_POLL_READABLE)
    }

    /// Sends as much as the socket takes and answers how much that was. `becameWritable` follows if it was not all.
    func send(_ bytes: UnsafeRawBufferPointer) -> Int {
        guard !isClosed else { return bytes.count }
        var count = Glibc.send(descriptor, bytes.baseAddress, bytes.count, Int32(MSG_NOSIGNAL))
        if count < 0 {
            guard errno == EAGAIN || errno == EINTR || errno == ENOBUFS else {
                close()
                return bytes.count
            }
            count = 0
        }
        if count < bytes.count { register(interests | NEXA_POLL_WRITABLE) }
        return count
    }

    var hasReceivedFIN: Bool {
        // POLLRDHUP, which Swift's Glibc lacks.
        var request = pollfd(fd: descriptor, events: 0x2000, revents: 0)
        return !isClosed && poll(&request, 1, 0) > 0
    }

    var address: SocketAddress? { SocketAddress(peerOf: descriptor) }

    /// A second descriptor of the socket for a new owner, see `ConnectionHandler.handOver`. This end of the connection is closed.
    func takeDescriptor() -> Int32? {
        guard !isClosed, let copy = DescriptorCloser.duplicate(descriptor) else { return nil }
        // The copy keeps the socket open, and with it the loop's registration, if that is not taken back before the first one is closed.
        loop.remove(descriptor)
        close()
        return copy
    }

    /// Closes the socket now. `ConnectionHandler.forget` runs in a later task, because the handler may be what calls this.
    func close() {
        guard !isClosed else { return }
        isClosed = true
        loop.forget(token)
        Glibc.close(descriptor)
        // At once, so that the listener can refuse many silent connections in one turn.
        handler.slot?.release()
        loop.post { self.handler.forget() }
    }
}
