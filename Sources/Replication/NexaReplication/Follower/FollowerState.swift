// A follower's side of its one upstream connection.
//
//     idle --(retry time)--> connecting --> greeting --(welcome)--> adopting (persists a higher epoch)
//       ^                                                             |
//       |                          +----------------------------------+--------------------+
//       |                       streaming   comparing --> truncating --> streaming    installing --> streaming
//       +------(closed)------------+
//
// Truncating and installing change the log. They run to completion even if the connection ends, and
// nothing else starts meanwhile.

import NexaSystem

/// What a follower knows of its upstream.
struct FollowerState: Sendable {
    enum Phase: Sendable, Equatable {
        case idle
        case connecting
        /// HELLO is sent.
        case greeting
        /// The welcome's epoch is being persisted.
        case adopting
        /// The local chain at the truncation point is being read.
        case comparing
        case truncating
        case installing
        case streaming
    }

    var phase = Phase.idle
    /// The address of the node to follow; nil while none is known.
    var address: String?
    /// The address that was dialed last, until it responds with a welcome.
    var failedAddress: String?
    /// The present connection; nil when there is none, also while `truncating` or `installing` outlives its connection.
    var session: SessionID?
    /// Differs from `address` only if the node was redirected during a truncation or a snapshot.
    var sessionAddress: String?
    var welcome: Welcome?
    /// The epoch of the session, once it is persisted.
    var epoch: Epoch = 0
    var via: [NodeID] = []
    var retryAt: Microseconds = 0
    /// When the node becomes a pre-candidate again, unless it has found an upstream by then.
    var resumeAt: Microseconds?
    /// The last logged failure of a campaign at startup, so that retries do not repeat the line.
    var loggedFailure: PromotionFailure?
    var lastHeard: Microseconds = 0
    /// When the leader was last alive according to the upstream, which may itself have lost it.
    var leaderStreamedAt: Microseconds = 0
    /// The same, but the start of a stream does not count: the upstream may have no leader either.
    var leaderSeenAt: Microseconds = 0
    /// A leader that has announced itself to this node, and when; used until the stream begins.
    var announcement: (leader: LeaderHint, at: Microseconds)?
    /// The address of the last stream, if that came straight from the leader.
    var directAddress: String?
    /// The last epoch whose leader this node has followed directly, or tried to; 0 for none.
    var directEpoch: Epoch = 0
    /// The last stream came from the configured upstream, and none ever came from a leader.
    var isConfiguredCascade = false
    /// The upstream stands in for a leader that this node cannot reach: since when, and when to
    /// try that again.
    var detour: (since: Microseconds?, probeAt: Microseconds)?
    /// No leader is known, so the members are tried in turn: when the next one is due, and how many
    /// were tried.
    var isSearching = false
    var nextMemberAt: Microseconds = 0
    var triedMemberCount = 0
    /// The last epoch in which the external coordinator named the same leader as the upstream.
    var recordEpoch: Epoch = 0
    var recordPoll = RetryTimer()
    /// Paces the search for a detour, and a read replica's search for the way back.
    var peerProbe = RetryTimer()
    var lastAck: Microseconds = 0
    /// The `sentAt` of the last frame of this connection. One of another node's clock could confirm a linearizable read.
    var theirClock: Microseconds = 0
    /// The last `echo` from the upstream, and the `sentAt` of the first frame that had it.
    var echo: (value: Microseconds, since: Microseconds) = (0, 0)
    /// Part of a frame has arrived since the last ACK.
    var isReceiving = false
    /// The `written` of the last ACK.
    var acknowledged: LSN = 0
    var gossip = GossipLink(openedAt: 0)
    /// The next hello asks for a snapshot: chains differ.
    var wantsSnapshot = false
    /// See `NodeProblem.diverged` and `NodeProblem.duplicateNode`. The next stream clears both.
    var isDiverged = false
    var duplicateAddress: String?
    /// What the last leader that this node followed directly had on disk.
    var leaderPosition: (node: NodeID, position: LogPosition)?
    var staleness = Staleness()
    /// Linearizable reads that wait for a read index from the leader.
    var reads = RelayedReads()

    /// The log is being changed by the shell.
    var isChangingLog: Bool { phase == .truncating || phase == .installing }

    /// Ends the search for an upstream when `resumeAt` has come, and returns whether it did.
    mutating func resumeIfDue(at now: Microseconds) -> Bool {
        guard let due = resumeAt, now >= due, address == nil || isSearching && phase == .idle else { return false }
        resumeAt = nil
        address = nil
        isSearching = false
        return true
    }
}
