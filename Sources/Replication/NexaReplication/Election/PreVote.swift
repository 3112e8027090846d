// One round of pre-vote (Raft dissertation, section 9.6): would a quorum elect this node? The
// request raises no epoch and binds nobody, so a partitioned node cannot depose a leader when it
// returns.

struct PreVote: Sendable {
    /// What the external coordinator has said in this round.
    enum Record: Sendable {
        case unread
        case missing
        case present(LeadershipRecord)

        init(_ record: LeadershipRecord?) { self = record.map(Record.present) ?? .missing }
    }

    /// Peers that hear no leader either. Only the voters among them count.
    private(set) var supporters: [NodeID] = []
    var provisionalVotes = ProvisionalVotes()
    var record = Record.unread
    var retry: RetryTimer
    /// After this the responses are too old.
    let deadline: Microseconds
    /// Until then a quorum is not enough: a silent member may still report a leader, or be one.
    private(set) var graceEnd: Microseconds

    init(now: Microseconds, grace: Microseconds, timeout: Microseconds) {
        retry = RetryTimer(dueAt: now)
        graceEnd = now + grace
        deadline = now + timeout
    }

    mutating func addSupporter(_ node: NodeID) {
        if !supporters.contains(node) { supporters.append(node) }
    }

    func isSupported(by node: NodeID) -> Bool { supporters.contains(node) || provisionalVotes.voters.contains(node) }

    mutating func endGrace(at now: Microseconds) { graceEnd = now }
}
