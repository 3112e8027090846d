// Turns the state machine's notices and alarms into log lines and counters. Confined to the
// replication loop.

import Logging
import NexaReplication
import NexaSystem

struct EventLogger {
    private let replica: Replica
    private let connections: ConnectionTable
    private let logger: Logger
    private let counters: ReplicationCounters
    private let replicationState: ReplicationState

    init(_ replica: Replica, _ environment: ReplicationEnvironment, connections: ConnectionTable) {
        self.replica = replica
        self.connections = connections
        logger = environment.logger
        counters = environment.counters
        replicationState = environment.replicationState
    }

    func log(_ alarm: Alarm) {
        counters.alarmed()
        if case .logFailed = alarm { return logger.critical("replication stopped", metadata: ["alarm": "\(alarm)"]) }
        var text = "\(alarm)"
        if case .duplicateNode(let name, let connected, let refused) = alarm {
            text = "two live nodes are named \(name): the one that advertises \(connected) is connected, and another that "
            text += "advertises \(refused) is refused"
        }
        logger.error("replication alarm", metadata: ["alarm": "\(text)"])
    }

    func log(_ note: NodeNote) {
        switch note {
        case .roleChanged(let role, let epoch):
            logger.notice("role", metadata: ["role": "\(role.rawValue)", "epoch": "\(epoch)"])
        case .handshake(let peer, let decision, let reason):
            if let how = ReplicationCounters.Resync(decision: decision, reason: reason) { counters.resynced(how) }
            logger.info(
                "handshake", metadata: ["peer": "\(name(of: peer))", "decision": "\(decision)", "reason": "\(reason)"])
        case .upstreamLost(let reason) where reason.hasPrefix(ReplicationStop.Code.badCluster.rawValue):
            if !replicationState.publish(isOfAnotherCluster: true) { logger.error("\(ReplicationState.otherClusterAdvice)") }
        case .upstreamLost(let reason): logger.info("upstream lost", metadata: ["reason": "\(reason)"])
        case .downstreamLost(let peer, let reason):
            logger.info("follower lost", metadata: ["peer": "\(name(of: peer))", "reason": "\(reason)"])
        case .truncating(let from, let to): logger.notice("truncating", metadata: ["from": "\(from)", "to": "\(to)"])
        case .voteGranted(let peer, let epoch):
            counters.fenced()
            logger.notice("fenced", metadata: ["by": "\(name(of: peer))", "epoch": "\(epoch)"])
        case .preVoteWon(let leader, let silence):
            logger.warning(
                "leader lost: starting an election",
                metadata: ["leader": "\(leader.map(name) ?? "none")", "silence": "\(silence / 1_000) ms"])
        case .newMembers(let members): logger.notice("members", metadata: ["members": "\(members.text)"])
        case .suspended(let cause): logger.warning("\(cause.text)")
        case .readmitted: logger.notice("readmitted: the suspension has ended")
        case .joinsExistingCluster(let peer):
            logger.notice("the members already form a cluster: joining it", metadata: ["through": "\(name(of: peer))"])
        case .yielding(let peer, let reason):
            logger.warning("giving up the leadership", metadata: ["to": "\(peer.map(name) ?? "any")", "reason": "\(reason)"])
        case .fencedByOtherCluster(let address):
            replicationState.publish(isOfAnotherCluster: true)
            logger.error(
                "fenced: this node has founded a cluster at the address of a member of another one",
                metadata: ["leader": "\(address)", "remedy": "restart it with an empty data directory and --follow \(address)"])
        case .recordOutdated: logger.warning("the coordination record is lost or rolled back: writing it again")
        case .electionLost(let failure): logger.notice("not elected", metadata: ["reason": "\(text(failure))"])
        }
    }

    func logChange(from old: [NodeProblem], to new: [NodeProblem]) {
        for problem in new where !old.contains(where: { $0.kind == problem.kind }) { logger.warning("\(problem.text)") }
        for problem in old where !new.contains(where: { $0.kind == problem.kind }) {
            logger.notice("resolved", metadata: ["problem": "\(problem.kind)"])
        }
    }

    func name(of peer: NodeID) -> String {
        replica.node.name(of: peer) ?? connections.all.first { $0.peer == peer }?.peerName ?? "\(peer)"
    }

    func text(_ failure: PromotionFailure) -> String {
        switch failure {
        case .busy: "it is busy with another change of its role or log; try again"
        case .notMember: "it is not a member"
        case .newcomer: "it started with an empty disk and has not caught up with a leader yet"
        case .unconfirmedFounder(let peers):
            "it has never been in a cluster, and \(peers.map(name).joined(separator: ", ")) may hold the data of one: "
                + "start every other member with --follow, or found a cluster without them with promote --accept-loss"
        case .notUnanimous(let peers):
            "with a suspended member an election needs all votes, and lacks that of \(peers.map(name).joined(separator: ", "))"
        case .outvoted(let votedEpoch): "a peer has voted for another node in epoch \(votedEpoch)"
        case .founderStays(let peer):
            "\(name(of: peer)) bootstrapped the cluster, and too few others have caught up: promote that node"
        case .behind(let peer, let last):
            "\(name(of: peer)) has a more up-to-date log (\(last.epoch):\(last.lsn)): promote that node"
        case .leaderAlive(let peer, let epoch): "\(name(of: peer)) leads epoch \(epoch)"
        case .noQuorum(let promises, let needed): "\(promises) of \(needed) required members responded"
        case .refusedByCoordinator(let reason): reason
        case .logFailed: "its log has failed, or it is stopping"
        }
    }
}
