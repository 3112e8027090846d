// A follower's side of its one upstream connection.
//
//     idle --(retry time)--> connecting --> greeting --(welcome)--> adopting (a higher epoch is promised first)
//       ^                                                             |
//       |                          +----------------------------------+--------------------+
//       |                       streaming   comparing --> cutting --> streaming       installing --> streaming
//       +------(closed)------------+
//
// Cutting and installing change the log: they end with the shell's answer even when the connection is gone, and until then nothing else is
// begun.

import NexaStorage

/// What a follower knows of its upstream.
struct FollowerState: Sendable {
    enum Phase: Sendable, Equatable {
        case idle
        case connecting
        /// HELLO is sent.
        case greeting
        /// The welcome's epoch is being promised.
        case adopting
        /// The own chain at the place to cut to is being read.
        case comparing
        case cutting
        case installing
        case streaming
    }

    var phase = Phase.idle
    /// The address of the node to follow; nil while none is known.
    var address: String?
    /// The present connection; nil when there is none, also while `cutting` or `installing` outlives its connection.
    var session: SessionID?
    var welcome: Welcome?
    /// The leadership of the session, once promised.
    var epoch: Epoch = 0
    var via: [NodeID] = []
    var retryAt: Microseconds = 0
    /// When a node tries again that became a candidate by itself and failed, unless it was given an upstream meanwhile.
    var resumeAt: Microseconds?
    /// Why the candidacy after the start failed, as it was logged last: each reason is logged once.
    var toldFailure: PromotionFailure?
    var lastHeard: Microseconds = 0
    /// When a leader was last known to live, from this node's upstream or from other nodes.
    var leaderHeardAt: Microseconds = 0
    /// The same from the upstream alone, which may itself have lost the leader.
    var leaderStreamedAt: Microseconds = 0
    /// A leader that has told this node itself that it leads, and when; used until this node streams from it.
    var leaderWord: (leader: LeaderHint, at: Microseconds)?
    /// The address of the last stream, if that came straight from the leader.
    var directAddress: String?
    /// That address has refused a connection, and no leader was heard since.
    var isLeaderDown = false
    /// When it did; nil once the pre-vote that this makes due has ended or is left to a peer.
    var refusedAt: Microseconds?
    /// The inquiry whether other members miss the leader, too.
    var inquiry: LeaderInquiry?
    var inquiryCount: UInt64 = 0
    /// The nodes to which this one left the candidacy since it last followed a leader.
    var gaveWayTo: [NodeID] = []
    /// When a node with a shorter log asked whether the leader is missed: this node is then the one to become a candidate.
    var calledAt: Microseconds?
    /// No node has said who leads, so the members are asked in turn: when the next one is asked, and how many were.
    var isSearching = false
    var nextMemberAt: Microseconds = 0
    var askedMemberCount = 0
    /// The epoch in which the witness or etcd has the same leader as this node, and when it is asked again while it has another
    /// one.
    var recordEpoch: Epoch = 0
    var nextLook: Microseconds = 0
    var lastAck: Microseconds = 0
    /// The `sentAt` of the last frame of this connection. One of another node's clock could confirm a linearizable read.
    var theirClock: Microseconds = 0
    /// The next hello asks for a snapshot: chains differ.
    var wantsSnapshot = false
    var staleness = Staleness()
    /// Linearizable reads that wait for a read index from the leader.
    var reads = RelayedReads()

    /// The log is being changed by the shell.
    var isChangingLog: Bool { phase == .cutting || phase == .installing }
}
