/// The witness or etcd that the settings name, with the credentials and TLS for it.

import Logging
import NIOCore
import NexaReplication
import NexaTLS

/// The credentials of a node at a witness or etcd.
struct CoordinationLogIn: Sendable {
    /// A witness asks for the password alone.
    var user: String?
    var password: String
}

struct CoordinationAccess: Sendable {
    let health: CoordinationHealth
    private let address: CoordinationAddress
    private let logIn: CoordinationLogIn?
    let tls: ClientTLS?

    /// Nil where no third party is configured.
    init?(_ configuration: ServerConfiguration, logger: Logger) throws(StartError) {
        guard let address = configuration.coordination else { return nil }
        self.address = address
        health = CoordinationHealth(store: address.text, logger: logger)
        logIn = try configuration.coordinationPasswordFile.map { path throws(StartError) in
            CoordinationLogIn(
                user: configuration.coordinationUser,
                password: try ProcessSetup.password(in: path, setting: "coordination-password-file"))
        }
        tls = try Self.tls(configuration)
    }

    func open(_ configuration: ClusterConfiguration, on eventLoop: any EventLoop) -> RecordCoordination {
        let line = StoreLine(eventLoop: eventLoop, tls: tls)
        let record: any SharedRecord =
            switch address.kind {
            case .witness: WitnessRecord(line: line, endpoint: address.endpoints[0], name: address.name, logIn: logIn)
            case .etcd: EtcdRecord(line: line, endpoints: address.endpoints, name: address.name, logIn: logIn)
            }
        return RecordCoordination(
            record, configuration: configuration, eventLoop: eventLoop, health: health, lookInterval: .seconds(5))
    }

    private static func tls(_ configuration: ServerConfiguration) throws(StartError) -> ClientTLS? {
        guard configuration.coordinationTLS else { return nil }
        var own = configuration.tlsFiles.map { (certificate: $0.certificate, key: $0.key) }
        if let certificate = configuration.coordinationTLSCertificate, let key = configuration.coordinationTLSKey {
            own = (certificate, key)
        }
        do throws(TLSFailure) {
            // etcd 3.5.0 to 3.5.7 support nothing above TLS 1.2.
            return try ClientTLS(
                authority: configuration.coordinationTLSAuthority, identity: own,
                allowsTLS12: configuration.coordination?.kind == .etcd)
        } catch {
            throw StartError("coordination-tls: \(error)")
        }
    }
}
