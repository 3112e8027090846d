/// The server's side of TLS: only version 1.3, with a certificate. If an authority for clients is named, clients need
/// certificates too.

import NIOConcurrencyHelpers
import NIOCore

package final class ServerTLS: Sendable {
    /// Paths of PEM files.
    package struct Files: Equatable, Sendable {
        package var certificate: String
        package var key: String
        /// PEM file with the authorities that sign clients' certificates; nil: clients need no certificate.
        package var clientAuthority: String?

        package init(certificate: String, key: String, clientAuthority: String? = nil) {
            self.certificate = certificate
            self.key = key
            self.clientAuthority = clientAuthority
        }
    }

    /// Counts a connection without TLS as open while it exists.
    package final class PlaintextLease: Sendable {
        private let count: NIOLockedValueBox<(open: Int, accepted: Int)>

        fileprivate init(_ count: NIOLockedValueBox<(open: Int, accepted: Int)>) {
            self.count = count
            count.withLockedValue { $0 = ($0.open + 1, $0.accepted + 1) }
        }

        deinit { count.withLockedValue { $0.open -= 1 } }

        package func hold(for channel: any Channel) { channel.closeFuture.whenComplete { _ in withExtendedLifetime(self) {} } }
    }

    /// The first byte of every TLS connection.
    package static let handshakeRecord: UInt8 = 22

    /// Whether clients without TLS are served too.
    package let allowsPlaintext: Bool
    private let plaintextCount: NIOLockedValueBox<(open: Int, accepted: Int)> = NIOLockedValueBox((0, 0))
    package let context: ReloadableContext

    package init(_ files: Files, allowsPlaintext: Bool = false) throws(TLSFailure) {
        self.allowsPlaintext = allowsPlaintext
        context = try ReloadableContext(paths: [files.certificate, files.key, files.clientAuthority].compactMap(\.self)) {
            () throws(TLSFailure) in
            try Self.load(files)
        }
    }

    /// Of the certificate in the chain that expires first.
    package var validity: CertificateValidity? { context.current.validity }

    package var chain: CertificateChain { context.current.ownChain }

    /// Why a client with this chain would be refused, as the end of "the certificate ...".
    package func refusal(ofClient chain: CertificateChain) -> String? {
        chain.refusal(by: context.current, isServer: false, host: nil)
    }

    /// The connections that were served without TLS.
    package var plaintextConnections: (open: Int, accepted: Int) { plaintextCount.withLockedValue { $0 } }

    package func makeSession() throws(TLSFailure) -> TLSSession { try TLSSession(context.current, isServer: true) }

    /// Nil if TLS is required.
    package func admitPlaintext() -> PlaintextLease? { allowsPlaintext ? PlaintextLease(plaintextCount) : nil }

    /// Adds the first handlers of an accepted connection: the check for plaintext, then TLS.
    package func addHandlers(
        to channel: any Channel, plaintext: PlaintextGuard, handshakeFailed: @escaping (TLSFailure) -> Void = { _ in }
    ) throws {
        let handler = TLSHandler(try makeSession(), peer: .anyone)
        handler.handshakeFailed = handshakeFailed
        try channel.pipeline.syncOperations.addHandlers([plaintext, handler])
        guard allowsPlaintext else { return }
        plaintext.removeTLS = {
            channel.pipeline.syncOperations.removeHandler(handler, promise: nil)
            self.admitPlaintext()?.hold(for: channel)
        }
    }

    /// `TLSSession.certifiedUser` of a channel that `addHandlers` has set up.
    package static func certifiedUser(of channel: any Channel) -> EventLoopFuture<CertifiedUser?> {
        channel.eventLoop.submit { (try? channel.pipeline.syncOperations.handler(type: TLSHandler.self))?.session.certifiedUser }
    }

    private static func load(_ files: Files) throws(TLSFailure) -> TLSContext {
        try TLSContext(
            identity: (PEMFile(path: files.certificate, setting: "tls-cert"), PEMFile(path: files.key, setting: "tls-key")),
            trust: files.clientAuthority.map { .authorities(PEMFile(path: $0, setting: "tls-ca")) } ?? .unchecked)
    }
}
