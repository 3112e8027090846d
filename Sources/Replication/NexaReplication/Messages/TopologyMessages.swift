// TOPOLOGY: the leader, the members, and the gossip about all nodes (`ReplicaNode+Gossip`).

import NexaSystem
import NexaWire

/// What was last known of one node.
package struct NodeReport: Hashable, Sendable {
    package var name: String
    package var address: String
    /// The highest cluster version that its release and its `max-cluster-version` allow.
    package var allowedVersion: ClusterVersion
    /// Microseconds since the node made the report, at most.
    package var age: Int64 = 0
    /// Bounds on its wall clock, in microseconds since 1970.
    package var clock: ClosedRange<Int64>?
    package var isLowOnSpace = false
    /// It has run a release that writes a `DirectoryOwner`.
    package var hasOwner = false

    package init(name: String, address: String, allowedVersion: ClusterVersion) {
        self.name = name
        self.address = address
        self.allowedVersion = allowedVersion
    }

    /// The report exactly `time` later.
    func advanced(by time: Int64) -> NodeReport {
        var report = self
        report.age += time
        report.clock = clock.map { $0.lowerBound + time...$0.upperBound + time }
        return report
    }

    /// The report at most `time` later.
    func delayed(by time: Int64) -> NodeReport {
        var report = self
        report.age += time
        report.clock = clock.map { $0.lowerBound...$0.upperBound + time }
        return report
    }

    var value: MessagePackValue {
        .fields([
            ("name", .string(name)), ("address", .string(address)), ("formats", .number(allowedVersion.rawValue)),
            ("age_us", .time(age)),
            ("clock_min_us", clock.map { .time($0.lowerBound) }), ("clock_max_us", clock.map { .time($0.upperBound) }),
            ("low_on_space", isLowOnSpace ? .bool(true) : nil), ("owner", hasOwner ? .bool(true) : nil),
        ])
    }

    init(_ fields: ControlFields) throws(MessageError) {
        self.init(
            name: try fields.text("name", byteCountMax: Member.nameByteCountMax),
            address: try fields.text("address", byteCountMax: Member.addressByteCountMax),
            allowedVersion: try fields.version("formats", default: .release01))
        age = try fields.time("age_us") ?? 0
        isLowOnSpace = try fields.flag("low_on_space")
        hasOwner = try fields.flag("owner")
        guard let earliest = try fields.time("clock_min_us") else { return }
        guard let latest = try fields.time("clock_max_us"), earliest <= latest else { throw .badField("clock_max_us") }
        clock = earliest...latest
    }
}

/// E7 TOPOLOGY, upstream -> follower, and back if it has timestamps.
package struct Topology: Equatable, Sendable {
    /// See `GossipLink`.
    package struct Timestamps: Equatable, Sendable {
        package var sentAt: Microseconds
        /// The `sentAt` of the last TOPOLOGY from the other side, or 0.
        package var echo: Microseconds
        /// The time since that one arrived.
        package var held: Microseconds

        package init(sentAt: Microseconds, echo: Microseconds, held: Microseconds) {
            self.sentAt = sentAt
            self.echo = echo
            self.held = held
        }
    }

    package var epoch: Epoch
    package var leader: NodeID
    package var leaderAddress: String
    package var version: UInt64
    package var members: [Member]
    package var commitQuorum: Int
    /// The sender, then its directory.
    package var nodes: [NodeReport] = []
    package var timestamps: Timestamps?
    /// Only an operator replaces the leader.
    package var hasManualFailover: Bool = false

    package init(epoch: Epoch, leader: NodeID, leaderAddress: String, version: UInt64, members: [Member], commitQuorum: Int) {
        self.epoch = epoch
        self.leader = leader
        self.leaderAddress = leaderAddress
        self.version = version
        self.members = members
        self.commitQuorum = commitQuorum
    }

    var value: MessagePackValue {
        .fields([
            ("epoch", .number(epoch)), ("leader", .node(leader)), ("leader_address", .string(leaderAddress)),
            ("version", .number(version)), ("members", .array(members.map(\.value))), ("commit_quorum", .number(commitQuorum)),
            ("nodes", nodes.isEmpty ? nil : .array(nodes.map(\.value))), ("sent_at", timestamps.map { .number($0.sentAt) }),
            ("echo", timestamps.map { .number($0.echo) }), ("held_us", timestamps.map { .number($0.held) }),
            ("manual_failover", hasManualFailover ? .bool(true) : nil),
        ])
    }

    init(_ fields: ControlFields) throws(MessageError) {
        epoch = try fields.uint("epoch")
        leader = try fields.node("leader")
        leaderAddress = try fields.text("leader_address", byteCountMax: Member.addressByteCountMax)
        version = try fields.uint("version")
        members = try fields.members()
        commitQuorum = try fields.int("commit_quorum", default: 1, max: ClusterConfiguration.memberCountMax)
        nodes = try fields.reports()
        hasManualFailover = try fields.flag("manual_failover")
        guard let sentAt = try fields.time("sent_at") else { return }
        timestamps = Timestamps(
            sentAt: Microseconds(sentAt), echo: Microseconds(try fields.time("echo") ?? 0),
            held: Microseconds(try fields.time("held_us") ?? 0))
    }
}

/// What a node keeps of the gossip over a restart: where the members are, and which versions they allow.
package struct StoredTopology: Hashable, Sendable {
    package var clusterID: ClusterID
    package var members: [Member]
    package var nodes: [NodeReport]

    package init(clusterID: ClusterID, members: [Member], nodes: [NodeReport]) {
        self.clusterID = clusterID
        self.members = members
        self.nodes = nodes
    }

    package var value: MessagePackValue {
        .fields([
            ("cluster", .cluster(clusterID)), ("members", .array(members.map(\.value))), ("nodes", .array(nodes.map(\.value))),
        ])
    }

    package init(decoding payload: UnsafeRawBufferPointer) throws(MessageError) {
        let fields = try ControlFields(payload)
        self.init(clusterID: try fields.cluster("cluster"), members: try fields.members(), nodes: try fields.reports())
    }
}

extension ControlFields {
    fileprivate func reports() throws(MessageError) -> [NodeReport] {
        try array("nodes", countMax: NodeDirectory.entryCountMax + 1).map { element throws(MessageError) in
            try NodeReport(ControlFields(element, in: "nodes"))
        }
    }
}
