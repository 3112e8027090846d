// The witness or etcd cluster that the settings name, with its credentials and TLS configuration.

import Logging
import NIOCore
import NexaReplication
import NexaSettings
import NexaTLS

/// The credentials of a node at a witness or etcd.
struct CoordinatorCredentials: Sendable {
    /// A witness asks for the password alone.
    var user: String?
    var password: String

    static func load(_ configuration: ServerConfiguration) throws(StartError) -> CoordinatorCredentials? {
        try configuration.coordinationPasswordFile.map { path throws(StartError) in
            CoordinatorCredentials(
                user: configuration.coordinationUser,
                password: try ProcessSetup.password(in: path, setting: "coordination-password-file"))
        }
    }
}

struct ExternalCoordinator: Sendable {
    let health: CoordinatorHealth
    private let address: CoordinationAddress
    private let credentials: CoordinatorCredentials?
    let tls: ClientTLS?

    /// Returns nil if no coordinator is configured.
    init?(_ configuration: ServerConfiguration, logger: Logger) throws(StartError) {
        guard let address = configuration.coordination else { return nil }
        self.address = address
        health = CoordinatorHealth(store: address.text, logger: logger)
        credentials = try CoordinatorCredentials.load(configuration)
        tls = try Self.tls(configuration, for: address.kind)
    }

    func makeClient(_ configuration: ClusterConfiguration, on eventLoop: any EventLoop) -> CoordinatorClient {
        let connection = CoordinatorConnection(eventLoop: eventLoop, tls: tls)
        let record: any SharedRecord =
            switch address.kind {
            case .witness:
                WitnessRecord(
                    connection: connection, endpoint: address.endpoints[0], name: address.name, credentials: credentials)
            case .etcd:
                EtcdRecord(
                    EtcdClient(connection: connection, endpoints: address.endpoints, credentials: credentials), name: address.name
                )
            }
        return CoordinatorClient(
            record, configuration: configuration, eventLoop: eventLoop, health: health, probeInterval: .seconds(5))
    }

    static func tls(_ configuration: ServerConfiguration, for kind: CoordinationAddress.Kind) throws(StartError) -> ClientTLS? {
        guard configuration.coordinationTLS else { return nil }
        var own = configuration.tlsFiles.map { (certificate: $0.certificate, key: $0.key) }
        if let certificate = configuration.coordinationTLSCertificate, let key = configuration.coordinationTLSKey {
            own = (certificate, key)
        }
        do throws(TLSFailure) {
            // etcd 3.5.0 to 3.5.7 support nothing above TLS 1.2.
            return try ClientTLS(
                authority: configuration.coordinationTLSAuthority, identity: own,
                allowsTLS12: kind == .etcd)
        } catch {
            throw StartError("coordination-tls: \(error)")
        }
    }
}
