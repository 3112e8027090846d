// Messages about who belongs to the cluster: MEMBERS and MEMBERS_KEPT between a leader and the members, CHANGE_MEMBERS from an administrator.

import NexaWire

/// 70 MEMBERS, leader -> members: these are the members.
package struct MembersNotice: Equatable, Sendable {
    package var clusterID: ClusterID
    /// Who says so.
    package var sender: NodeID
    package var configuration: ClusterConfiguration

    package init(clusterID: ClusterID, sender: NodeID, configuration: ClusterConfiguration) {
        self.clusterID = clusterID
        self.sender = sender
        self.configuration = configuration
    }

    var value: MessagePackValue {
        .fields([
            ("cluster", .cluster(clusterID)), ("sender", .node(sender)), ("epoch", .number(configuration.epoch)),
            ("version", .number(configuration.version)),
            ("settled", .bool(configuration.isSettled)), ("commit_quorum", .number(configuration.commitQuorum)),
            ("members", .array(configuration.members.map(\.value))),
        ])
    }

    init(_ fields: ControlFields) throws(MessageError) {
        clusterID = try fields.cluster("cluster")
        sender = try fields.node("sender")
        let members = try fields.members()
        guard members.contains(where: \.isVoter), Set(members.map(\.id)).count == members.count else {
            throw .badField("members")
        }
        configuration = ClusterConfiguration(
            members: members, commitQuorum: try fields.int("commit_quorum", default: 0, max: ClusterConfiguration.memberCountMax),
            version: try fields.uint("version"))
        configuration.epoch = try fields.uint("epoch")
        configuration.isSettled = try fields.flag("settled")
        guard configuration.epoch < .tooHigh else { throw .badField("epoch") }
    }
}

extension Member {
    var value: MessagePackValue {
        .fields([("name", .string(name)), ("address", .string(address)), ("voter", .bool(isVoter))])
    }

    init(_ row: ControlFields) throws(MessageError) {
        self.init(
            name: try row.text("name", byteCountMax: Member.nameByteCountMax),
            address: try row.text("address", byteCountMax: Member.addressByteCountMax), isVoter: try row.flag("voter"))
    }
}

/// F0 MEMBERS_KEPT, member -> leader: I keep these, over a crash, too.
package struct MembersKept: Equatable, Sendable {
    package var node: NodeID
    package var stamp: ClusterConfiguration.Stamp

    package init(node: NodeID, stamp: ClusterConfiguration.Stamp) {
        self.node = node
        self.stamp = stamp
    }

    var value: MessagePackValue {
        .fields([("node", .node(node)), ("epoch", .number(stamp.epoch)), ("version", .number(stamp.version))])
    }

    init(_ fields: ControlFields) throws(MessageError) {
        node = try fields.node("node")
        stamp = .init(epoch: try fields.uint("epoch"), version: try fields.uint("version"))
    }
}

/// 71 CHANGE_MEMBERS, administrator -> leader: adds or removes a node, or changes its address.
package struct MemberChange: Equatable, Sendable {
    package enum Action: String, Sendable { case add, remove, readdress }

    package var action: Action
    package var name: String
    /// HOST:PORT of a node that is added or has moved.
    package var address: String

    package init(_ action: Action, name: String, address: String = "") {
        self.action = action
        self.name = name
        self.address = address
    }

    var value: MessagePackValue {
        .fields([("action", .string(action.rawValue)), ("name", .string(name)), ("address", .string(address))])
    }

    init(_ fields: ControlFields) throws(MessageError) {
        guard let action = Action(rawValue: try fields.text("action")) else { throw .badField("action") }
        self.action = action
        name = try fields.text("name", byteCountMax: Member.nameByteCountMax)
        address = try fields.optionalText("address", byteCountMax: Member.addressByteCountMax) ?? ""
    }
}

/// F1 CHANGE_MEMBERS answer.
package struct MemberChangeReply: Equatable, Sendable {
    package var isDone: Bool
    /// Why not; empty when it is done.
    package var reason: String
    /// Worth another try in a moment.
    package var isPassing: Bool

    package init(isDone: Bool, reason: String = "", isPassing: Bool = false) {
        self.isDone = isDone
        self.reason = reason
        self.isPassing = isPassing
    }

    var value: MessagePackValue {
        .fields([("ok", .bool(isDone)), ("reason", .string(reason)), ("again", .bool(isPassing))])
    }

    init(_ fields: ControlFields) throws(MessageError) {
        isDone = try fields.flag("ok")
        reason = try fields.optionalText("reason", byteCountMax: 1024) ?? ""
        isPassing = try fields.flag("again")
    }
}
