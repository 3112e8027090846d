// The members of a cluster and its quorums. Safety rests on two numbers, as in Flexible Paxos:
//
//     commit quorum q   voters, including the leader, that have a record on disk before it is committed
//     vote quorum   f   voters that vote for a candidate before it leads: f = voters - q + 1
//
// Every commit quorum intersects every vote quorum. The common voter either acknowledged the record
// before it voted, and then the new leader has the record, or it refuses to acknowledge it afterwards.
// With two nodes q = 2 and f = 1: the follower can be promoted alone, and the old leader can never
// commit again.

import NexaSystem

/// A node that the cluster knows by configuration.
package struct Member: Hashable, Sendable {
    package static let nameByteCountMax = 120
    package static let addressByteCountMax = ReplicationOptions.addressByteCountMax

    package var id: NodeID
    package var name: String
    /// HOST:PORT as other nodes reach it.
    package var address: String
    /// Whether its acknowledgements count for the commit point.
    package var isVoter: Bool

    package init(name: String, address: String, isVoter: Bool = true) {
        id = NodeID(name: name)
        self.name = name
        self.address = address
        self.isVoter = isVoter
    }

    /// False for a wildcard address, which a node advertises unless `advertise` is set.
    var isDialable: Bool { !address.hasPrefix("0.0.0.0:") && !address.hasPrefix("[::]:") }
}

/// The members of a cluster and how many of them make a commit. The same on every node, except while they are being changed
/// (`ReplicaNode+Members`).
package struct ClusterConfiguration: Hashable, Sendable {
    /// Bounded so that counting acknowledgements stays a walk over one cache line or two.
    package static let memberCountMax = ReplicationOptions.memberCountMax

    package private(set) var members: [Member]
    package private(set) var commitQuorum: Int
    /// The leadership that made this configuration, and its number: of two configurations the one with the larger `stamp` is
    /// newer. The one from the settings has epoch 0 and version 1.
    package var epoch: Epoch = 0
    package var version: UInt64
    /// A quorum is known to have this configuration. Until then a candidate needs the votes of a
    /// majority, even if an operator promoted it.
    package var isSettled = true

    /// `commitQuorum` nil means a majority of the voters. Members are kept sorted by id, so that all nodes number them alike.
    package init(members: [Member], commitQuorum: Int? = nil, version: UInt64 = 1) {
        precondition(members.count <= ClusterConfiguration.memberCountMax, "a cluster has at most 16 configured members")
        self.members = members.sorted { $0.id < $1.id }
        let voters = members.count { $0.isVoter }
        precondition(voters > 0, "somebody has to be able to lead")
        precondition(Set(members.map(\.id)).count == members.count, "node names are unique")
        self.commitQuorum = min(max(1, commitQuorum ?? (voters / 2 + 1)), voters)
        self.version = version
    }

    package struct Stamp: Hashable, Comparable, Sendable {
        package var epoch: Epoch
        package var version: UInt64

        package init(epoch: Epoch = 0, version: UInt64 = 1) {
            self.epoch = epoch
            self.version = version
        }

        package static func < (left: Stamp, right: Stamp) -> Bool { (left.epoch, left.version) < (right.epoch, right.version) }
    }

    package var stamp: Stamp { Stamp(epoch: epoch, version: version) }

    package var voterCount: Int { members.count { $0.isVoter } }
    var voterIDs: [NodeID] { members.filter(\.isVoter).map(\.id) }
    var majority: Int { voterCount / 2 + 1 }
    package var voteQuorum: Int { voterCount - commitQuorum + 1 }

    /// The two quorums where only `count` of the voters decide (`LeadershipRecord`): a majority of those, or as many as were configured.
    package func commitQuorum(among count: Int) -> Int {
        commitQuorum == voterCount / 2 + 1 ? count / 2 + 1 : min(commitQuorum, count)
    }
    package func voteQuorum(among count: Int) -> Int { count - commitQuorum(among: count) + 1 }

    package func member(_ id: NodeID) -> Member? { members.first { $0.id == id } }
    package func isVoter(_ id: NodeID) -> Bool { members.contains { $0.id == id && $0.isVoter } }

    /// The same configuration with another address for `id`, if that is a member.
    package func readdressing(_ id: NodeID, to address: String) -> ClusterConfiguration {
        var changed = self
        if let index = members.firstIndex(where: { $0.id == id }) { changed.members[index].address = address }
        return changed
    }

    /// The smallest epoch above `floor` that belongs to `node`. Epochs are assigned to the members
    /// round robin, like ballot numbers in Paxos, so two candidates never split the votes of one
    /// epoch.
    package func nextEpoch(after floor: Epoch, for node: NodeID) -> Epoch {
        let stride = Epoch(members.count)
        let turn = Epoch(members.firstIndex { $0.id == node } ?? 0)
        let candidate = (floor + 1) / stride * stride + turn
        return candidate > floor ? candidate : candidate + stride
    }
}
