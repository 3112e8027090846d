// The invariants of `ReplicaNode`, checked after every event. The shell has not carried out the
// event's effects by then, so a violation reaches neither the disk nor another node.

import NexaSystem

/// What only advances, except when the log is truncated or replaced.
struct NodeProgress {
    private let epoch: Epoch
    private let durable: LSN
    private let committed: LSN
    private let isChangingLog: Bool

    @inline(__always)
    init(_ node: borrowing ReplicaNode) {
        epoch = node.vote.epoch
        durable = node.log.durable
        committed = node.log.committed
        isChangingLog = node.following.isChangingLog
    }

    /// `node` is the state after the event.
    @inline(__always)
    func check(_ node: borrowing ReplicaNode) {
        // The simulator has to detect its planted bugs by their consequences.
        guard node.setup.rules == .all else { return }
        invariant(node.vote.epoch >= epoch, "the epoch never decreases")
        invariant(node.log.durable <= node.log.end, "the durable LSN is within the log")
        invariant(node.log.applied <= node.log.end, "the applied LSN is within the log")
        invariant(node.log.committed <= node.log.end, "the commit point is within the log")
        if !isChangingLog {
            invariant(node.log.durable >= durable, "the durable LSN never decreases")
            invariant(node.log.committed >= committed, "the commit point never decreases")
        }
        guard node.role == .leader else { return }
        invariant(node.vote.leader == node.setup.id, "a leader has voted for itself")
        invariant(node.log.committed <= max(committed, node.log.durable), "a leader commits only what its own disk has")
    }
}
