// The state of a candidate.
//
//     acquiringEpoch --(epoch assigned)--> persistingVote --(own vote on disk)--> requestingVotes

import NexaSystem

struct Campaign: Sendable {
    enum Phase: Sendable { case acquiringEpoch, persistingVote, requestingVotes }

    enum Cause: Sendable {
        /// An operator promoted the node, or the leader is transferring its leadership to it. Only
        /// such a campaign deposes an active leader.
        case requested
        /// The node has no upstream and found no leader. It retries after a failure.
        case startup
        case electionTimeout
    }

    let cause: Cause
    let force: PromotionForce
    /// The standing that is persisted with the node's own vote.
    let standing: Standing
    let deadline: Microseconds
    var retry: RetryTimer
    private(set) var phase = Phase.acquiringEpoch
    /// 0 until it is acquired.
    private(set) var epoch: Epoch = 0
    /// The external coordinator's record with this node's claim; nil without a coordinator.
    private(set) var record: LeadershipRecord?
    /// Peers that granted their vote. Only the voters among them count.
    private(set) var votes: [NodeID] = []
    private(set) var provisionalVotes = ProvisionalVotes()
    /// The founder of the cluster, if it rejected the request.
    var rejectingFounder: NodeID?

    init(cause: Cause, force: PromotionForce, standing: Standing, deadline: Microseconds, retry: RetryTimer) {
        self.cause = cause
        self.force = force
        self.standing = standing == .newcomer ? .member : standing
        self.deadline = deadline
        self.retry = retry
    }

    mutating func epochAcquired(_ epoch: Epoch, record: LeadershipRecord?) {
        precondition(phase == .acquiringEpoch)
        self.epoch = epoch
        self.record = record
        phase = .persistingVote
    }

    mutating func ownVotePersisted(at now: Microseconds) {
        precondition(phase == .persistingVote)
        phase = .requestingVotes
        retry = RetryTimer(dueAt: now)
    }

    /// A provisional vote counts in full only for the founder: its disk may have replaced one that
    /// had acknowledged records or voted in another epoch.
    mutating func countVote(_ response: VoteResponse) {
        guard !response.isNewcomer || standing == .founder else { return provisionalVotes.add(response) }
        if !votes.contains(response.node) { votes.append(response.node) }
    }
}
