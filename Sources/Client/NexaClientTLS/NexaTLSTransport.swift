/// TLS for the client. It is a module of its own, so that programs without TLS do not need OpenSSL.

import NIOCore
import NexaClient
import NexaTLS

/// TLS 1.3 with OpenSSL. For addresses with `nexadbs://` or `tls=true`:
///
///     let client = try NexaClient("nexadbs://db1/?tlsCAFile=ca.pem") { $0.transport = NexaTLSTransport() }
///
/// The server's certificate has to be valid for the host's name or address, and signed by an authority in `tlsCAFile`, or
/// without that file by one that the system trusts. Otherwise there is no connection, and the error of the operation names the
/// reason.
public struct NexaTLSTransport: ClientTransport {
    public init() {}

    public func install(on channel: any Channel, settings: TLSSettings, host: String) throws {
        var identity: (certificate: String, key: String)?
        if let certificate = settings.certificateFile, let key = settings.keyFile { identity = (certificate, key) }
        let client = try ClientTLS(authority: settings.authorityFile, identity: identity, isInsecure: settings.isInsecure)
        try client.addHandler(to: channel, host: host)
    }
}
