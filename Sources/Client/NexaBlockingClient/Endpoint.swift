import NexaClientConfiguration
import NexaRouting
import NexaWire

/// The address of a node, in the forms that users type: `HOST`, `HOST:PORT`, `[IPV6]:PORT` or `:PORT`.
package struct Endpoint: Sendable, Equatable, CustomStringConvertible {
    package static let defaultHost = "127.0.0.1"
    package static let defaultPort: UInt16 = 6970

    package var host: String
    package var port: UInt16

    package init(host: String = defaultHost, port: UInt16 = defaultPort) {
        self.host = host
        self.port = port
    }

    /// `address` was parsed, so its port is in range.
    init(_ address: HostAddress) { self.init(host: address.host, port: UInt16(address.port)) }

    /// An address that a node has named.
    init?(reported address: MessagePackValue?) {
        guard let address = HostAddress(reported: address?.stringValue) else { return nil }
        self.init(address)
    }

    /// Reads `text`; nil when the port is not a number from 1 to 65,535 or a bracket is not closed. `port`: used if `text`
    /// names none.
    package init?(parsing text: String, port: UInt16 = defaultPort) {
        self.init(port: port)
        if text.isEmpty { return }
        let hostText: Substring
        var portText: Substring?
        if text.hasPrefix("[") {
            guard let close = text.firstIndex(of: "]") else { return nil }
            hostText = text[text.index(after: text.startIndex)..<close]
            let rest = text[text.index(after: close)...]
            if !rest.isEmpty {
                guard rest.first == ":" else { return nil }
                portText = rest.dropFirst()
            }
        } else if let colon = text.lastIndex(of: ":"), text.firstIndex(of: ":") == colon {
            hostText = text[..<colon]
            portText = text[text.index(after: colon)...]
        } else {
            hostText = text[...]
        }
        if !hostText.isEmpty { host = String(hostText) }
        if let portText {
            guard let number = UInt16(portText), number > 0 else { return nil }
            self.port = number
        }
    }

    package var description: String { host.contains(":") ? "[\(host)]:\(port)" : "\(host):\(port)" }
}
