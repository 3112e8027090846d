/// Decides whether the gateway accepts the name in `Host`. A web page can make a browser send
/// requests to any address under a host name of its own ("DNS rebinding"), but it cannot remove
/// that name from `Host`.

import NexaSettings

package struct HostCheck: Sendable {
    /// The gateway listens beyond loopback and was not told its names, so it cannot check them.
    let answersAnyHost: Bool
    let allowedHosts: [String]

    package init(listensOn host: String, allowedHosts: [String]) {
        answersAnyHost = !ServerConfiguration.isLoopback(host) && allowedHosts.isEmpty
        self.allowedHosts = allowedHosts
    }

    package func accepts(_ authority: String?) -> Bool {
        if answersAnyHost { return true }
        guard let name = authority.flatMap(Self.name)?.lowercased() else { return false }
        return ServerConfiguration.isLoopback(name) || allowedHosts.contains(name)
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
