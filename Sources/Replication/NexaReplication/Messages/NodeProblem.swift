// What keeps a node from serving as it should, for health checks, STATUS and alerts.

package enum NodeProblem: Equatable, Sendable {
    /// A write to the disk has been in flight for this long.
    case diskStalled(Microseconds)
    /// A follower has no space for its leader's records or snapshot.
    case replicationPaused
    /// The log has committed records that the leader's may lack, so the node does not follow.
    case diverged
    /// The upstream streams to another process of this name, which advertises this address.
    case duplicateNode(String)
    /// The node's votes and acknowledgements do not count yet, and these voters do not respond to it.
    case notAdmitted([String])
    /// The node does not lead and has not heard a leader for this long.
    case noLeader(Microseconds)
    /// The wall clock is this many microseconds ahead of most other voters'.
    case clockSkew(Int64)
}
