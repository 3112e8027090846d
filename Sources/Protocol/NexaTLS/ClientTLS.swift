/// The client's side of TLS: the server's certificate has to be signed by a trusted authority and
/// valid for its name.

import NIOCore

package struct ClientTLS: Sendable {
    /// Copies share it.
    package let context: ReloadableContext
    /// If set, each connection uses the files as they are then, and this receives the reason why changed ones are refused.
    package var followsFiles: (@Sendable (TLSFailure) -> Void)?
    private let checksName: Bool

    /// - Parameters:
    ///   - authority: PEM file with the authorities that sign servers' certificates; nil: those that this system trusts.
    ///   - identity: certificate and key of this client, for servers that require them.
    ///   - isInsecure: accepts any certificate. For tests on one machine.
    ///   - allowsTLS12: for servers other than NexaDB. Otherwise only TLS 1.3 is offered.
    package init(
        authority: String?, identity: (certificate: String, key: String)? = nil, isInsecure: Bool = false,
        allowsTLS12: Bool = false
    ) throws(TLSFailure) {
        context = try ReloadableContext(paths: [authority, identity?.certificate, identity?.key].compactMap(\.self)) {
            () throws(TLSFailure) in
            let trust = authority.map { TLSContext.Trust.authorities(PEMFile(path: $0, setting: "TLS CA")) } ?? .system
            // A file that is named is checked, also if it is not used.
            if isInsecure, case .authorities(let file) = trust { try file.forEachCertificate { _, _ in } }
            return try TLSContext(
                identity: identity.map {
                    (PEMFile(path: $0.certificate, setting: "TLS certificate"), PEMFile(path: $0.key, setting: "TLS key"))
                }, trust: isInsecure ? .unchecked : trust, allowsTLS12: allowsTLS12)
        }
        checksName = !isInsecure
    }

    /// Why a server at `host` with this chain would be refused, as the end of "the certificate ...".
    package func refusal(ofServer chain: CertificateChain, at host: String?) -> String? {
        chain.refusal(by: context.current, isServer: true, host: host)
    }

    /// Adds the first handler of a connection to `host`, which is a name or an address.
    package func addHandler(to channel: any Channel, host: String) throws {
        // TLS sends only names to the server, not addresses, and without the dot at the end of an absolute name.
        let isAddress = host.contains(":") || (try? SocketAddress(ipAddress: host, port: 0)) != nil
        let name = isAddress ? nil : String(host.dropLast(host.last == "." ? 1 : 0))
        do throws(TLSFailure) { if followsFiles != nil { try context.reloadIfChanged() } } catch { followsFiles?(error) }
        let session = try TLSSession(context.current, isServer: false, serverName: checksName ? name : nil)
        try channel.pipeline.syncOperations.addHandler(TLSHandler(session, peer: checksName ? .host(name: name) : .anyone))
    }
}
