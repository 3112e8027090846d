// The leader's side of read index. A request gets the LSN that was visible when it arrived. It
// completes once a commit quorum has acknowledged a frame sent after that, so no later leader had
// opened by then, and the commit point has reached the LSN, so what is read cannot be rolled back.

import NexaSystem

/// A client of this node, or a follower on behalf of its client.
enum ReadRequester: Hashable, Sendable {
    case local(WaiterID)
    case follower(SessionID, id: UInt64)
}

extension CommitPoint {
    /// A quorum has acknowledged a frame sent after the request, and its LSN is committed.
    func confirms(_ round: ReadRounds.Round, committed: LSN) -> Bool {
        committed >= round.lsn && isConfirmed(since: round.stamp)
    }
}

/// The pending read index requests of one leader.
struct ReadRounds: Sendable {
    struct Round: Sendable {
        let requester: ReadRequester
        let lsn: LSN
        /// A frame with this stamp, or a later one, has to be acknowledged.
        let stamp: Microseconds
        let deadline: Microseconds
    }

    private(set) var rounds: [Round] = []

    var isEmpty: Bool { rounds.isEmpty }
    /// The earliest deadline; nil when no read waits. O(n).
    var earliestDeadline: Microseconds? { rounds.lazy.map(\.deadline).min() }

    mutating func add(_ round: Round) { rounds.append(round) }

    /// Drops the requests of a follower whose connection has ended.
    mutating func forget(_ session: SessionID) {
        _ = take { if case .follower(session, _) = $0.requester { true } else { false } }
    }

    /// Removes and returns the matching rounds.
    mutating func take(where isDone: (Round) -> Bool) -> [Round] {
        guard rounds.contains(where: isDone) else { return [] }
        let done = rounds.filter(isDone)
        rounds.removeAll(where: isDone)
        return done
    }
}
