// When a follower starts a pre-vote, and the pre-vote that it is running.
//
// The timeout is randomised to avoid split votes (Raft dissertation, section 3.4). The jitter is a
// hash of the node's id and the number of attempts, which keeps the state machine deterministic.
// Two things cut the timeout short: the leader's port refuses a connection, or a peer with a
// shorter log asks for a pre-vote.

struct ElectionTimer: Sendable {
    var preVote: PreVote?
    /// When a leader was last known to be alive, from the upstream or from other nodes.
    private(set) var leaderHeardAt: Microseconds = 0
    /// The leader's port has refused a connection, and no leader was heard since.
    private(set) var isLeaderDown = false
    /// The peers to which this node has left the election since it last streamed from a leader.
    private(set) var yieldedTo: [NodeID] = []
    /// When the port refused; nil once the resulting pre-vote has ended or is left to a peer.
    private var refusedAt: Microseconds?
    /// When a peer with a shorter log asked for a pre-vote, so that this node should campaign.
    private(set) var promptedAt: Microseconds?
    private var attemptCount: UInt64 = 0

    /// When the timer expires: after `timeout` and a random part of `spread`.
    func expiry(of node: NodeID, timeout: Microseconds, spread: Microseconds) -> Microseconds {
        let hash = (node.rawValue ^ (attemptCount &* 0x9E37_79B9_7F4A_7C15)) &* 0xBF58_476D_1CE4_E5B9
        let due = leaderHeardAt + timeout + (hash >> 33) % max(1, spread)
        return min(due, refusedAt ?? due)
    }

    /// A leader was alive at `moment`, or another node was about to become one.
    mutating func reset(at moment: Microseconds) {
        leaderHeardAt = max(leaderHeardAt, moment)
        refusedAt = nil
        if let prompted = promptedAt, prompted < leaderHeardAt { promptedAt = nil }
    }

    mutating func prompt(at now: Microseconds) { promptedAt = promptedAt ?? now }

    mutating func leaderRefusedConnection(at now: Microseconds) {
        isLeaderDown = true
        refusedAt = now
        preVote?.endGrace(at: now)
    }

    /// Waits for the full timeout although the leader is down.
    mutating func cancelEarlyExpiry() { refusedAt = nil }

    mutating func leaderAnnounced() { isLeaderDown = false }

    mutating func streamBegan(at now: Microseconds) {
        isLeaderDown = false
        yieldedTo = []
        reset(at: now)
    }

    /// Ends the pre-vote, whatever its outcome, and draws a new timeout.
    mutating func restart(at now: Microseconds) {
        preVote = nil
        promptedAt = nil
        attemptCount += 1
        reset(at: now)
    }

    /// Leaves the election to `peer`. Callers do so once for each peer: one that can send but not
    /// receive would otherwise block elections forever.
    mutating func yield(to peer: NodeID, at now: Microseconds) {
        if !yieldedTo.contains(peer) { yieldedTo.append(peer) }
        restart(at: now)
    }
}
