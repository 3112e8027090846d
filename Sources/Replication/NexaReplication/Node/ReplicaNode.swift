// One node of a cluster as a pure state machine: (state, event, now) -> effects. It has no I/O, clock,
// lock or task, so the same events give the same effects, which the simulator relies on.
//
// The protocol is a variant of Raft. Section numbers in this module refer to Ongaro's dissertation,
// "Consensus: Bridging Theory and Practice".
//
//     Raft                    here
//     term, log index         epoch, LSN
//     currentTerm, votedFor   `Vote`
//     RequestVote             `VoteRequest`, `VoteResponse`
//     AppendEntries           a handshake (`Hello`, `Welcome`), then a stream of batches and ACKs
//     no-op of a new leader   EPOCH_START
//     commitIndex             `LogState.committed`, the commit point
//
// `RoleState` has the roles and their transitions. Election/, Leader/ and Follower/ have their steps.
// Serving/ feeds followers and Gossip/ spreads what nodes know of each other, in either role.
// Identity/ decides whether a node's votes and acknowledgements count.

import NexaSystem

/// The settings of a node.
package struct NodeSetup: Sendable {
    package var id: NodeID
    package var name: String
    package var address: String
    package var configuration: ClusterConfiguration
    package var options: ReplicationOptions
    /// The address of the node to follow at start; nil for the node that is to lead.
    package var follow: String?
    /// A random number that tells this process from others of the same name.
    package var incarnation: UInt64 = 0
    /// The local data has to be replaced: the first hello asks for a snapshot.
    package var wantsSnapshot = false
    /// An external coordinator (a witness or etcd) stores the cluster's `LeadershipRecord`. The
    /// same on every node.
    package var hasCoordinator = false
    /// The setting `max-cluster-version`.
    package var clusterVersionMax: ClusterVersion = .latest
    package var features: [String] = []
    /// Always `.all`, except in the tests that check whether the simulator notices a missing rule.
    package var rules = SafetyRules.all

    package init(
        name: String, address: String, configuration: ClusterConfiguration, options: ReplicationOptions = ReplicationOptions(),
        follow: String? = nil
    ) {
        id = NodeID(name: name)
        self.name = name
        self.address = address
        self.configuration = configuration
        self.options = options
        self.follow = follow
    }
}

/// The last known leader.
package struct LeaderHint: Hashable, Sendable {
    package var node: NodeID
    package var address: String
    package var epoch: Epoch
}

