import NexaReplication

extension NodeProblem {
    /// The label of `nexadb_problem`, and the key by which a change is logged.
    package var kind: String {
        switch self {
        case .diskStalled: "disk_stalled"
        case .replicationPaused: "replication_paused"
        case .diverged: "diverged"
        case .duplicateNode: "duplicate_node"
        case .notAdmitted: "not_admitted"
        case .noLeader: "no_leader"
        case .clockSkew: "clock_skew"
        }
    }

    package static let kinds: [String] = [
        NodeProblem.diskStalled(0), .replicationPaused, .diverged, .duplicateNode(""), .notAdmitted([]), .noLeader(0),
        .clockSkew(0),
    ].map(\.kind)

    package var text: String {
        switch self {
        case .diskStalled(let time): "the disk is stalled: a write has not completed for \(time / 1_000_000) s"
        case .replicationPaused: "replication is paused: the disk is full"
        case .diverged:
            "the log has diverged from the leader's, which may lack committed records; this node keeps its data and does not "
                + "follow. Move the directory aside and start the node empty; `nexadb cluster detach` makes the old data readable"
        case .duplicateNode(let address):
            "another live node has this name (it advertises \(address)). Give a replica its own node-name; make a copy "
                + "independent with `nexadb cluster detach`"
        case .notAdmitted(let names):
            "this member does not vote or count toward commits until the other members have confirmed it"
                + (names.isEmpty ? "" : "; no response from \(names.joined(separator: ", ")) has reached this member's address")
                + ". First start any stopped member, and check that all have the same `members`. If this one has moved, run "
                + "`nexadb cluster readdress`; if it is a copy, `nexadb cluster detach`; if the others are gone for good, "
                + "`nexadb promote --accept-loss` on the leader or the newest member"
        case .noLeader(let time): "no leader has been heard for \(time / 1_000_000) s"
        case .clockSkew(let skew):
            "the clock is \(skew.magnitude / 1_000_000) s \(skew > 0 ? "ahead of" : "behind") the other members' clocks"
        }
    }
}

extension Suspension {
    var text: String {
        let cause: String =
            switch self {
            case .renamed(let name): "the data directory last belonged to the node \(name)"
            case .copied: "the data directory is a copy"
            case .reverted: "the data directory lacks records or votes that this node had"
            case .moved(let address): "this node has moved from \(address)"
            case .otherMembers: "the members setting omits most of the previous members"
            case .duplicate(let address): "another live node, at \(address), has this name"
            }
        return "suspended: \(cause). The node counts toward no quorum until the cluster has readmitted it"
    }
}

extension ClusterConfiguration {
    /// In the form of the `members` setting.
    var text: String { members.map { "\($0.name)=\($0.address)" }.joined(separator: ",") }
}
