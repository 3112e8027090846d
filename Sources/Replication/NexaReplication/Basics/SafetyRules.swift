// The rules that protect data and liveness. All are always on. The simulation tests disable one at a
// time (`PlantedReplicationBug`) to show that they would detect it; nothing else may.

/// Rules that a planted bug leaves out.
package struct SafetyRules: OptionSet, Sendable {
    package let rawValue: UInt64
    package init(rawValue: UInt64) { self.rawValue = rawValue }

    /// A follower acknowledges what is on its disk, not what it was sent.
    package static let acknowledgesOnlyDurable = SafetyRules(rawValue: 1)
    /// Positions are compared by epoch first.
    package static let comparesEpochs = SafetyRules(rawValue: 2)
    /// Records of earlier epochs are committed only together with the own EPOCH_START.
    package static let commitsFromEpochStart = SafetyRules(rawValue: 4)
    /// A batch continues the log exactly.
    package static let checksContinuity = SafetyRules(rawValue: 8)
    /// A leader opens only with the votes of a quorum.
    package static let requiresVoteQuorum = SafetyRules(rawValue: 16)

    /// A node that came with an empty disk does not count in elections and commits.
    package static let countsNoNewcomers = SafetyRules(rawValue: 64)
    /// A write is acknowledged only by a position that was reached in the leadership that took it.
    package static let acknowledgesWithinLeadership = SafetyRules(rawValue: 128)

    /// Leader stickiness: a node that hears a leader rejects the candidate of an automatic
    /// election.
    package static let sticksToLeader = SafetyRules(rawValue: 256)

    /// Until a change of the voters is certain to be written, a commit needs the old quorum as well.
    package static let needsBothQuorums = SafetyRules(rawValue: 512)
    /// New voters count only when a quorum of them has everything that may be committed.
    package static let provesNewVoters = SafetyRules(rawValue: 1024)

    /// Members are changed again only when a quorum knows of the last change.
    package static let settlesMembers = SafetyRules(rawValue: 2048)

    /// A follower shows no record that its leader could still lose.
    package static let showsWhatLeadersHave = SafetyRules(rawValue: 4096)

    /// The durable position of one leader does not count for the records of the next leader.
    package static let forgetsOtherEnds = SafetyRules(rawValue: 8192)

    /// Check quorum counts a voter that was shut down cleanly as silent.
    package static let countsStoppedVoters = SafetyRules(rawValue: 1 << 14)
    /// A leader compares the voters in the coordination record with its own.
    package static let comparesRecordVoters = SafetyRules(rawValue: 1 << 15)

    /// A snapshot replaces a store only if it is at least as new as the store's log.
    package static let installsNoOlderSnapshot = SafetyRules(rawValue: 1 << 20)
    /// A node with a damaged table transfers leadership and is not electable.
    package static let yieldsWhenDamaged = SafetyRules(rawValue: 1 << 21)

    /// A leader gives up the leadership when its disk is stalled, slow or full.
    package static let yieldsWhenStalled = SafetyRules(rawValue: 1 << 22)
    package static let yieldsWhenSlow = SafetyRules(rawValue: 1 << 23)
    package static let yieldsWhenFull = SafetyRules(rawValue: 1 << 24)
    /// It does so only for followers whose disks do better.
    package static let comparesDisks = SafetyRules(rawValue: 1 << 25)
    /// Part of a frame shows that the upstream is alive.
    package static let countsPartialFrames = SafetyRules(rawValue: 1 << 26)
    /// A follower's memory holds a bounded number of records that its disk has not taken.
    package static let boundsBacklog = SafetyRules(rawValue: 1 << 27)
    /// Read replicas are told of a new leader, and look for one.
    package static let announcesToReplicas = SafetyRules(rawValue: 1 << 28)
    package static let replicasFindLeader = SafetyRules(rawValue: 1 << 29)
    /// The wall clock is clamped to what the other voters allow.
    package static let boundsClock = SafetyRules(rawValue: 1 << 30)

    /// A directory that knows other members does not start as a cluster of one.
    package static let refusesToLeadAlone = SafetyRules(rawValue: 1 << 31)
    /// A member is suspended if its directory was copied, renamed, moved, repaired or reverted.
    package static let suspendsCopies = SafetyRules(rawValue: 1 << 32)
    package static let suspendsRenamed = SafetyRules(rawValue: 1 << 33)
    package static let suspendsMoved = SafetyRules(rawValue: 1 << 34)
    package static let suspendsRepaired = SafetyRules(rawValue: 1 << 35)
    package static let suspendsReverted = SafetyRules(rawValue: 1 << 36)
    /// A starting member asks the other voters what it had before it votes.
    package static let surveysAtStart = SafetyRules(rawValue: 1 << 37)
    /// Catching up does not readmit a voter until the others have responded at its address.
    package static let confirmsReadmission = SafetyRules(rawValue: 1 << 38)
    /// An address that was edited in the `members` setting replaces the stored one.
    package static let adoptsEditedAddresses = SafetyRules(rawValue: 1 << 39)
    /// A cluster is founded only when every voter has confirmed that it belongs to no other.
    package static let foundsUnanimously = SafetyRules(rawValue: 1 << 40)

    package static let all = SafetyRules(rawValue: .max)
}
