// The invariants of `ReplicaNode`, checked after every event. The shell has not carried out the
// event's effects by then, so a violation reaches neither the disk nor another node.

import NexaSystem

/// What the invariants of a node speak of.
struct NodeProgress {
    let epoch: Epoch
    let end: LSN
    let durable: LSN
    let applied: LSN
    let committed: LSN
    let phase: FollowerState.Phase
    let role: NodeRole
    let hasOwnVote: Bool

    func check(after before: NodeProgress) {
        invariant(epoch >= before.epoch, "the epoch never decreases")
        invariant(durable <= end, "the durable LSN is within the log")
        invariant(applied <= end, "the applied LSN is within the log")
        invariant(committed <= end, "the commit point is within the log")
        if before.phase != .truncating, before.phase != .installing {
            invariant(durable >= before.durable, "the durable LSN never decreases")
            invariant(committed >= before.committed, "the commit point never decreases")
        }
        guard case .leader = role else { return }
        invariant(hasOwnVote, "a leader has voted for itself")
        invariant(committed <= max(before.committed, durable), "a leader commits only what its own disk has")
    }
}

extension ReplicaNode {
    /// `mutating`, because Swift would otherwise copy the whole node for the call.
    @inline(__always)
    mutating func progress() -> NodeProgress {
        NodeProgress(
            epoch: vote.epoch, end: log.end, durable: log.durable, applied: log.applied, committed: log.committed,
            phase: following.phase, role: role, hasOwnVote: vote.leader == setup.id)
    }
}
