// Replication as people read it: the section of STATUS, the lines of `/metrics` (names: docs/operating/monitoring.md).

import NexaAccess
import NexaCluster
import NexaReplication
import NexaSettings
import NexaSystem
import NexaWire

struct ReplicationReport {
    let status: NodeStatus
    let counters: ReplicationCounters
    let configuration: ServerConfiguration
    let flowStage: Int
    private let coordination: CoordinatorHealth?
    private let node: NodeContext

    init?(_ node: NodeContext) {
        guard let service = node.replication, let status = node.replicationState.status else { return nil }
        self.node = node
        self.status = status
        counters = service.counters
        configuration = node.configuration
        flowStage = node.replicationState.flowStage
        coordination = service.coordinatorHealth
    }

    private var isFollower: Bool { status.role != NodeRole.leader.rawValue }

    /// Every peer has its samples, connected or not: an alert cannot fire on a series that has disappeared.
    private var allPeers: [NodeStatus.Peer] { status.peers + status.unconnectedPeers }

    private func isConnected(_ peer: NodeStatus.Peer) -> Bool { peer.state != "disconnected" }

    /// A leader leads the epoch that it promised itself, from before the first record of that epoch is in its log.
    private var epoch: Epoch { isFollower ? status.history.lastEpoch : max(status.votedEpoch, status.history.lastEpoch) }

    func value(for visibility: DatabaseVisibility) -> MessagePackValue {
        .map([
            .init("name", .string(status.name)),
            .init("role", .string(status.role)),
            .init("cluster_id", .string(Hex.string(status.clusterID.high) + Hex.string(status.clusterID.low))),
            .init("healthProblem", node.healthProblem(for: visibility).map { .string($0) } ?? .null),
            .init("streaming", .bool(status.isStreaming)),
            .init("catching_up", .bool(status.isNewcomer)),
            .init("epoch", .uint(epoch)),
            .init("promised_epoch", .uint(status.votedEpoch)),
            .init("leader", status.leaderAddress.map { .string($0) } ?? .null),
            .init("end_lsn", .uint(status.end)),
            .init("durable_lsn", .uint(status.durable)),
            .init("applied_lsn", .uint(status.applied)),
            .init("committed_lsn", .uint(status.committed)),
            .init("oldest_lsn", .uint(status.oldest)),
            .init("degraded", .bool(status.isDegraded)),
            .init("staleness_seconds", status.staleness.map { .double(seconds($0)) } ?? .null),
            .init("snapshot_progress", .double(counters.snapshotProgress)),
            .init(
                "members",
                .array(
                    status.members.map {
                        .map([
                            .init("name", .string($0.name)), .init("address", .string($0.address)),
                            .init("voter", .bool($0.isVoter)),
                        ])
                    })),
            .init("read_replica", .bool(status.isReadReplica)),
            .init(
                "replicas",
                .array(status.replicas.map { .map([.init("name", .string($0.name)), .init("address", .string($0.address))]) })),
            .init("clock_offsets_seconds", .map(clockOffsets.map { .init($0.name, .double($0.seconds)) })),
            .init("coordination", coordination.map { .string($0.text) } ?? .null),
            .init("flow_control", .string(["open", "slow", "refuse"][flowStage])),
            .init("sent_bytes", .uint(counters.shippedByteCount)),
            .init("sent_wire_bytes", .uint(counters.shippedWireByteCount)),
            .init("received_bytes", .uint(counters.receivedByteCount)),
            .init("received_wire_bytes", .uint(counters.receivedWireByteCount)),
            .init("followers", .array(status.peers.map(follower))),
            .init("unconnected_followers", .array(status.unconnectedPeers.map(follower))),
        ])
    }

