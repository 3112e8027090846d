// A leader's progress through the configurations of one membership change.

import NexaSystem

struct MembershipChange: Sendable {
    /// The configuration that is being replicated.
    private(set) var current: ClusterConfiguration
    /// The one before it, whose quorum counts as well until the members have stored `current`.
    private(set) var previous: ClusterConfiguration
    /// The last configuration of the change.
    let target: ClusterConfiguration
    /// `current` is on the leader's disk.
    var isPersisted = false
    /// The peers that have stored `current`.
    private(set) var confirmedBy: [NodeID] = []
    var retry = RetryTimer()
    let deadline: Microseconds
    /// The operator has had a response, or none is waiting.
    var isReported: Bool

    init(
        from previous: ClusterConfiguration, through first: ClusterConfiguration, to target: ClusterConfiguration,
        deadline: Microseconds, isReported: Bool
    ) {
        self.previous = previous
        current = first
        self.target = target
        self.deadline = deadline
        self.isReported = isReported
    }

    /// Returns false for a stale or duplicate confirmation.
    mutating func confirm(_ response: MembersKept) -> Bool {
        guard isPersisted, response.stamp == current.stamp, !confirmedBy.contains(response.node) else { return false }
        confirmedBy.append(response.node)
        return true
    }

    /// Whether majorities of both configurations have stored `current`.
    func isStored(leader: NodeID) -> Bool {
        [current, previous].allSatisfy { configuration in
            configuration.voterIDs.count { $0 == leader || confirmedBy.contains($0) } >= configuration.majority
        }
    }

    /// Moves on to the target. Returns false if that was the current configuration already.
    mutating func advance() -> Bool {
        guard current != target else { return false }
        (previous, current) = (current, target)
        confirmedBy = []
        isPersisted = false
        return true
    }
}

extension ClusterConfiguration {
    func applying(_ change: MemberChange) -> ClusterConfiguration {
        let member = Member(name: change.name, address: change.address)
        return switch change.action {
        case .add: ClusterConfiguration(members: members + [member])
        case .remove: ClusterConfiguration(members: members.filter { $0.id != member.id })
        case .readdress: readdressing(member.id, to: member.address)
        }
    }

    /// As proposed by the leader of `epoch`, and not yet stored by a quorum.
    func unsettled(epoch: Epoch, version: UInt64) -> ClusterConfiguration {
        var next = self
        next.epoch = epoch
        next.version = version
        next.isSettled = false
        return next
    }
}
