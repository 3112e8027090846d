/// A connection over TCP on a `SocketLoop`; `+TLS` adds encryption.
///
/// When the socket is ready, one recv reads into the loop's buffer. Whole requests are served there, together with those of a few
/// more sockets. One send passes on all answers that may leave, without a copy. The socket stays registered for reading. Only if
/// it can be read but must not be, because its client receives no answers or its request is away, one system call ends the
/// registration and another one restores it. Confined to its loop.

import CSupport
import Glibc
import NIOCore
import NexaCluster
import NexaCommands
import NexaSettings
import NexaTLS

final class SocketConnection: PolledDescriptor {
    let descriptor: Int32
    private(set) var loop: SocketLoop
    let handler: ConnectionHandler
    private var token: UInt32 = 0
    /// The handler has asked for input since the last read.
    var wantsInput = false
    /// What the socket is registered for.
    private(set) var interests = NEXA_POLL_READABLE
    private var inputHasEnded = false
    /// What was read and not served yet, in the loop's buffer.
    private var input: UnsafeRawBufferPointer?
    private(set) var isClosed = false
    /// The last decision of `LoopBalancer` for which this connection was considered.
    private var moveDecision: UInt32 = 0
    /// Nil without TLS, and before the client's first byte. It belongs to the pool during a step of
    /// the handshake.
    var tls: TLSSession?
    /// Nothing can be sent to the client yet.
    var awaitsHandshake: Bool
    /// The node has sent its part of the handshake.
    var hasReplied: Bool = false
    /// Records that the socket has not taken yet.
    var unsent: ByteBuffer = ByteBuffer()
    var plaintextLease: ServerTLS.PlaintextLease?

    /// Takes over the descriptor. Nil when it could not be registered; it is closed then.
    init?(descriptor: Int32, slot: ConnectionSlot, loop: SocketLoop, context: LoopContext) {
        self.descriptor = descriptor
        self.loop = loop
        awaitsHandshake = context.node.tls != nil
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
        if ready & NEXA_POLL_FAILED != 0 {
            // An alert that says why may precede the reset.
            if awaitsHandshake, hasReplied, !isHandshakeQueued { receiveEncrypted() }
            return close()
        }
        if ready & NEXA_POLL_WRITABLE != 0 {
            register(interests & ~NEXA_POLL_WRITABLE)
            sendUnsent()
            if !hasUnsent, !isClosed, !awaitsHandshake { handler.becameWritable() }
        }
        guard ready & NEXA_POLL_READABLE != 0, !isClosed else { return }
        guard wantsInput else { return register(interests & ~NEXA_POLL_READABLE) }
        if loop.balancer?.isMoving == true, moveAway() { return }
        if tls == nil, !awaitsHandshake { receive() } else { receiveEncrypted() }
    }

    /// Moves to another loop if the balancer says so and nothing of the connection is under way.
    private func moveAway() -> Bool {
        guard interests == NEXA_POLL_READABLE, !awaitsHandshake, handler.isAtRest,
            let destination = loop.balancer?.destination(&moveDecision)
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
        guard handler.isGathering else {
            let space = loop.inputSpace
            if let count = noteRead(recv(descriptor, space.baseAddress, space.count, 0)) { deliver(count) }
            return
        }
        guard let count = noteRead(handler.gather { recv(descriptor, $0.baseAddress, $0.count, 0) }) else { return }
        wantsInput = false
        handler.loop.metrics.add(count, to: .bytesReceived)
        loop.received(self, byteCount: 0)
    }

    /// Takes the result of recv(2), and returns it if bytes have arrived.
    @inline(__always)
    func noteRead(_ count: Int) -> Int? {
        if count > 0 { return count }
        if count == 0 { endInput() } else if errno != EAGAIN && errno != EINTR { close() }
        return nil
    }

    /// Has the loop serve the first `count` bytes of its `inputSpace`.
    @inline(__always)
    func deliver(_ count: Int) {
        wantsInput = false
        handler.loop.metrics.add(count, to: .bytesReceived)
        input = UnsafeRawBufferPointer(rebasing: loop.inputSpace[..<count])
        loop.received(self, byteCount: count)
    }

    func endInput() {
        guard !inputHasEnded, !isClosed else { return }
        guard !awaitsHandshake else { return close() }
        (inputHasEnded, wantsInput) = (true, false)
        register(interests & ~NEXA_POLL_READABLE)
        handler.inputEnded()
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
    func finishTurn() {
        handler.served()
        if tls?.hasInputEnded == true { endInput() }
    }

    func register(_ wanted: UInt32) {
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
        if awaitsHandshake { return bytes.count }
        if let tls { return sendEncrypted(bytes, tls) }
        return write(bytes)
    }

    var hasUnsent: Bool { unsent.readableBytes > 0 }

    /// As `send`, for the bytes on the wire.
    func write(_ bytes: UnsafeRawBufferPointer) -> Int {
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

    /// Gives the socket and its TLS session to a new owner (`ConnectionHandler.handOver`), and
    /// closes.
    func takeSocket() -> AcceptedSocket? {
        guard !isClosed, !hasUnsent, let copy = DescriptorCloser.duplicate(descriptor) else { return nil }
        // The copy keeps the socket open, and with it the loop's registration, if that is not taken back before the first one is closed.
        loop.remove(descriptor)
        defer { close() }
        return AcceptedSocket(descriptor: copy, tls: tls.take(), lease: plaintextLease)
    }

    /// Closes the socket now. `ConnectionHandler.forget` runs in a later task, because the handler may be what calls this.
    func close() {
        if let session = tls.take(), !awaitsHandshake, !hasUnsent {
            session.endOutput()
            sendOutput(of: session)
        }
        guard !isClosed else { return }
        (isClosed, plaintextLease) = (true, nil)
        loop.forget(token)
        Glibc.close(descriptor)
        // At once, so that the listener can refuse many silent connections in one turn.
        handler.slot?.release()
        loop.post { self.handler.forget() }
    }
}
