// The effects: everything that the core of a node asks its shell to do. The shell carries them out in the order given.

import NexaSystem

/// Why the chain at an LSN was requested.
package enum ChainQuestion: Hashable, Sendable {
    /// To decide about this follower's hello.
    case hello(SessionID)
    /// To compare with the upstream's chain at the truncation point.
    case truncate(SessionID)
    /// To compare with a follower's STREAM_START_AT.
    case start(SessionID)
}

/// Read records `first...limit` from the log, at most `byteCountMax` bytes (but at least one record, and never records of two epochs in one
/// batch), and send them as WAL_BATCH frames with `stamp`. Completed by `shipped` or `shipGone`.
package struct ShipOrder: Hashable, Sendable {
    package var first: LSN
    package var limit: LSN
    package var byteCountMax: Int
    package var stamp: FrameStamp
}

/// What became of a wait for a read index.
package enum ReadIndexOutcome: Equatable, Sendable {
    /// Read at this LSN or later, once it is visible here.
    case read(at: LSN)
    case failed(reason: String)
}

/// How fast writes may come in.
package enum FlowVerdict: Hashable, Sendable {
    case open
    /// Each write is to be delayed by this long.
    case slow(Microseconds)
    /// Writes are refused with OVERLOADED.
    case refuse
}

package enum PromotionFailure: Equatable, Sendable {
    case busy
    case notMember
    /// The node started with an empty disk and has not caught up yet.
    case newcomer
    /// The node would found a cluster, and these voters may hold an existing one.
    case unconfirmedFounder([NodeID])
    /// Only a unanimous election could succeed, and these voters have not agreed.
    case notUnanimous([NodeID])
    /// A peer has voted for another node in this epoch, which is not below the candidate's.
    case outvoted(epoch: Epoch)
    /// This peer founded the cluster, and too few others have caught up with it for another node to lead.
    case founderStays(NodeID)
    /// This peer has records that the candidate lacks: promote it instead.
    case behind(NodeID, LogPosition)
    /// A leader is alive.
    case leaderAlive(NodeID, Epoch)
    case noQuorum(votes: Int, needed: Int)
    case refusedByCoordinator(String)
    case logFailed
}

/// What an operator has to hear about.
package enum Alarm: Equatable, Sendable {
    /// Following would truncate records that a quorum acknowledged.
    case committedTruncationRefused(peer: NodeID, commonPoint: LSN, committed: LSN)
    /// A follower has records of this leadership that the leader does not have: a disk has lost records that it had synced.
    case followerAheadOfLeader(NodeID, LogPosition)
    /// Equal positions, different content.
    case chainMismatch(NodeID, lsn: LSN)
    case damagedRecord(String)
    case duplicateEpoch(Epoch)
    /// Two live processes have this name, with these advertised addresses.
    case duplicateNode(String, connected: String, refused: String)
    case slotLost(String, reason: String)
    case logFailed(String)
}

package enum CloseReason: Equatable, Sendable {
    case stop(ReplicationStop)
    case quiet
}

/// What happens to writes.
package enum WriteGate: Equatable, Sendable {
    /// This node leads `epoch`: commit.
    case open(Epoch)
    /// Hold new writes, let those under way finish, and report `writesParked`; the gate changes soon (switchover).
    case parked
    /// Respond NOT_LEADER with this hint.
    case closed(leader: NodeID?, address: String?, epoch: Epoch)
}

package enum NodeEffect: Sendable {
    // MARK: The log
    /// Append the records of the batch that was just reported. In order with all other log effects.
    case append(SessionID, first: LSN, last: LSN)
    /// Truncate the log; the removed records go to a rollback file first. Later disk events carry
    /// `generation`.
    case truncate(to: LSN, generation: UInt64)
    /// Pull a snapshot over this connection and swap it in.
    case installSnapshot(SessionID, generation: UInt64)
    /// Finish applying, take the log over for local commits, and append an EPOCH_START record. Local commits follow the gate.
    case appendEpochStart(Epoch)
    /// Take no local commits any more, let those under way finish, and say where the log ends.
    case sealWrites
    /// Persist the vote together with the log's `commitHint` and the cluster's id, which an empty
    /// node learns with its first vote.
    case persistVote(Vote, ClusterID)
    /// Persist this configuration, which overrides the configured members.
    case persistMembers(ClusterConfiguration)
    /// Persist this, best effort. No event follows.
    indirect case persistTopology(StoredTopology)
    /// No record at or after `lsn` may be recycled.
    case retain(from: LSN)
    case readChain(ChainQuestion, lsn: LSN)
    /// Readers see no record after `upTo`, on disk or not.
    case show(upTo: LSN)

    // MARK: Connections
    case connectUpstream(SessionID, address: String)
    case send(SessionID, ReplicationMessage)
    case ship(SessionID, ShipOrder)
    case close(SessionID, CloseReason)
    /// Best effort: dial if needed, and forget it if that fails.
    case sendPeer(NodeID, ReplicationMessage)

    // MARK: Clients
    case gate(WriteGate)
    case flow(FlowVerdict)
    /// The commit point: reads with read concern `committed` may see up to here, and writes that wait for it are held against it
    /// (`Acknowledgement`).
    case committed(LSN)
    case completeReadIndex(WaiterID, ReadIndexOutcome)

    // MARK: Operators and coordination
    case promoted(Epoch)
    case promotionFailed(PromotionFailure)
    case switchoverProgress(SwitchoverProgress)
    case slots(SlotAdminReply)
    case coordinate(CoordinationRequest)
    /// What became of `changeMembers`.
    case membersChanged(MemberChangeReply)
    case alarm(Alarm)
    /// For the log of the node and its metrics.
    case note(NodeNote)
}

/// What is worth a line in the log.
package enum NodeNote: Equatable, Sendable {
    case roleChanged(NodeRole, epoch: Epoch)
    case handshake(peer: NodeID, decision: String, reason: String)
    case upstreamLost(reason: String)
    case downstreamLost(NodeID, reason: String)
    case truncating(from: LSN, to: LSN)
    case voteGranted(to: NodeID, epoch: Epoch)
    /// The node won a pre-vote and campaigns to replace this leader.
    case preVoteWon(NodeID?, silence: Microseconds)
    case electionLost(PromotionFailure)
    case newMembers(ClusterConfiguration)
    /// An empty node founds no cluster, because this member belongs to one.
    case joinsExistingCluster(through: NodeID)
    /// The external coordinator has lost the coordination record, or has an outdated one.
    case recordOutdated
    /// The leader gives up the leadership because of its disk.
    case yielding(to: NodeID?, reason: String)
    /// The leader at `address` counts this node as a member of another cluster.
    case fencedByOtherCluster(address: String)
    case suspended(Suspension)
    case readmitted
}
