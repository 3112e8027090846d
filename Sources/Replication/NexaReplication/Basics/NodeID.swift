// Identities of nodes, clusters and connections. Names are for people and configuration files; frequent messages and comparisons
// use eight bytes.

import CSupport

/// A node of a cluster. Derived from the node's name, so that a configuration that lists names means the same on every node without asking;
/// two nodes of one name in one cluster are refused at the handshake.
package struct NodeID: Hashable, Comparable, Sendable {
    package let rawValue: UInt64

    package init(rawValue: UInt64) { self.rawValue = rawValue }

    /// XXH3-64 of the name's UTF-8 bytes.
    package init(name: String) {
        var name = name
        rawValue = name.withUTF8 { nexa_xxh3($0.baseAddress, $0.count, 0) }
    }

    package static func < (left: NodeID, right: NodeID) -> Bool { left.rawValue < right.rawValue }
}

extension NodeID: CustomStringConvertible {
    package var description: String { "node-" + String(rawValue, radix: 16) }
}

/// The identity of a cluster: only logs of one cluster may continue each other. Made once with the first leader's store, copied
/// by every follower, never changed.
package struct ClusterID: Hashable, Sendable {
    package var high: UInt64
    package var low: UInt64

    package init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }

    /// A follower that has no data yet belongs to no cluster; its first upstream gives it one.
    package static let none = ClusterID(high: 0, low: 0)
}

/// The identity of one connection on one node, never used again while the process runs. Every event about a connection carries
/// it, so an event of an old connection is never taken for one of the present connection.
package struct SessionID: Hashable, Sendable {
    package let rawValue: UInt64
    package init(_ rawValue: UInt64) { self.rawValue = rawValue }
}