    private func follower(_ peer: NodeStatus.Peer) -> MessagePackValue {
        .map([
            .init("name", .string(peer.name)), .init("state", .string(peer.state)), .init("written_lsn", .uint(peer.written)),
            .init("durable_lsn", .uint(peer.durable)), .init("applied_lsn", .uint(peer.applied)),
            .init("lag_bytes", .uint(peer.lagByteCount)),
            .init("lag_records", .uint(status.end - min(status.end, peer.durable))),
            .init("lag_seconds", .double(seconds(peer.lag))), .init("voter", .bool(peer.isVoter)),
            .init("candidate", .bool(peer.isElectable)),
        ])
    }

    private var clockOffsets: [(name: String, seconds: Double)] {
        status.clockOffsets.sorted { $0.key < $1.key }.map { ($0.key, Double($0.value) / 1e6) }
    }

    private func seconds(_ value: Microseconds) -> Double { Double(value) / 1e6 }

    func write(_ text: inout PrometheusText) {
        text.family("nexadb_role", "gauge", "1 for the role that this node has.")
        for role in [NodeRole.leader, .follower, .candidate, .fenced, .failed] {
            text.sample("nexadb_role", "role=\"\(role.rawValue)\"", status.role == role.rawValue ? 1 : 0)
        }
        text.gauge("nexadb_epoch", "Current epoch of the log.", Int(clamping: epoch))
        text.gauge("nexadb_wal_end_lsn", "Last LSN in the WAL.", Int(clamping: status.end))
        text.gauge("nexadb_repl_commit_lsn", "Last LSN known to be committed.", Int(clamping: status.committed))
        peers("written", "Last LSN received by a follower.", &text) { $0.written }
        peers("durable", "Last LSN durable on a follower.", &text) { $0.durable }
        peers("applied", "Last LSN visible to readers on a follower.", &text) { $0.applied }
        text.family("nexadb_repl_lag_bytes", "gauge", "Replication lag: WAL bytes not yet durable on a follower.")
        for peer in allPeers {
            text.sample("nexadb_repl_lag_bytes", "peer=\"\(peer.name)\",stage=\"durable\"", peer.lagByteCount)
        }
        text.family(
            "nexadb_repl_lag_seconds", "gauge", "Replication lag: age of the oldest record not yet durable on a follower.")
        for peer in allPeers {
            text.sample("nexadb_repl_lag_seconds", "peer=\"\(peer.name)\",stage=\"durable\"", seconds(peer.lag))
        }
        text.family("nexadb_repl_connected", "gauge", "1 while a follower is connected, directly or by cascading.")
        for peer in allPeers { text.sample("nexadb_repl_connected", "peer=\"\(peer.name)\"", isConnected(peer) ? 1 : 0) }
        text.family("nexadb_repl_sync_member", "gauge", "1 when a follower counts toward the commit quorum.")
        for peer in allPeers {
            text.sample("nexadb_repl_sync_member", "peer=\"\(peer.name)\"", peer.isVoter && isConnected(peer) ? 1 : 0)
        }
        if isFollower, let staleness = status.staleness {
            text.gauge("nexadb_repl_staleness_seconds", "Upper bound on the staleness of reads on this node.", seconds(staleness))
        }
        text.family("nexadb_problem", "gauge", "1 while this problem fails /health.")
        for kind in NodeProblem.kinds {
            text.sample("nexadb_problem", "kind=\"\(kind)\"", status.problems.contains { $0.kind == kind } ? 1 : 0)
        }
        text.family("nexadb_clock_offset_seconds", "gauge", "How far a member's clock is ahead of this node's, at least.")
        for (name, seconds) in clockOffsets { text.sample("nexadb_clock_offset_seconds", "peer=\"\(name)\"", seconds) }
        text.family("nexadb_repl_resync_total", "counter", "Replication resyncs by kind and reason.")
        for how in ReplicationCounters.Resync.allCases {
            text.sample("nexadb_repl_resync_total", "kind=\"\(how.kind)\",reason=\"\(how.reason)\"", counters.resyncCount(how))
        }
        text.counter("nexadb_repl_sent_bytes_total", "Record bytes sent to followers.", counters.shippedByteCount)
        text.counter(
            "nexadb_repl_sent_wire_bytes_total", "Bytes sent to followers on the wire, after compression.",
            counters.shippedWireByteCount)
        text.counter("nexadb_repl_received_bytes_total", "Record bytes received from upstream.", counters.receivedByteCount)
        text.counter(
            "nexadb_repl_received_wire_bytes_total", "Bytes received from upstream on the wire.", counters.receivedWireByteCount)
        text.counter("nexadb_repl_snapshot_bytes_total", "Bytes of snapshots received.", counters.snapshotByteCount)
        text.gauge("nexadb_repl_snapshot_progress_ratio", "Fraction of the latest snapshot received.", counters.snapshotProgress)
        text.counter(
            "nexadb_repl_fenced_total", "Times that this node was fenced as leader by a higher epoch.", counters.fenceCount)
        text.counter("nexadb_repl_alarms_total", "Alarms that need an operator's attention.", counters.alarmCount)
        text.counter(
            "nexadb_write_concern_timeouts_total", "Writes whose write concern was not satisfied.", counters.concernTimeoutCount)
        text.counter(
            "nexadb_rollback_records_total", "Records truncated from the log and saved in a rollback file.",
            counters.cutRecordCount)
        text.family("nexadb_read_stale_total", "counter", "Reads that failed with STALE_READ, by what they waited for.")
        for reason in ReplicationCounters.StaleReason.allCases {
            text.sample("nexadb_read_stale_total", "reason=\"\(reason)\"", counters.staleCount(reason))
        }
        text.gauge(
            "nexadb_flow_control_engaged", "Flow control due to replication lag; 1: writes throttled, 2: refused.", flowStage)
        text.family("nexadb_flow_control_throttled_seconds_total", "counter", "Time that flow control throttled writes.")
        text.sample("nexadb_flow_control_throttled_seconds_total", "", counters.throttledSeconds)
        if let coordination {
            text.gauge("nexadb_coordination_up", "1 while the witness or etcd is reachable.", coordination.isAvailable ? 1 : 0)
        }
        text.family("nexadb_failover_total", "counter", "Promotions of this node by result.")
        text.sample("nexadb_failover_total", "result=\"promoted\"", counters.promotionCount)
        text.sample("nexadb_failover_total", "result=\"failed\"", counters.failedPromotionCount)
        text.family("nexadb_slot_retained_bytes", "gauge", "WAL bytes retained by a replication slot.")
        for slot in status.slots {
            text.sample("nexadb_slot_retained_bytes", "slot=\"\(slot.name)\"", slot.retainedByteCount)
        }
        text.family("nexadb_slot_state", "gauge", "1 for the current state of a replication slot.")
        for slot in status.slots {
            for state in [ReplicationSlot.State.reserved, .lost] {
                text.sample(
                    "nexadb_slot_state", "slot=\"\(slot.name)\",state=\"\(state.rawValue)\"", slot.state == state.rawValue ? 1 : 0
                )
            }
        }
        text.family("nexadb_slot_away_seconds", "gauge", "Time since the follower of a slot disconnected.")
        for slot in status.slots { text.sample("nexadb_slot_away_seconds", "slot=\"\(slot.name)\"", seconds(slot.away)) }
        text.family("nexadb_slot_safe_bytes", "gauge", "WAL bytes that can be written before a slot is lost.")
        for slot in status.slots { text.sample("nexadb_slot_safe_bytes", "slot=\"\(slot.name)\"", slot.safeByteCount) }
    }

    private func peers(_ stage: String, _ help: String, _ text: inout PrometheusText, _ lsn: (NodeStatus.Peer) -> LSN) {
        text.family("nexadb_repl_peer_\(stage)_lsn", "gauge", help)
        for peer in allPeers { text.sample("nexadb_repl_peer_\(stage)_lsn", "peer=\"\(peer.name)\"", lsn(peer)) }
    }
}
