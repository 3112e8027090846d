/// Decides whether the gateway accepts the name in `Host`. A web page can make a browser send
/// requests to any address under a host name of its own ("DNS rebinding"), but it cannot remove
/// that name from `Host`.

import NIOCore
import NexaSettings

package struct HostCheck: Sendable {
    /// The gateway listens beyond loopback and was not told its names.
    let lacksNames: Bool
    let allowedHosts: [String]

    package init(listensOn host: String, allowedHosts: [String]) {
        lacksNames = !ServerConfiguration.isLoopback(host) && allowedHosts.isEmpty
        self.allowedHosts = allowedHosts
    }

    /// Without known names, a login keeps such a page out, because the browser has no credentials
    /// for its name. An IP address cannot be rebound.
    package func accepts(_ authority: String?, requiresLogIn: Bool = false) -> Bool {
        if lacksNames, requiresLogIn { return true }
        guard let name = authority.flatMap(Self.name)?.lowercased() else { return false }
        if ServerConfiguration.isLoopback(name) || allowedHosts.contains(name) { return true }
        return lacksNames && (try? SocketAddress(ipAddress: name, port: 0)) != nil
    }

    /// The host in `HOST`, `HOST:PORT`, `[V6]` or `[V6]:PORT`; nil if the text has another form.
    private static func name(of authority: String) -> Substring? {
        let isBracketed = authority.hasPrefix("[")
        let name = isBracketed ? authority.dropFirst().prefix { $0 != "]" } : authority.prefix { $0 != ":" }
        var rest = authority[name.endIndex...]
        if isBracketed, rest.popFirst() != "]" { return nil }
        guard rest.isEmpty || (rest.first == ":" && rest.dropFirst().utf8.allSatisfy { (0x30...0x39).contains($0) }) else {
            return nil
        }
        return name
    }
}
