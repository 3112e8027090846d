/// A connection over TCP on a `SocketLoop`; `+TLS` adds encryption.
///
/// A ready socket is read into the loop's buffer, together with others, and whole requests are
/// served there. One send passes on all responses that may leave. The socket stays registered for
/// reading, except while it is readable and must not be read, because its client takes no responses
/// or its request is offloaded. Confined to its loop.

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
    /// TLS records or corked responses that the socket has not taken yet.
    var unsent = ByteBuffer()
    /// `unsent` waits for the loop's `CorkedSends`, and not for the socket.
    var isCorked: Bool = false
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
            if awaitsHandshake, hasReplied, !isHandshakeQueued { receive(in: loop.inputSpace) }
            return close()
        }
        // The poll is level-triggered, so the next turn reports the socket again.
        if ready & NEXA_POLL_WRITABLE != 0, loop.bulk.hasTimeLeft {
            register(interests & ~NEXA_POLL_WRITABLE)
            loop.chargeAsBulk(sendUnsent)
            if !hasUnsent, !isClosed, !awaitsHandshake { handler.becameWritable() }
        }
        guard ready & NEXA_POLL_READABLE != 0, !isClosed else { return }
        guard wantsInput else { return register(interests & ~NEXA_POLL_READABLE) }
        if loop.balancer?.isMoving == true, moveAway() { return }
        if tls == nil, awaitsHandshake { return beginHandshake() }
        if tls == nil, handler.isGathering { gather() } else { loop.receiveSoon(self) }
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

    /// The part of `space` that a read may fill.
    @inline(__always)
    func room(in space: UnsafeMutableRawBufferPointer) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(start: space.baseAddress, count: tls == nil ? space.count : recordByteCountMax(in: space.count))
    }

    /// Reads the socket outside a batch.
    @inline(__always)
    func receive(in space: UnsafeMutableRawBufferPointer) {
        received(recv(descriptor, space.baseAddress, room(in: space).count, 0), in: space)
    }

    /// Takes the result of recv(2), and has the loop serve what it put into `space`.
    @inline(__always)
    func received(_ result: Int, in space: UnsafeMutableRawBufferPointer) {
        guard !isClosed, var count: Int = noteRead(result) else { return }
        if let tls { count = decrypt(count, in: space, tls) }
        guard count > 0 else { return }
        input = UnsafeRawBufferPointer(rebasing: space[..<count])
        noteInput(byteCount: count)
    }

    /// Reads the next part of a large frame directly into the handler's buffer.
    private func gather() {
        guard let count = noteRead(handler.gather { recv(descriptor, $0.baseAddress, $0.count, 0) }) else { return }
        noteInput(byteCount: count)
    }

    /// Takes the result of recv(2), and returns it if bytes have arrived.
    @inline(__always)
    private func noteRead(_ count: Int) -> Int? {
        if count > 0 { return count }
        if count == 0 { endInput() } else if errno != EAGAIN && errno != EINTR { close() }
        return nil
    }

    @inline(__always)
    private func noteInput(byteCount: Int) {
        wantsInput = false
        handler.loop.metrics.add(byteCount, to: .bytesReceived)
        loop.received(self)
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
        uncork()
        // The handler learns of a close later, when the descriptor may belong to another client.
        if awaitsHandshake || isClosed { return bytes.count }
        if hasUnsent { return 0 }
        let corks: Bool = loop.sends.accepts(byteCount: bytes.count)
        if let tls { return sendEncrypted(bytes, tls, corks: corks) }
        guard corks else { return write(bytes) }
        cork(loop.sends.copy(of: bytes))
        return bytes.count
    }

    /// Whether `unsent` waits for the socket to become writable.
    var hasUnsent: Bool { unsent.readableBytes > 0 && !isCorked }

    func cork(_ bytes: consuming ByteBuffer) {
        precondition(!isClosed)
        loop.sends.add(self)
        (unsent, isCorked) = (bytes, true)
    }

    /// Sends corked bytes ahead of their batch.
    private func uncork() {
        if exchange(&isCorked, with: false) { sendUnsent() }
    }

    /// Takes the result of send(2) for the corked bytes.
    func sentCorked(_ result: Int) {
        unsent.moveReaderIndex(forwardBy: noteWrite(result, of: unsent.readableBytes))
        if hasUnsent { return handler.becameUnwritable() }
        loop.sends.recycle(exchange(&unsent, with: ByteBuffer()))
        handler.finishIfDone()
    }

    func sendUnsent() {
        guard unsent.readableBytes > 0 else { return }
        var rest: ByteBuffer = exchange(&unsent, with: ByteBuffer())
        rest.readWithUnsafeReadableBytes(write)
        if rest.readableBytes > 0 { unsent = rest }
    }

    /// As `send`, for the bytes on the wire.
    @inline(__always)
    func write(_ bytes: UnsafeRawBufferPointer) -> Int {
        guard !isClosed else { return bytes.count }
        return noteWrite(Glibc.send(descriptor, bytes.baseAddress, bytes.count, Int32(MSG_NOSIGNAL)), of: bytes.count)
    }

    /// Takes the result of send(2), and returns how many bytes were sent or dropped.
    @inline(__always)
    private func noteWrite(_ result: Int, of byteCount: Int) -> Int {
        guard result >= 0 || errno == EAGAIN || errno == EINTR || errno == ENOBUFS else {
            close()
            return byteCount
        }
        if result < byteCount { register(interests | NEXA_POLL_WRITABLE) }
        return max(result, 0)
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
        uncork()
        guard !isClosed, !hasUnsent, let copy = DescriptorCloser.duplicate(descriptor) else { return nil }
        // The copy keeps the socket open, and with it the loop's registration, if that is not taken back before the first one is closed.
        loop.remove(descriptor)
        defer { close() }
        return AcceptedSocket(descriptor: copy, tls: tls.take(), lease: plaintextLease)
    }

    /// Closes the socket now. `ConnectionHandler.forget` runs in a later task, because the handler may be what calls this.
    func close() {
        uncork()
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
