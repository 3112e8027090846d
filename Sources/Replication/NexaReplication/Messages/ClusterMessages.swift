// Messages about leadership and reads: PROMOTED, SWITCHOVER, READ_INDEX. They may be lost,
// duplicated or delayed, so each carries its epoch.

import NexaSystem
import NexaWire

/// 6A PROMOTED, new leader -> peers: follow me.
package struct Promoted: Equatable, Sendable {
    package var clusterID: ClusterID
    package var epoch: Epoch
    package var firstLSN: LSN
    package var leader: NodeID
    package var address: String
    /// The member for which the sender takes the recipient.
    package var member: NodeID?
    package var isForReadReplica = false

    package init(clusterID: ClusterID, epoch: Epoch, firstLSN: LSN, leader: NodeID, address: String) {
        self.clusterID = clusterID
        self.epoch = epoch
        self.firstLSN = firstLSN
        self.leader = leader
        self.address = address
    }

    var value: MessagePackValue {
        .fields([
            ("cluster", .cluster(clusterID)), ("epoch", .number(epoch)), ("first", .number(firstLSN)), ("leader", .node(leader)),
            ("address", .string(address)), ("member", member.map { .node($0) }),
            ("replica", isForReadReplica ? .bool(true) : nil),
        ])
    }

    init(_ fields: ControlFields) throws(MessageError) {
        clusterID = try fields.cluster("cluster")
        epoch = try fields.uint("epoch")
        firstLSN = try fields.uint("first")
        leader = try fields.node("leader")
        address = try fields.text("address", byteCountMax: Member.addressByteCountMax)
        member = try fields.optionalNode("member")
        isForReadReplica = try fields.flag("replica")
        guard epoch < .tooHigh else { throw .badField("epoch") }
    }
}

/// 6B SWITCHOVER: an administrator asks the leader; the leader, once `target` has everything, sends it as Raft's TimeoutNow, with `epoch` and `finalLSN` set.
package struct Switchover: Equatable, Sendable {
    package var target: NodeID
    package var timeout: Microseconds
    package var epoch: Epoch?
    package var finalLSN: LSN?

    package init(target: NodeID, timeout: Microseconds, epoch: Epoch? = nil, finalLSN: LSN? = nil) {
        self.target = target
        self.timeout = timeout
        self.epoch = epoch
        self.finalLSN = finalLSN
    }

    var value: MessagePackValue {
        .fields([
            ("target", .node(target)), ("timeout_us", .number(timeout)), ("epoch", epoch.map { .number($0) }),
            ("final", finalLSN.map { .number($0) }),
        ])
    }

    init(_ fields: ControlFields) throws(MessageError) {
        target = try fields.node("target")
        timeout = try fields.uint("timeout_us", default: 3_000_000)
        epoch = try fields.optionalUInt("epoch")
        finalLSN = try fields.optionalUInt("final")
    }
}

/// EB SWITCHOVER progress, leader -> administrator.
package struct SwitchoverProgress: Equatable, Sendable {
    package enum State: String, Sendable {
        case draining
        case handedOver = "handed_over"
        case done, aborted
    }

    package var state: State
    package var lsn: LSN
    package var reason: String

    package init(state: State, lsn: LSN, reason: String = "") {
        self.state = state
        self.lsn = lsn
        self.reason = reason
    }

    var value: MessagePackValue {
        .fields([("state", .string(state.rawValue)), ("lsn", .number(lsn)), ("reason", .string(reason))])
    }

    init(_ fields: ControlFields) throws(MessageError) {
        guard let state = State(rawValue: try fields.text("state")) else { throw .badField("state") }
        self.state = state
        lsn = try fields.uint("lsn")
        reason = try fields.optionalText("reason", byteCountMax: 1024) ?? ""
    }
}

/// 66 READ_INDEX, follower -> upstream: up to where must I have applied before I answer a linearizable read?
package struct ReadIndex: Hashable, Sendable {
    package var id: UInt64
    package var epoch: Epoch

    package init(id: UInt64, epoch: Epoch) {
        self.id = id
        self.epoch = epoch
    }

    var value: MessagePackValue { .fields([("id", .number(id)), ("epoch", .number(epoch))]) }

    init(_ fields: ControlFields) throws(MessageError) {
        id = try fields.uint("id")
        epoch = try fields.uint("epoch")
    }
}

/// E6 READ_INDEX response: `lsn`, confirmed by a commit quorum after the request arrived; nil when the node could not confirm it.
package struct ReadIndexReply: Hashable, Sendable {
    package var id: UInt64
    package var epoch: Epoch
    package var lsn: LSN?

    package init(id: UInt64, epoch: Epoch, lsn: LSN?) {
        self.id = id
        self.epoch = epoch
        self.lsn = lsn
    }

    var value: MessagePackValue {
        .fields([("id", .number(id)), ("epoch", .number(epoch)), ("lsn", lsn.map { .number($0) })])
    }

    init(_ fields: ControlFields) throws(MessageError) {
        id = try fields.uint("id")
        epoch = try fields.uint("epoch")
        lsn = try fields.optionalUInt("lsn")
    }
}
