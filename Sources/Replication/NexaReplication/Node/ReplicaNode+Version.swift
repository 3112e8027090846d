// The leader decides to which cluster version the store may be raised, as etcd's does: to the highest
// that every member and read replica allows. A node counts only while it is connected, because it may
// come back with another release.
//
// A decision is final for the process, and from then on it refuses followers of an older release. So
// the record that raises the version reaches none of the leader's followers that would misread it.

import NexaSystem

/// A node that the decision depends on.
package struct VersionVoice: Equatable, Sendable {
    package enum Presence: Equatable, Sendable {
        case connected(allows: ClusterVersion)
        case awaited, absent
    }

    package let name: String
    package let presence: Presence

    package init(_ name: String, _ presence: Presence) {
        self.name = name
        self.presence = presence
    }
}

extension VersionLimit {
    /// Of equally low limits it names the one that lasts longest.
    package static func decide(setting: ClusterVersion, others: [VersionVoice]) -> VersionLimit {
        var limit = VersionLimit(setting: setting)
        for voice in others {
            guard case .connected(let allowed) = voice.presence else { continue }
            limit = limit.lowered(to: max(allowed, .oldestPeer), by: .node(voice.name))
        }
        for voice in others where voice.presence == .absent { limit = limit.lowered(to: .oldestPeer, by: .absent(voice.name)) }
        for voice in others where voice.presence == .awaited { limit = limit.lowered(to: .oldestPeer, by: .awaited(voice.name)) }
        return limit
    }
}

extension ReplicaNode {
    /// The oldest release that may follow this node.
    var requiredVersion: ClusterVersion { max(.oldestPeer, host.clusterVersion, versionLimit?.version ?? .oldestPeer) }

    /// Why a peer that supports only `version` is refused; nil if it is not.
    static func refusal(of name: String, supporting version: ClusterVersion, required: ClusterVersion) -> String? {
        guard version < required else { return nil }
        guard version >= .oldestPeer else {
            return "\(name) runs a release before \(ClusterVersion.oldestPeer): upgrade every node to "
                + "\(ClusterVersion.oldestPeer) first, or stop them all and upgrade them together"
        }
        return "the cluster version is \(required), and \(name) runs release \(version): upgrade it"
    }

    /// On a leader: takes the decision again.
    mutating func decideVersion() {
        guard case .leader(let leading) = state, versionLimit?.version != .latest else { return }
        let isNewLeader: Bool = now - leading.since < setup.options.deadAfter
        let limit = VersionLimit.decide(setting: setup.clusterVersionMax, others: versionVoices(isNewLeader: isNewLeader))
        if limit.version >= (versionLimit?.version ?? .oldestPeer) { versionLimit = limit }
    }

    /// Disconnects the followers that were admitted before this node learned of a raise.
    mutating func dropOutdatedFollowers(into effects: inout [NodeEffect]) {
        for index in downstreams.indices.reversed() {
            let (name, version): (String, ClusterVersion) = (downstreams[index].name, downstreams[index].version)
            guard let reason: String = Self.refusal(of: name, supporting: version, required: requiredVersion) else { continue }
            close(index, .format, reason, into: &effects)
        }
    }

    /// The members, and the read replicas that are connected or were until `deadAfter` ago. A new
    /// leader awaits all that it knows, because their reports have aged while there was no leader.
    private func versionVoices(isNewLeader: Bool) -> [VersionVoice] {
        let recent: Microseconds = setup.options.deadAfter
        var names: [String] = configuration.members.map(\.name) + downstreams.map(\.name)
        for entry in directory.entries where isNewLeader || entry.age(at: now) < recent || durable(on: entry.id) != nil {
            names.append(entry.report.name)
        }
        names += slots.slots.filter { $0.node != nil && !$0.isTemporary && $0.away(now: now) < recent }.map(\.name)
        return Set(names).subtracting([setup.name]).sorted().map { name in
            let id = NodeID(name: name)
            let relayed: NodeReport? = durable(on: id) == nil ? nil : directory[id]?.report
            if let report: NodeReport = downstreams.first(where: { $0.node == id })?.report ?? relayed {
                return VersionVoice(name, .connected(allows: report.allowedVersion))
            }
            return VersionVoice(name, isNewLeader || configuration.member(id) == nil ? .awaited : .absent)
        }
    }
}
