// Decides which nodes may serve an operation. Pure: the nodes' state and a random number are arguments.

import NexaClientConfiguration

/// What an operation needs.
package enum Need: Sendable, Hashable {
    case write
    case read(ReadPreference)
}

/// What is known of a connected node.
package struct NodeView: Sendable {
    package var role: ServerHello.Role
    package var epoch: Int
    package var latencyNanoseconds: Double?
    package var inFlight: Int
    /// A node without a cluster serves every read preference.
    package var isStandalone: Bool

    package init(
        role: ServerHello.Role, epoch: Int = 0, latencyNanoseconds: Double? = nil, inFlight: Int = 0, isStandalone: Bool = false
    ) {
        self.role = role
        self.epoch = epoch
        self.latencyNanoseconds = latencyNanoseconds
        self.inFlight = inFlight
        self.isStandalone = isStandalone
    }
}

package enum ServerSelection {
    /// The indices of `nodes` that may serve `need`, none of them slower than the fastest by more than `threshold`.
    package static func eligible(_ nodes: [NodeView], for need: Need, threshold: Duration) -> [Int] {
        // A deposed leader may still report that it leads, so only the leader with the highest epoch counts.
        let epoch = nodes.lazy.filter { $0.role == .primary }.map(\.epoch).max()
        func all(_ role: ServerHello.Role) -> [Int] {
            nodes.indices.filter { nodes[$0].role == role && (role != .primary || nodes[$0].epoch == epoch) }
        }
        let candidates: [Int]
        switch need {
        case .write, .read(.primary): return all(.primary)
        case .read(.primaryPreferred):
            let primaries = all(.primary)
            if !primaries.isEmpty { return primaries }
            candidates = all(.secondary)
        case .read(.secondary): candidates = all(.secondary) + all(.primary).filter { nodes[$0].isStandalone }
        case .read(.secondaryPreferred):
            let secondaries = all(.secondary)
            candidates = secondaries.isEmpty ? all(.primary) : secondaries
        case .read(.nearest): candidates = all(.primary) + all(.secondary)
        }
        guard let fastest = candidates.compactMap({ nodes[$0].latencyNanoseconds }).min() else { return candidates }
        let limit = fastest + threshold / .nanoseconds(1)
        return candidates.filter { (nodes[$0].latencyNanoseconds ?? fastest) <= limit }
    }

    /// Chooses two of `eligible` at random, and of these the one with fewer requests in flight. `random` is any number.
    package static func pick(_ eligible: [Int], _ nodes: [NodeView], random: UInt64) -> Int? {
        guard let first = eligible.first else { return nil }
        guard eligible.count > 1 else { return first }
        let count = UInt64(eligible.count)
        let a = Int(random % count)
        let b = (a + 1 + Int((random / count) % (count - 1))) % eligible.count
        return nodes[eligible[a]].inFlight <= nodes[eligible[b]].inFlight ? eligible[a] : eligible[b]
    }
}

extension Need: CustomStringConvertible {
    package var description: String {
        switch self {
        case .write: "a write"
        case .read(let preference): "a read (\(preference.rawValue))"
        }
    }
}
