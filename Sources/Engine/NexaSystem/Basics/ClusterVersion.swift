/// The release whose formats a store may contain, as Pebble's `FormatMajorVersion`. It is stored in
/// the catalog, replicated with it, and only rises. `ClusterVersionJob` has the migration of each step.
///
/// The raw values are stored and sent. Those up to `release11` are fixed by the gossip of release 1.1.0.
package enum ClusterVersion: Int, CaseIterable, Comparable, CustomStringConvertible, Sendable {
    /// The WAL, tables of format 1, the manifest and the catalog.
    case release01 = 1
    /// Secondary and vector indexes, and the stored membership.
    case release02 = 2
    /// Tables of format 2, validators, typed values and keys, and text, collated and geospatial indexes.
    case release03 = 3
    /// Secondary indexes of format 2, and version 2 of the text analyzer.
    case release10 = 5
    /// Document keys of format 2, limits, consumers, channels and moved databases.
    case release11 = 6
    /// Partial indexes in which `long` is every integer and `binData` every subtype.
    case release20 = 7

    package static let latest: ClusterVersion = .release20
    /// The oldest release that this one replicates with. A running node uses its formats freely.
    package static let oldestPeer: ClusterVersion = .release11

    /// The highest known version that a peer supports which reports `number`.
    package init(atMost number: Int) { self = Self.allCases.last { $0.rawValue <= number } ?? .release01 }

    package var description: String {
        switch self {
        case .release01: "0.1"
        case .release02: "0.2"
        case .release03: "0.3"
        case .release10: "1.0"
        case .release11: "1.1"
        case .release20: "2.0"
        }
    }

    package static func < (left: ClusterVersion, right: ClusterVersion) -> Bool { left.rawValue < right.rawValue }
}

/// The highest version that the nodes of a cluster allow, and what keeps it below the latest.
package struct VersionLimit: Equatable, Sendable {
    package enum Cause: Equatable, Sendable {
        /// The leader's `max-cluster-version`.
        case setting
        /// This node runs an older release, or has that setting.
        case node(String)
        /// This member is not connected, so it may come back with any release.
        case absent(String)
        /// This node is not connected, but is expected within seconds.
        case awaited(String)
    }

    package let version: ClusterVersion
    package let cause: Cause?

    package init(_ version: ClusterVersion, cause: Cause?) {
        self.version = version
        self.cause = cause
    }

    /// The limit of a node alone, with this `max-cluster-version`.
    package init(setting: ClusterVersion) { self.init(setting, cause: setting < .latest ? .setting : nil) }

    /// This limit, or the lower one that another node imposes.
    package func lowered(to other: ClusterVersion, by cause: Cause) -> VersionLimit {
        other < version ? VersionLimit(other, cause: cause) : self
    }
}
