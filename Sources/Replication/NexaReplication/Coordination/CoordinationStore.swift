// The interface to an external coordinator, a witness or etcd, that breaks the tie between two
// partitioned nodes. It stores one small `LeadershipRecord`: which node leads, and which voters have
// every committed record. Without one, the members' votes alone elect leaders.

import NexaSystem

/// What a node asks of the store.
package enum CoordinationRequest: Hashable, Sendable {
    /// Which node leads, and which ones may.
    case read
    case acquire(LeadershipClaim)
    /// From now on these voters make commits and leaders. Only for the leader that holds the record.
    /// `settles`: the leader expects an unsettled record, and every voter has confirmed it.
    case setVoters([NodeID], epoch: Epoch, settles: Bool = false)
    /// The store has lost its data: a leader that a quorum has just confirmed writes the record again.
    case restore(LeadershipRecord)
}

/// A node wants to lead.
package struct LeadershipClaim: Hashable, Sendable {
    package var node: NodeID
    package var clusterID: ClusterID
    /// The new epoch has to be above this one.
    package var floor: Epoch
    /// The next one above it that belongs to the node.
    package var proposed: Epoch
    /// An operator accepts the loss of records that this node lacks.
    package var isForced = false

    package init(
        node: NodeID, clusterID: ClusterID, floor: Epoch, proposed: Epoch, isForced: Bool = false
    ) {
        self.node = node
        self.clusterID = clusterID
        self.floor = floor
        self.proposed = proposed
        self.isForced = isForced
    }
}

/// The store's responses.
package enum CoordinationEvent: Hashable, Sendable {
    /// The response to `read`; nil when nobody has led yet.
    case present(LeadershipRecord?)
    /// The claim is in the record. Nil: there is no store, the members' votes alone decide.
    case acquired(Epoch, LeadershipRecord?)
    case votersSet([NodeID], epoch: Epoch)
    /// The claim is refused, or the store does not respond.
    case refused(String)
    /// Another node has taken the record since this epoch.
    case lost(Epoch)
    /// The record is gone: the store has lost its data.
    case missing(Epoch)
}

/// A coordination store as the shell drives it: responses may come later, from any thread, through `deliver`, or never.
package protocol CoordinationStore: Sendable {
    func submit(_ request: CoordinationRequest, deliver: @escaping @Sendable (CoordinationEvent) -> Void)
}

/// No external coordinator: each node takes the epochs that belong to it.
package struct StaticCoordination: CoordinationStore {
    package init() {}

    package func answer(_ request: CoordinationRequest) -> CoordinationEvent? {
        guard case .acquire(let claim) = request else { return nil }
        return .acquired(claim.proposed, nil)
    }

    /// Responds before it returns.
    package func submit(_ request: CoordinationRequest, deliver: @escaping @Sendable (CoordinationEvent) -> Void) {
        if let event = answer(request) { deliver(event) }
    }
}
