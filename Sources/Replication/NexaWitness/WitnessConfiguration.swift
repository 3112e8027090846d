/// Everything that a witness can be told, with its defaults.

import NexaSettings
import NexaTLS

package struct WitnessConfiguration: Sendable {
    package static let portDefault = 6972

    package var host = "127.0.0.1"
    /// 0 takes a free one.
    package var port = portDefault
    package var directory = "./witness"
    /// The password that clients have to send in CONNECT; nil: none.
    package var password: String?
    package var tlsFiles: ServerTLS.Files?
    /// Lets a witness without a password listen on an address that is not loopback.
    package var isInsecure = false

    package init() {}

    /// Whether it may listen where it is told to.
    package func checkExposure() throws(StartError) {
        guard password == nil, !isInsecure, !ServerConfiguration.isLoopback(host) else { return }
        throw StartError(
            "refusing to listen on \(host): this witness has no password, so anybody who reaches it could choose the leader. "
                + "Pass --password-file FILE (on the nodes: coordination-password-file), or --insecure if the network is trusted"
        )
    }
}
