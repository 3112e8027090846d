/// The one line that a node prints when it listens: what runs, where the data lies, how durable it is.

import NIOCore
import NexaCommands
import NexaSettings
import NexaStorage

package struct StartLine {
    package let text: String

    package init(node: NexaNode, gateway: (any NodeGateway)? = nil) {
        let configuration = node.context.configuration
        let host = HostText.bracketed(node.host)
        let admin = node.adminPort.map { ", metrics on http://\(Self.bound(configuration.adminHost)):\($0)/metrics" } ?? ""
        let http = gateway?.address.map { ", HTTP on \($0)" } ?? ""
        let console: String = gateway?.consoleAddress.map { ", console on \($0)" } ?? ""
        let durability =
            configuration.durability == .disk
            ? "disk (acknowledged after fdatasync)" : "os (acknowledged after write; a power cut may lose recent writes)"
        let origin: String = configuration.memoryOrigin.map { " (\($0))" } ?? ""
        text =
            "nexadb \(node.context.membership.identity.version) listening on \(host):\(node.port)\(admin)\(http)\(console), "
            + "data in \(configuration.dataDirectory), durability \(durability), memory \(configuration.memory.text)\(origin)"
    }

    /// The address to which a listener on `host` is bound.
    private static func bound(_ host: String) -> String {
        HostText.bracketed((try? SocketAddress.makeAddressResolvingHost(host, port: 0))?.ipAddress ?? host)
    }
}
