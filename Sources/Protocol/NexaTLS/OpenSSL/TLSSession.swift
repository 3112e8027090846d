/// The TLS of one connection, without I/O: it is given bytes, and gives bytes. Used on one thread
/// at a time.
///
///     receive ─► handshake, then decryption ─► takePlaintext
///     encrypt, endOutput, and answers of the handshake ─► takeOutput

import COpenSSL
import NIOCore

package final class TLSSession: @unchecked Sendable {
    package private(set) var isEstablished = false
    /// The peer has said that it sends nothing more.
    package private(set) var hasInputEnded = false

    /// An `SSL`.
    private let pointer: OpaquePointer
    private let transport = MemoryTransport()
    private var plaintext = ByteBuffer()

    package static let recordByteCountMax = 16 << 10
    /// Header, content type and authentication tag of a record.
    private static let recordOverhead = 22

    /// `serverName` is sent to the server, which may choose its certificate by it.
    init(_ context: TLSContext, isServer: Bool, serverName: String? = nil) throws(TLSFailure) {
        guard let pointer = SSL_new(context.pointer) else { throw TLSFailure(ErrorQueue.takeReason()) }
        self.pointer = pointer
        guard let bio = transport.makeBIO() else { throw TLSFailure(ErrorQueue.takeReason()) }
        SSL_set_bio(pointer, bio, bio)
        if isServer { SSL_set_accept_state(pointer) } else { SSL_set_connect_state(pointer) }
        if let serverName, nexa_ssl_set_server_name(pointer, serverName) != 1 { throw TLSFailure(ErrorQueue.takeReason()) }
    }

    deinit { SSL_free(pointer) }

    /// Takes bytes from the peer. A client begins its handshake with an empty buffer. After an error the output holds the alert
    /// for the peer, and the session is of no further use.
    package func receive(_ bytes: UnsafeRawBufferPointer) throws(TLSFailure) {
        transport.input = bytes
        defer { transport.input = UnsafeRawBufferPointer(start: nil, count: 0) }
        // `SSL_get_error` would report errors that other code on this thread has left.
        ERR_clear_error()
        if !isEstablished {
            let result = SSL_do_handshake(pointer)
            guard result == 1 else { return try check(result) }
            isEstablished = true
        }
        var result: Int32
        repeat {
            result = 0
            plaintext.writeWithUnsafeMutableBytes(minimumWritableBytes: max(1, transport.input.count)) { room in
                result = SSL_read(pointer, room.baseAddress, Int32(clamping: room.count))
                return max(0, Int(result))
            }
        } while result > 0 && (!transport.input.isEmpty || SSL_has_pending(pointer) == 1)
        if result <= 0 { try check(result) }
    }

    /// Appends the records for `bytes` to the output. The session has to be established.
    package func encrypt(_ bytes: UnsafeRawBufferPointer) throws(TLSFailure) {
        guard !bytes.isEmpty else { return }
        let recordCount = bytes.count / Self.recordByteCountMax + 1
        transport.output.reserveCapacity(minimumWritableBytes: bytes.count + recordCount * Self.recordOverhead)
        var written = 0
        guard SSL_write_ex(pointer, bytes.baseAddress, bytes.count, &written) == 1 else {
            throw TLSFailure(ErrorQueue.takeReason())
        }
    }

    /// `receive` and `encrypt` for closures that cannot throw a typed error.
    package func failure(receiving bytes: UnsafeRawBufferPointer) -> TLSFailure? {
        do { try receive(bytes) } catch { return error }
        return nil
    }

    func failure(encrypting bytes: UnsafeRawBufferPointer) -> TLSFailure? {
        do { try encrypt(bytes) } catch { return error }
        return nil
    }

    /// Appends the alert `close_notify` to the output.
    package func endOutput() {
        if isEstablished, SSL_shutdown(pointer) < 0 { ERR_clear_error() }
    }

    package func takePlaintext() -> ByteBuffer { exchange(&plaintext, with: ByteBuffer()) }

    package func takeOutput() -> ByteBuffer { exchange(&transport.output, with: ByteBuffer()) }

    /// Continues an established session as the first handler of a channel.
    package func addHandler(to channel: any Channel) throws {
        try channel.pipeline.syncOperations.addHandler(TLSHandler(self, peer: .anyone))
    }

    var peerCertificate: Certificate? { Certificate(SSL_get0_peer_certificate(pointer)) }

    package var certifiedUser: CertifiedUser? {
        guard isEstablished, SSL_get_verify_result(pointer) == X509_V_OK, let name = peerCertificate?.user else { return nil }
        return CertifiedUser(name: name, notAfter: nexa_ssl_peer_expiry(pointer))
    }

    /// Throws unless a call has only run out of input.
    private func check(_ result: Int32) throws(TLSFailure) {
        switch SSL_get_error(pointer, result) {
        case SSL_ERROR_WANT_READ: return
        case SSL_ERROR_ZERO_RETURN: hasInputEnded = true
        default:
            let reason = ErrorQueue.takeReason()
            let verdict = SSL_get_verify_result(pointer)
            guard verdict != X509_V_OK, SSL_get_verify_mode(pointer) != SSL_VERIFY_NONE else { throw TLSFailure(reason) }
            throw TLSFailure("\(reason): \(String(cString: X509_verify_cert_error_string(verdict)))")
        }
    }
}
