/// TLS on a `SocketConnection`: records are decrypted into the loop's buffer and encrypted on their
/// way out. The handshake takes milliseconds of CPU time, so its steps run in a pool, and the
/// socket is not read meanwhile.
///
/// Invariants: no plaintext passes before the handshake is complete. `unsent` holds at most one
/// part of the responses, and nothing more is encrypted until the socket has taken it.

import CSupport
import Glibc
import NIOCore
import NexaCommands
import NexaResources
import NexaTLS
import NexaWire

extension SocketConnection {
    private static let partByteCountMax: Int = 64 << 10
    /// Bounds the memory of a queued step of the handshake.
    private static let stepByteCountMax: Int = 4 << 10

    /// Whether a step of the handshake is in the pool, so that the client waits for the node.
    var isHandshakeQueued: Bool { awaitsHandshake && interests & NEXA_POLL_READABLE == 0 }

    /// How much to read into a buffer that the plaintext replaces. That may include a record which
    /// began in an earlier read.
    func recordByteCountMax(in byteCount: Int) -> Int {
        awaitsHandshake ? Self.stepByteCountMax : byteCount - TLSSession.recordByteCountMax
    }

    /// Replaces the first `count` bytes of `space` with their plaintext, and returns its length.
    func decrypt(_ count: Int, in space: UnsafeMutableRawBufferPointer, _ session: TLSSession) -> Int {
        let records = UnsafeRawBufferPointer(rebasing: space[..<count])
        guard !awaitsHandshake else {
            continueHandshake(session, Array(records))
            return 0
        }
        guard session.failure(receiving: records) == nil else {
            abort(session)
            return 0
        }
        let plaintext: ByteBuffer = session.takePlaintext()
        plaintext.withUnsafeReadableBytes { space.copyMemory(from: $0) }
        if plaintext.readableBytes == 0, session.hasInputEnded { endInput() }
        return plaintext.readableBytes
    }

    /// Encrypts and sends as much as the socket takes. Returns the number of plaintext bytes used.
    func sendEncrypted(_ bytes: UnsafeRawBufferPointer, _ session: TLSSession, corks: Bool) -> Int {
        var done: Int = 0
        while done < bytes.count, unsent.readableBytes == 0, !isClosed {
            let part = UnsafeRawBufferPointer(rebasing: bytes[done...].prefix(Self.partByteCountMax))
            do { try session.encrypt(part) } catch { abort(session) }
            if corks, !isClosed { cork(session.takeOutput()) } else { sendOutput(of: session) }
            done += part.count
        }
        return isClosed ? bytes.count : done
    }

    /// Sends `unsent` and the session's new output, as far as the socket takes them.
    func sendOutput(of session: TLSSession) {
        var output: ByteBuffer = session.takeOutput()
        if unsent.readableBytes == 0 { unsent = output } else { unsent.writeBuffer(&output) }
        sendUnsent()
    }

    /// Sends the session's alert and closes.
    private func abort(_ session: TLSSession) {
        tls = nil
        sendOutput(of: session)
        close()
    }

    // MARK: Handshake

    /// Called when the client's first byte has arrived.
    func beginHandshake() {
        var first: UInt8 = 0
        guard let server: ServerTLS = handler.loop.node.tls, recv(descriptor, &first, 1, Int32(MSG_PEEK)) == 1 else {
            return close()
        }
        if first == ServerTLS.handshakeRecord {
            tls = try? server.makeSession()
            return tls == nil ? close() : loop.receiveSoon(self)
        }
        plaintextLease = server.admitPlaintext()
        awaitsHandshake = plaintextLease == nil
        guard awaitsHandshake else { return }
        // Unread input would turn the close into a reset, which discards the response.
        _ = recv(descriptor, loop.inputSpace.baseAddress, loop.inputSpace.count, 0)
        let output = OutputBytes(capacity: 256)
        output.writeErrorFrame(
            WireError(.unsupported, "This node requires TLS on this port: connect with nexadbs://, or pass --tls to a tool"))
        noteFailedHandshake(nil)
        _ = write(UnsafeRawBufferPointer(output.bytes))
        withExtendedLifetime(output, close)
    }

    private func continueHandshake(_ session: TLSSession, _ records: [UInt8]) {
        register(interests & ~NEXA_POLL_READABLE)
        let bound: NIOLoopBound<SocketConnection> = NIOLoopBound(self, eventLoop: loop)
        // The costly first step is skipped if the connection closes while it is queued. Later ones
        // run anyway, because they may bring the client's alert.
        let kept: TLSSession? = hasReplied ? session : nil
        let isQueued: Bool? = handler.loop.pools.handshakes?.submit { [loop, weak session] _ in
            guard let session = kept ?? session else { return }
            let failure: TLSFailure? = records.withUnsafeBytes(session.failure(receiving:))
            loop.post { bound.value.handshakeStepped(session, failure) }
        }
        if isQueued != true { close() }
    }

    private func handshakeStepped(_ session: TLSSession, _ failure: TLSFailure?) {
        if let failure, !session.isEstablished { noteFailedHandshake(failure) }
        guard !isClosed else { return }
        guard failure == nil else { return abort(session) }
        unsent.writeImmutableBuffer(session.takeOutput())
        if hasUnsent { hasReplied = true }
        sendUnsent()
        register(interests | NEXA_POLL_READABLE)
        if session.isEstablished, !isClosed {
            awaitsHandshake = false
            handler.loop.metrics.add(to: .handshakes)
            if handler.loop.node.tlsLogin { handler.session.certifiedUser = session.certifiedUser }
            let plaintext: ByteBuffer = session.takePlaintext()
            if plaintext.readableBytes > 0 {
                wantsInput = false
                handler.loop.metrics.add(plaintext.readableBytes, to: .bytesReceived)
                plaintext.withUnsafeReadableBytes(handler.receive)
            }
        }
        if tls?.hasInputEnded == true { endInput() }
    }

    private func noteFailedHandshake(_ failure: TLSFailure?) {
        handler.loop.node.telemetry.noteFailedHandshake(failure, from: handler.peer, handler.loop.metrics)
    }
}
