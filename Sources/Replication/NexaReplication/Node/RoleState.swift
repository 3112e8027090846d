// The role of a node, with the state that exists only in that role.
//
//        start without an upstream                no leader found
//     follower ----------------> preCandidate ------------------+
//      ^ ^ |                                                    v        vote quorum
//      | | +---(pre-vote won, promotion, leadership transfer)--> candidate -----------> leader
//      | +-----(campaign abandoned)-----------------------------+                         |
//      +-------(log sealed)------------- fenced <---(higher epoch seen, check quorum)-----+
//
// Any role can end in `failed`. `FollowerState` and `ElectionTimer` are not payloads, because they
// outlive the role: a candidate that loses returns to its upstream, and a leader that steps down
// records whom to follow.

import NexaSystem

/// A role as status and metrics report it.
package enum NodeRole: String, Sendable {
    case follower, candidate, leader
    /// A former leader that has not sealed its log yet.
    case fenced
    /// The log cannot be written, or the node was stopped.
    case failed

    fileprivate func mayBecome(_ next: NodeRole) -> Bool {
        switch next {
        case .follower: self == .follower || self == .candidate || self == .fenced
        case .candidate: self == .follower || self == .candidate
        case .leader: self == .candidate
        case .fenced: self == .leader
        case .failed: true
        }
    }
}

enum RoleState: Sendable {
    /// Includes a follower that runs a pre-vote, since it keeps replicating meanwhile.
    case follower
    /// The node has no upstream and may have been the leader. It runs a pre-vote to find out
    /// whether there is another one.
    case preCandidate(PreVote)
    case candidate(Campaign)
    case leader(LeaderState)
    /// A leader whose state has been moved out for the duration of `withLeaderState`.
    case modifyingLeader
    case fenced
    case failed

    var role: NodeRole {
        switch self {
        case .follower: .follower
        case .preCandidate, .candidate: .candidate
        case .leader, .modifyingLeader: .leader
        case .fenced: .fenced
        case .failed: .failed
        }
    }
}

extension ReplicaNode {
    mutating func become(_ next: RoleState, into effects: inout [NodeEffect]) {
        let previous = role
        guard previous.mayBecome(next.role) else { invariantViolated("a \(previous) does not become a \(next.role)") }
        (state, role) = (next, next.role)
        if role != previous { effects.append(.note(.roleChanged(role, epoch: vote.epoch))) }
    }

    /// Runs one step of the leader; does nothing in any other role.
    ///
    /// Swift cannot mutate an enum's payload in place. Moving it out keeps its arrays uniquely
    /// referenced, so that an ACK copies none of them. `step` has to use its argument instead of
    /// `state`, and must not change the role.
    @inline(__always)
    mutating func withLeaderState(_ step: (inout ReplicaNode, inout LeaderState) -> Void) {
        guard role == .leader else { return }
        guard case .leader(var leading) = exchange(&state, with: .modifyingLeader) else {
            preconditionFailure("leader steps do not nest")
        }
        step(&self, &leading)
        guard case .modifyingLeader = exchange(&state, with: .leader(leading)) else {
            preconditionFailure("a leader step does not change the role")
        }
    }
}
