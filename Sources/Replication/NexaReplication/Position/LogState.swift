// What the core knows of its own log: positions only, never bytes.
//
//     committed, applied, durable <= end         visible = min(applied, durable, leaderDurable)
//
// `generation` counts how often LSNs were taken back (truncation, snapshot). News of the disk carries the generation it belongs to, so a
// sync that was on its way while the log was truncated is not taken for a sync of the new records under the same numbers.

import NexaSystem
import NexaWAL

/// Whether the votes and acknowledgements of a node count.
package enum Standing: UInt8, Hashable, Sendable {
    /// It remembers what it acknowledged and how it voted.
    case member = 0
    /// It started with an empty disk, which may have replaced one with ACKs and votes, or its log is
    /// not the cluster's. It counts in no quorum until it is admitted (`ReplicaNode+Standing`).
    case newcomer = 1
    /// It founded the cluster, and there are not enough members yet to elect another leader: newcomers may elect this one.
    case founder = 2
    /// Its log is the cluster's, but may lack what the member has promised (`Suspension`). It counts
    /// as a newcomer does, and can also win a unanimous election.
    case suspended = 3

    /// Whether the node is left out of quorums.
    package var isProvisional: Bool { self == .newcomer || self == .suspended }
}

/// Raft's currentTerm and votedFor. The node accepts no leader of an epoch before `epoch`, and in
/// that epoch only `leader`. Following a leader counts as a vote for it.
package struct Vote: Hashable, Sendable {
    package var epoch: Epoch
    package var leader: NodeID?
    package var standing: Standing

    package init(epoch: Epoch, leader: NodeID?, standing: Standing = .member) {
        self.epoch = epoch
        self.leader = leader
        self.standing = standing
    }
}

/// What a node remembers over a crash, and what the shell finds at start.
package struct DurableState: Hashable, Sendable {
    package var clusterID: ClusterID
    package var vote: Vote
    package var history: EpochHistory
    /// The last record that survived, and the chain up to it.
    package var end: LSN
    package var chain: UInt64
    /// A snapshot holds what came before; the first record that the log still has (`end + 1` when it has none).
    package var oldestLSN: LSN
    /// A committed LSN that was once known (`LogState.commitHint`): a hint that may lag, never one that runs ahead.
    package var commitHint: LSN
    /// Stored bytes of the log so far, a counter that never falls; for lag in bytes.
    package var byteCount: UInt64
    /// Up to here the log is known to have been on a leader's disk; `end` where nothing else is known.
    package var leaderDurable: LSN
    /// What this node keeps of its log for followers.
    package var slots: [KeptSlot] = []
    /// The members, if they were changed since they were configured.
    package var configuration: ClusterConfiguration?
    package var topology: StoredTopology?
    /// The directory had no `DirectoryOwner` before this start.
    package var lackedOwner = false

    package init(
        clusterID: ClusterID = .none, vote: Vote = Vote(epoch: 0, leader: nil), history: EpochHistory = EpochHistory(),
        end: LSN = 0, chain: UInt64 = LogChain.start, oldestLSN: LSN = 1, commitHint: LSN = 0, byteCount: UInt64 = 0,
        leaderDurable: LSN = .max
    ) {
        self.clusterID = clusterID
        self.vote = vote
        self.history = history
        self.end = end
        self.chain = chain
        self.oldestLSN = oldestLSN
        self.commitHint = commitHint
        self.byteCount = byteCount
        self.leaderDurable = min(leaderDurable, end)
    }
}

/// The node's own log as the state machine sees it.
package struct LogState: Sendable {
    package internal(set) var history: EpochHistory
    /// Handed to the log; a crash may take back what is behind `durable`.
    package internal(set) var end: LSN
    package internal(set) var durable: LSN
    package internal(set) var applied: LSN
    /// What a leader's disk has, as far as this node knows; it may be ahead of the own log. Records after it came during the
    /// leader's sync: a power cut can still take them from the leader, so no reader sees them. `.max` on a leader itself.
    package internal(set) var leaderDurable: LSN
    /// Known to be on a commit quorum; never truncated.
    package internal(set) var committed: LSN
    /// The chain up to `end`; known while the node follows, not while it leads (the engine advances it then).
    package internal(set) var chain: UInt64?
    package internal(set) var oldestLSN: LSN
    package internal(set) var generation: UInt64 = 0
    /// The epoch whose leader's log is known to begin with this whole log: set by a completed handshake and by leading. Only then may the
    /// node acknowledge, serve followers and learn a commit point in that epoch.
    package internal(set) var verifiedEpoch: Epoch = 0

    package init(_ state: DurableState) {
        // A leadership may have been noted whose first record did not survive.
        history = state.history
        history.truncate(to: state.end)
        end = state.end
        durable = state.end
        applied = state.end
        leaderDurable = min(max(state.leaderDurable, state.commitHint), state.end)
        committed = min(state.commitHint, state.end)
        chain = state.chain
        oldestLSN = state.oldestLSN
    }

    /// What readers see without regard to commitment.
    package var visible: LSN { min(applied, durable, leaderDurable) }
    /// The commit point that may be persisted. It is written with every vote, because a forced
    /// leader of a later epoch may replace records that an earlier epoch committed.
    package var commitHint: LSN { min(committed, durable) }
    package var endPosition: LogPosition { history.position(at: end) }
    package var durablePosition: LogPosition { history.position(at: durable) }
}