/// The replication core of one node. Confined to whatever drives it.
package struct ReplicaNode: Sendable {
    /// Sessions that the node opens have this bit; those that the shell names must not.
    package static let ownSessionBit: UInt64 = 1 << 63

    static let notLeaderReason = "this node is not the leader"

    package let setup: NodeSetup
    /// The current members; `setup` has the configured ones.
    package internal(set) var configuration: ClusterConfiguration
    package internal(set) var clusterID: ClusterID
    package internal(set) var log: LogState
    package internal(set) var vote: Vote
    package internal(set) var leader: LeaderHint?

    var now: Microseconds
    var marks: LagMarks
    var state = RoleState.follower
    /// Of `state`, which a `switch` would copy.
    package internal(set) var role = NodeRole.follower
    var following = FollowerState()
    var election = ElectionTimer()
    var pendingVote: PendingVote?
    /// The standing in `vote` has been lowered, and the disk does not have that yet.
    var hasUnpersistedStanding = false
    var survey = PeerSurvey()
    /// See `observedPosition(of:)`.
    var observedPositions: [NodeID: LogPosition] = [:]
    var highestEpochSeen: Epoch
    /// On the founder: the voters that have reported, since it started, that they are not newcomers.
    var knownMembers: [NodeID] = []
    var downstreams: [Downstream] = []
    var host = HostState()
    /// The offset of the wall clock when the other voters' clocks last confirmed it.
    var lastAgreedClock: Int64?
    var directory = NodeDirectory()
    /// The members according to the upstream; see `clusterMembers`.
    var learnedMembers: [Member] = []
    var storedTopology: StoredTopology?
    /// The highest that this process has decided as a leader; see `ReplicaNode+Version`.
    package internal(set) var versionLimit: VersionLimit?
    /// According to the last TOPOLOGY; see `mayRollBack`.
    var leaderHasManualFailover: Bool = false
    /// The store had no record when the process started.
    let startedEmpty: Bool
    /// See `DurableState.lackedOwner`.
    let lackedOwner: Bool
    var slots = SlotTable()
    var repair = RepairState()
    var retainedFrom: LSN = .max
    var lastStamp: Microseconds = 0
    let startedAt: Microseconds
    /// When the last `tick` was handled.
    var tickedAt: Microseconds
    private var sessionCount: UInt64 = 0

    /// A configuration that is being persisted, and the leader that waits for the confirmation.
    var pendingMembers: (configuration: ClusterConfiguration, sender: NodeID?)?

    /// Restores a node from its durable state. Call `start` next.
    package init(_ setup: NodeSetup, _ stored: DurableState, now: Microseconds) {
        self.setup = setup
        configuration = stored.configuration ?? setup.configuration
        self.now = now
        startedAt = now
        startedEmpty = stored.end == 0
        lackedOwner = stored.lackedOwner
        tickedAt = now
        clusterID = stored.clusterID
        log = LogState(stored)
        let written = stored.history.position(at: stored.end).epoch
        vote =
            stored.vote.epoch >= written
            ? stored.vote : Vote(epoch: written, leader: nil, standing: stored.vote.standing)
        // What it wrote as a leader was durable on a leader. A suspended node may have the directory
        // of one of its followers.
        if vote.leader == setup.id, vote.epoch == written, vote.standing != .suspended { log.leaderDurable = log.end }
        if clusterID == .none && setup.rules.contains(.countsNoNewcomers) { vote.standing = .newcomer }
        highestEpochSeen = vote.epoch
        marks = LagMarks(lsn: stored.end, byteCount: stored.byteCount, at: now)
        slots = SlotTable(stored.slots, endByteCount: stored.byteCount, oldestLSN: stored.oldestLSN, now: now)
        restore(stored.topology)
    }

    /// A node with an upstream connects to it. One without becomes a pre-candidate, because it may
    /// have been the leader.
    package mutating func start(now: Microseconds, into effects: inout [NodeEffect]) {
        self.now = max(self.now, now)
        election.reset(at: self.now)
        effects.append(.gate(.closed(leader: nil, address: nil, epoch: vote.epoch)))
        effects.append(.show(upTo: log.leaderDurable))
        updateRetention(into: &effects)
        beginSurvey(into: &effects)
        if let address = setup.follow {
            following.address = address
            following.wantsSnapshot = setup.wantsSnapshot
            connect(into: &effects)
        } else {
            becomePreCandidate(into: &effects)
        }
    }

    /// Handles one event and appends its effects. Events of past sessions and log generations are
    /// ignored.
    package mutating func handle(_ event: NodeEvent, now: Microseconds, into effects: inout [NodeEffect]) {
        // There is a tick every `heartbeatInterval`, unless the process or its machine stood still.
        if now > self.now + setup.options.deadAfter { slots.skip(now - self.now) }
        allowForPause(until: now)
        self.now = max(self.now, now)
        guard role != .failed else { return stepFailed(event, into: &effects) }
        let before = progress()
        switch event {
        case .tick: tick(into: &effects)
        case .host(let state):
            host = state
            noteClockIfAgreed()
            decideVersion()
            dropOutdatedFollowers(into: &effects)
            if state.isLowOnSpace { withLeaderState { node, leading in node.yieldForSpace(&leading, into: &effects) } }

        case .appended(let end, let byteCount, let durable): logAppended(end, byteCount, durable, into: &effects)
        case .durable(let lsn, let generation): logSynced(lsn, generation, into: &effects)
        case .applied(let lsn, let generation): logApplied(lsn, generation, into: &effects)
        case .epochStartAppended(let epoch, let lsn, _):
            epochStartAppended(epoch, lsn, into: &effects)
            decideVersion()
        case .writesSealed(let end, let chain): writesSealed(end, chain, into: &effects)
        case .writesParked(let end):
            withLeaderState { node, leading in node.writesParked(end, &leading, into: &effects) }
        case .votePersisted(let vote): votePersisted(vote, into: &effects)
        case .truncated(let end, let chain, let generation): logTruncated(end, chain, generation, into: &effects)
        case .snapshotInstalled(let session, let cluster, let history, let end, let chain, let generation):
            snapshotInstalled(session, cluster, history, end, chain, generation, into: &effects)
        case .snapshotFailed(_, let reason): snapshotFailed(reason, into: &effects)
        case .snapshotOffered(let session, let lsn): snapshotOffered(session, through: lsn, into: &effects)
        case .logRetained(let oldest): log.oldestLSN = max(log.oldestLSN, oldest)
        case .logReleased(let lsn): loseSlots(below: lsn, into: &effects)
        case .chainRead(let question, let lsn, let chain): chainRead(question, lsn, chain, into: &effects)
        case .logFailed(let reason): fail(reason, into: &effects)
        case .damage(let isPresent): setRepair(isDamaged: isPresent, isRequested: repair.isRequested)

        case .upstreamConnected(let session): sendHello(session, into: &effects)
        case .upstreamRefused(let session): upstreamRefused(session, into: &effects)
        case .closed(let session): connectionClosed(session, into: &effects)
        case .upstream(let session, let message): fromUpstream(session, message, into: &effects)
        case .batch(let session, let batch): handleBatch(batch, session, into: &effects)
        case .receiving(let session): notePartialFrame(session)
        case .damagedBatch(let session, let reason): refuseDamaged(session, reason, into: &effects)
        case .downstream(let session, let message): fromDownstream(session, message, into: &effects)
        case .shipped(let session, let last, let byteCount): shipped(session, last, byteCount, into: &effects)
        case .shipGone(let session, let oldest): shipGone(session, oldest, into: &effects)
        case .peer(let node, let message): fromPeer(node, message, into: &effects)
        case .peerConnected(let node): returnToLeader(ifItIs: node, into: &effects)

        case .awaitReadIndex(let id, let visible, let deadline): readIndex(for: .local(id), visible, deadline, into: &effects)
        case .readIndex(let session, let message, let visible): relayReadIndex(session, message, visible, into: &effects)

        case .promote(.acceptLoss) where role == .leader: writeOffAbsentVoters(into: &effects)
        case .promote(let force): campaign(.requested, force: force, into: &effects)
        case .switchover(let target, let timeout): transferLeadership(to: target, timeout: timeout, into: &effects)
        case .slotAdmin(let request): administer(request, into: &effects)
        case .resync: setRepair(isDamaged: repair.isDamaged, isRequested: true)
        case .coordination(let event): fromCoordinator(event, into: &effects)
        case .changeMembers(let request): changeMembers(request, into: &effects)
        case .membersPersisted(let members): membersPersisted(members, into: &effects)
        case .stop: shutDown(ReplicationStop(.shutdown), into: &effects)
        }
        // The simulator has to detect its planted bugs by their consequences.
        if setup.rules.rawValue == SafetyRules.all.rawValue { progress().check(after: before) }
    }

    mutating func nextSession() -> SessionID {
        sessionCount += 1
        return SessionID(ReplicaNode.ownSessionBit | sessionCount)
    }

    /// A unique, increasing timestamp: a response that echoes it, or a later one, responds to a
    /// frame sent from now on.
    mutating func nextStamp() -> Microseconds {
        lastStamp = max(now, lastStamp + 1)
        return lastStamp
    }

    mutating func sawEpoch(_ epoch: Epoch) {
        if isReachable(epoch) { highestEpochSeen = max(highestEpochSeen, epoch) }
    }

    /// Whether an epoch is low enough to be real (`Epoch.leapMax`). A node that belongs to no cluster yet has nothing to compare
    /// with.
    func isReachable(_ epoch: Epoch) -> Bool {
        epoch < .tooHigh && (clusterID == .none || epoch < max(vote.epoch, log.history.lastEpoch) + Epoch.leapMax)
    }

    // MARK: - Stopping

    private mutating func fail(_ reason: String, into effects: inout [NodeEffect]) {
        effects.append(.alarm(.logFailed(reason)))
        shutDown(ReplicationStop(.roleChanged, "the log failed"), into: &effects)
    }

    private mutating func shutDown(_ stop: ReplicationStop, into effects: inout [NodeEffect]) {
        if role == .candidate { effects.append(.promotionFailed(.logFailed)) }
        if case .leader(let leading) = state { endLeadership(leading, reason: "the node is shutting down", into: &effects) }
        dropUpstream(.stop(stop), into: &effects)
        closeDownstreams(stop, into: &effects)
        effects.append(.gate(.closed(leader: nil, address: nil, epoch: vote.epoch)))
        // A shutdown is not logged as a failure.
        if stop.code == .shutdown { (state, role) = (.failed, .failed) } else { become(.failed, into: &effects) }
    }

    /// A failed node only rejects requests.
    private mutating func stepFailed(_ event: NodeEvent, into effects: inout [NodeEffect]) {
        switch event {
        case .awaitReadIndex(let id, _, _): effects.append(.completeReadIndex(id, .failed(reason: "the node is shutting down")))
        case .downstream(let session, .hello): effects.append(.close(session, .stop(ReplicationStop(.shutdown))))
        case .promote: effects.append(.promotionFailed(.logFailed))
        case .switchover: reportAbortedTransfer("the node is shutting down", into: &effects)
        case .slotAdmin(let request): reportSlots(isDone: request.action == .list, into: &effects)
        default: break
        }
    }
}
