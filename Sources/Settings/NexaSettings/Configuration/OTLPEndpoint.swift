/// The URL of an OTLP/HTTP receiver, as the setting `otlp-endpoint` names it:
///
///     http[s]://HOST[:PORT][/PATH]
///
/// As with OpenTelemetry's OTEL_EXPORTER_OTLP_ENDPOINT, `/v1/traces` is appended to the path,
/// here unless the path ends with it already.
package struct OTLPEndpoint: Equatable, Sendable {
    private static let tracesPath: String = "/v1/traces"

    package let usesTLS: Bool
    /// The host and port as written, for the Host header.
    package let authority: String
    /// An IPv6 address has no brackets.
    package let host: String
    package let port: Int
    package let path: String

    /// Nil if the text is no such URL. Credentials, a query and a fragment are not accepted.
    package init?(parsing text: String) {
        guard text.utf8.allSatisfy({ (0x21...0x7E).contains($0) }), !text.contains(where: "@?#".contains),
            let separator = text.firstRange(of: "://"),
            let usesTLS = ["http": false, "https": true][text[..<separator.lowerBound].lowercased()]
        else { return nil }
        let authority: Substring = text[separator.upperBound...].prefix { $0 != "/" }
        let hasPort: Bool = authority.contains(":") && authority.last != "]"
        guard let (host, port) = ClusterMember.hostAndPort(hasPort ? String(authority) : "\(authority):\(usesTLS ? 443 : 80)")
        else { return nil }
        var path: Substring = text[authority.endIndex...]
        while path.last == "/" { path.removeLast() }
        self.usesTLS = usesTLS
        self.authority = String(authority)
        self.host = host
        self.port = port
        self.path = path.hasSuffix(Self.tracesPath) ? String(path) : path + Self.tracesPath
    }

    package var text: String { "\(usesTLS ? "https" : "http")://\(authority)\(path)" }
}
