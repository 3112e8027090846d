// Every limit of replication with its default and reason. Times are microseconds on the node's own clock.

/// Microseconds on this node's own clock, which never goes back and counts the time that the machine
/// slept. Two nodes' values are never compared.
package typealias Microseconds = UInt64

/// What a member does when its leader is gone.
package enum Failover: String, CaseIterable, Sendable {
    /// It campaigns.
    case auto
    /// It votes, and campaigns only when it alone has the newest log.
    case noCandidate = "no-candidate"
    /// Nothing: an operator promotes a node.
    case off
}

/// Time limits, sizes and counts of replication on one node.
package struct ReplicationOptions: Sendable {
    package static let priorityMax = 100
    package static let memberCountMax = 16
    package static let addressByteCountMax = 255

    package var failover = Failover.auto
    /// The minimum time without a leader before a follower starts a pre-vote: three heartbeats.
    package var electionTimeout: Microseconds = 1_500_000
    /// How long a pre-vote that has a quorum still waits for the remaining members, including the
    /// leader.
    package var preVoteGrace: Microseconds = 300_000
    /// Nodes with less than `priorityMax` wait longer before they campaign.
    package var priority = ReplicationOptions.priorityMax
    /// An upstream with nothing to send sends a heartbeat this often; followers measure their staleness by it.
    package var heartbeatInterval: Microseconds = 500_000
    /// A peer that was not heard for this long is gone: its connection is closed.
    package var deadAfter: Microseconds = 5_000_000
    /// A follower that truncates its log or copies a snapshot sends something only when a piece is on its disk, and may check files in
    /// between. After this long its connection is closed: the snapshot is then removed as well.
    package var preparingSilenceMax: Microseconds = 900_000_000
    /// A follower that is alive, but has received no byte of what is on its way for this long, reconnects.
    package var stuckAfter: Microseconds = 120_000_000
    /// Before a lost or refused upstream is dialled again.
    package var reconnectDelay: Microseconds = 200_000
    /// Stored bytes that may be on their way to one follower. One record always may, however large.
    package var windowByteCount: UInt64 = 4 << 20
    /// A follower with this many windows of records that its disk has not taken accepts no more.
    package var backlogWindowCountMax: UInt64 = 8
    /// A leader's sync is never slow if its followers waited for it for less than this.
    package var slowSyncMin: Microseconds = 100_000
    /// Wall clocks that differ by no more than this agree.
    package var clockTolerance: Microseconds = 1_000_000
    /// Bytes that one ship order may take before the log is left to the other followers.
    package var shipByteCountMax = 512 << 10
    /// Connections that may follow this node at the same time.
    package var downstreamCountMax = 64
    /// Longest chain of followers behind a leader.
    package var chainDepthMax = 4
    /// A slot that holds back more of the log than this is given up.
    package var slotByteCountMax: UInt64 = 10 << 30
    /// A slot whose follower was away for longer than this is given up.
    package var slotAgeMax: Microseconds = 24 * 3_600_000_000
    /// A former leader drops the slot of a member that has not been heard of for this long.
    package var formerSlotAgeMax: Microseconds = 600_000_000
    /// How long a temporary slot outlasts its connection: enough for a restart.
    package var temporarySlotAgeMax: Microseconds = 60_000_000
    package var slotCountMax = 64
    /// The most reads that wait for a read index. Further ones are told that no position can be confirmed.
    package var waiterCountMax = 100_000
    /// How long one round of pre-vote lasts.
    package var preVoteTimeout: Microseconds = 1_000_000
    /// How long a candidate waits for a quorum.
    package var campaignTimeout: Microseconds = 5_000_000
    /// How often requests to peers and to the external coordinator are repeated.
    package var retryInterval: Microseconds = 200_000
    /// The longest time that writes may be parked for a switchover.
    package var switchoverTimeoutMax: Microseconds = 60_000_000
    /// Lag of the slowest follower that the commit point needs: writes are slowed from the first value on and refused at the second.
    package var flowSoftByteCount: UInt64 = 32 << 20
    package var flowHardByteCount: UInt64 = 256 << 20
    package var flowSoftAge: Microseconds = 1_000_000
    package var flowHardAge: Microseconds = 5_000_000
    /// The longest delay that flow control asks of one write.
    package var flowDelayMax: Microseconds = 100_000

    package init() {}
}
