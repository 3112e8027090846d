// Raft's RequestVote and its response, also used for pre-vote. On the wire they are FENCE and FENCED,
// since a vote fences off the leaders of earlier epochs.

import NexaSystem
import NexaWire

/// 68 FENCE, candidate -> peers.
package struct VoteRequest: Equatable, Sendable {
    package var clusterID: ClusterID
    package var epoch: Epoch
    package var candidate: NodeID
    /// Asks only for the peer's leader and log position, and changes no vote.
    package var isPreVote: Bool
    /// No operator or leader asked for this campaign, so a peer that hears a leader rejects it.
    package var isAutomatic: Bool
    /// The end of the candidate's log; a peer with a longer one rejects it. Nil when an operator
    /// accepts the loss of records.
    package var last: LogPosition?
    /// The candidate's configuration.
    package var members: ClusterConfiguration.Stamp
    /// See `NodeSetup.incarnation`.
    package var incarnation: UInt64 = 0

    package init(
        clusterID: ClusterID, epoch: Epoch, candidate: NodeID, isPreVote: Bool = false, isAutomatic: Bool = false,
        last: LogPosition? = nil, members: ClusterConfiguration.Stamp = .init()
    ) {
        self.clusterID = clusterID
        self.epoch = epoch
        self.candidate = candidate
        self.isPreVote = isPreVote
        self.isAutomatic = isAutomatic
        self.last = last
        self.members = members
    }

    var value: MessagePackValue {
        .fields([
            ("cluster", .cluster(clusterID)), ("epoch", .number(epoch)), ("candidate", .node(candidate)),
            ("dry", .bool(isPreVote)),
            ("election", .bool(isAutomatic)), ("last", last.map { .position($0) }),
            ("members_epoch", .number(members.epoch)), ("members_version", .number(members.version)),
            ("incarnation", MessagePackValue.nonzero(incarnation)),
        ])
    }

    init(_ fields: ControlFields) throws(MessageError) {
        clusterID = try fields.cluster("cluster")
        epoch = try fields.uint("epoch")
        candidate = try fields.node("candidate")
        isPreVote = try fields.flag("dry")
        isAutomatic = try fields.flag("election")
        last = try fields.optionalPosition("last")
        members = .init(
            epoch: try fields.uint("members_epoch", default: 0), version: try fields.uint("members_version", default: 1))
        incarnation = try fields.uint("incarnation", default: 0)
        guard epoch < .tooHigh else { throw .badField("epoch") }
    }
}

/// E8 FENCED, peer -> candidate.
package struct VoteResponse: Equatable, Sendable {
    package var node: NodeID
    /// The epoch of the request.
    package var epoch: Epoch
    package var isGranted: Bool
    package var isPreVote: Bool
    /// The epoch of the peer's current vote.
    package var votedEpoch: Epoch
    /// What is durable on the peer.
    package var last: LogPosition
    package var committed: LSN
    /// The leader that the peer hears right now.
    package var leader: NodeID?
    package var leaderEpoch: Epoch
    /// The peer's standing is provisional: see `ProvisionalVotes`.
    package var isNewcomer: Bool
    package var isSuspended = false
    /// That of the request.
    package var incarnation: UInt64 = 0
    /// What the peer knows that the candidate had: see `ReplicaNode+Survey`.
    package var observed: LogPosition?
    /// The peer has stored that the candidate's directory has a `DirectoryOwner`.
    package var knowsOwner = false
    /// The peer's cluster, if that is not the candidate's: this is no vote then.
    package var otherCluster = ClusterID.none
    /// About the peer. A leader that has just started thus has other clocks than its own.
    package var report: NodeReport?

    package init(
        node: NodeID, epoch: Epoch, isGranted: Bool, isPreVote: Bool = false, votedEpoch: Epoch, last: LogPosition,
        committed: LSN,
        leader: NodeID? = nil, leaderEpoch: Epoch = 0, isNewcomer: Bool = false
    ) {
        self.node = node
        self.epoch = epoch
        self.isGranted = isGranted
        self.isPreVote = isPreVote
        self.votedEpoch = votedEpoch
        self.last = last
        self.committed = committed
        self.leader = leader
        self.leaderEpoch = leaderEpoch
        self.isNewcomer = isNewcomer
    }

    var value: MessagePackValue {
        .fields([
            ("node", .node(node)), ("epoch", .number(epoch)), ("granted", .bool(isGranted)), ("dry", .bool(isPreVote)),
            ("promised", .number(votedEpoch)), ("last", .position(last)), ("committed", .number(committed)),
            ("leader", leader.map { .node($0) }), ("leader_epoch", .number(leaderEpoch)),
            ("newcomer", .bool(isNewcomer)), ("other_cluster", otherCluster == .none ? nil : .cluster(otherCluster)),
            ("report", report?.value), ("suspended", isSuspended ? .bool(true) : nil),
            ("incarnation", MessagePackValue.nonzero(incarnation)),
            ("observed", observed.map { .position($0) }), ("knows_owner", knowsOwner ? .bool(true) : nil),
        ])
    }

    init(_ fields: ControlFields) throws(MessageError) {
        node = try fields.node("node")
        epoch = try fields.uint("epoch")
        isGranted = try fields.flag("granted")
        isPreVote = try fields.flag("dry")
        votedEpoch = try fields.uint("promised")
        last = try fields.position("last")
        committed = try fields.uint("committed", default: 0)
        leader = try fields.optionalNode("leader")
        leaderEpoch = try fields.uint("leader_epoch", default: 0)
        isNewcomer = try fields.flag("newcomer")
        isSuspended = try fields.flag("suspended")
        incarnation = try fields.uint("incarnation", default: 0)
        observed = try fields.optionalPosition("observed")
        knowsOwner = try fields.flag("knows_owner")
        if fields.optional("other_cluster") != nil { otherCluster = try fields.cluster("other_cluster") }
        if let value = fields.optional("report") { report = try NodeReport(ControlFields(value, in: "report")) }
        guard votedEpoch < .tooHigh else { throw .badField("promised") }
    }
}
