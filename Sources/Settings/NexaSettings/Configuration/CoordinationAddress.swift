/// Where the third party of a cluster is, as the setting `coordination` names it.
///
///     witness://HOST:PORT[/NAME]              nexadb witness
///     etcd://HOST:PORT[,HOST:PORT...][/NAME]  an etcd cluster
///
/// Clusters that share one have different names.

package struct CoordinationAddress: Hashable, Sendable {
    package enum Kind: String, Sendable { case witness, etcd }

    package static let nameDefault = "default"
    private static let endpointCountMax = 16

    package var kind: Kind
    /// HOST:PORT of each.
    package var endpoints: [String]
    package var name: String

    /// Nil when it is no such address.
    package init?(parsing text: String) {
        guard let scheme = text.firstRange(of: "://"), let kind = Kind(rawValue: String(text[..<scheme.lowerBound])) else {
            return nil
        }
        let parts = text[scheme.upperBound...].split(separator: "/", maxSplits: 1, omittingEmptySubsequences: false)
        let endpoints = parts[0].split(separator: ",", omittingEmptySubsequences: false).map(String.init)
        let name = parts.count > 1 ? String(parts[1]) : Self.nameDefault
        guard endpoints.allSatisfy(ClusterMember.isAddress), ClusterMember.isName(name),
            endpoints.count <= (kind == .witness ? 1 : Self.endpointCountMax)
        else { return nil }
        self.kind = kind
        self.endpoints = endpoints
        self.name = name
    }

    package var text: String { "\(kind.rawValue)://\(endpoints.joined(separator: ","))/\(name)" }
}
