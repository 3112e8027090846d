/// Write concern (`w`, `wtimeout_ms`): how many nodes must have a write before it is acknowledged.

import NexaCluster
import NexaDocumentModel
import NexaReplication
import NexaSettings
import NexaStorage
import NexaWire

extension Call {
    /// Records what the response to this write must wait for besides the local WAL.
    @inline(__always)
    mutating func applyWriteConcern(_ fields: RequestFields, _ policy: RequestPolicy) throws(DocumentError) {
        if fields.has(.writeConcern) || policy.isClustered { try setWriteConcern(fields, policy) }
    }

    /// The durability of the current write. Other nodes acknowledge only what this one has
    /// synced, so a write that waits for them is synced at once.
    @inline(__always)
    func durability(_ asked: Durability) -> Durability { concern == nil ? asked : .disk }

    /// The request's `w`, or else the node's default.
    static func writeConcern(_ fields: RequestFields, _ policy: RequestPolicy) throws(DocumentError) -> WriteConcern {
        guard let raw = fields.raw(.writeConcern) else { return policy.defaultWriteConcern }
        var reader = MessagePackReader(raw)
        switch reader.nextKind {
        case .int:
            guard let count = try? reader.readInt64(), count <= Int64(WriteConcern.nodeCountMax) else { throw Self.badConcern }
            return .nodes(Int(max(1, count)))
        case .string:
            guard let text = try? reader.readStringBytes(), text.isEqual(to: "majority") else { throw Self.badConcern }
            return .majority
        default: throw Self.badConcern
        }
    }

    @inline(never)
    private mutating func setWriteConcern(_ fields: RequestFields, _ policy: RequestPolicy) throws(DocumentError) {
        let need = try Self.writeConcern(fields, policy)
        if need == .nodes(1) { return }
        guard policy.isClustered else {
            if need == .majority { return }
            throw DocumentError(
                .badRequest, "'w' requires more nodes, but this node is standalone", details: [.init("field", "w")])
        }
        let asked = try fields.count(.writeTimeoutMilliseconds) ?? policy.requestLimit.milliseconds
        let timeout = min(asked, RequestFields.timeMillisecondsMax)
        // The leadership is read before the gate: if it ends in between, positions of the next leadership must not count for this
        // write.
        let leadership = policy.replicationState.leadership
        guard policy.replicationState.leads else { throw policy.replicationState.refusal }
        concern = PendingConcern(
            need: need, timeoutMilliseconds: timeout == 0 ? nil : timeout, leadership: leadership, isWrite: true)
    }

    private static var badConcern: DocumentError {
        DocumentError(
            .badRequest, "'w' must be a number of nodes up to \(WriteConcern.nodeCountMax), or \"majority\"",
            details: [.init("field", "w")])
    }
}
