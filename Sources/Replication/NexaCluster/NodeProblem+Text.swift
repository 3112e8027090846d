import NexaReplication

extension NodeProblem {
    /// The label of `nexadb_problem`, and the key by which a change is logged.
    package var kind: String {
        switch self {
        case .diskStalled: "disk_stalled"
        case .replicationPaused: "replication_paused"
        case .noLeader: "no_leader"
        case .clockSkew: "clock_skew"
        }
    }

    package static let kinds: [String] = [NodeProblem.diskStalled(0), .replicationPaused, .noLeader(0), .clockSkew(0)].map(\.kind)

    package var text: String {
        switch self {
        case .diskStalled(let time): "the disk is stalled: a write has not completed for \(time / 1_000_000) s"
        case .replicationPaused: "replication is paused: the disk is full"
        case .noLeader(let time): "no leader has been heard for \(time / 1_000_000) s"
        case .clockSkew(let skew):
            "the clock is \(skew.magnitude / 1_000_000) s \(skew > 0 ? "ahead of" : "behind") the other members' clocks"
        }
    }
}
