import NexaAccess
import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaReplication
import NexaStorage
import NexaSystem
import NexaWire

/// A subscription that can begin.
package struct SubscriptionRequest: Sendable {
    var filter: ChangeFilter
    var shape: DocumentShape
    /// Position up to which the client knows all changes.
    var position: ChangePosition
    /// The position was found in this node's history. If not, it is checked when the node has reached it.
    var isPlaced: Bool
    var heartbeatMilliseconds: Int?
}

/// Which subscriptions an UNSUBSCRIBE_CHANGES names.
package enum SubscriptionTarget: Equatable, Sendable {
    case number(UInt64)
    /// Nil: any.
    case scope(database: String?, collection: String?)
}

/// Parses and validates SUBSCRIBE_CHANGES and UNSUBSCRIBE_CHANGES. The connection carries them out.
struct SubscriptionCommands {
    let node: NodeContext
    let fields: RequestFields

    func subscribe(_ session: Session) throws(DocumentError) -> Outcome {
        var shape = session.shape
        // Events have whole documents, with the vector unless the client does not want it.
        shape.remove(.dropsVector)
        if fields.has(.includeVector), try fields.flag(.includeVector) == false { shape.insert(.dropsVector) }
        let heartbeat = try fields.count(.heartbeatMilliseconds)
        let (position, isPlaced) = try changePosition()
        return .subscribe(
            SubscriptionRequest(
                filter: try changeFilter(session), shape: shape, position: position, isPlaced: isPlaced,
                heartbeatMilliseconds: heartbeat == 0 ? nil : heartbeat))
    }

    func unsubscribe() throws(DocumentError) -> Outcome {
        if let number = try fields.count(.subscription) { return .unsubscribe(.number(UInt64(number))) }
        let collection: String? = try fields.text(.collection).map { String(decoding: $0, as: UTF8.self) }
        let database: String? = try fields.text(.database).flatMap { $0.isEmpty ? nil : String(decoding: $0, as: UTF8.self) }
        return .unsubscribe(.scope(database: database, collection: collection))
    }

    private func changeFilter(_ session: Session) throws(DocumentError) -> ChangeFilter {
        var filter = ChangeFilter()
        if let name = try fields.text(.collection), !name.isEmpty {
            guard NameRules.isValidName(name) else { throw DocumentError.badName("collection") }
            filter.collection = String(decoding: name, as: UTF8.self)
        }
        if let name = try fields.text(.database), !name.isEmpty {
            guard NameRules.isValidName(name) else { throw DocumentError.badName("database") }
            filter.database = String(decoding: name, as: UTF8.self)
        } else if filter.collection != nil || !session.database.isEmpty || session.principal?.user.databases.isEmpty == false {
            // A user with rights for single databases gets the events of one database: the one for which the request was
            // authorized.
            filter.database = fields.requestedDatabase(session)
        }
        if let list = try RequestFields.reading({ () throws(WireError) in try fields.array(.operations) }) {
            filter.operations = try changeOperations(list)
        }
        return filter
    }

    private func changeOperations(_ list: Bytes) throws(DocumentError) -> ChangeOperations {
        var operations: ChangeOperations = []
        var reader = MessagePackReader(list)
        for _ in 0..<((try? reader.readArrayHeader()) ?? 0) {
            guard let name = try? reader.readStringBytes(),
                let known = ChangeOperations.names.first(where: { name.isEqual(to: $0.name) })
            else { throw Self.badOperations }
            operations.insert(known.operation)
        }
        guard !operations.isEmpty else { throw Self.badOperations }
        return operations
    }

    private static var badOperations: DocumentError {
        DocumentError(
            .badRequest, "'operations' must be an array of \"insert\", \"update\" and \"delete\"",
            details: [.init("field", "operations")])
    }

    // MARK: Start position

    private func changePosition() throws(DocumentError) -> (ChangePosition, isPlaced: Bool) {
        let shown = node.changes.shownLSN
        let view = node.replicationState.readView(node.engine, visible: node.engine.visibleLSN)
        guard let asked = try askedPosition() else {
            // A node of a cluster that has just started does not know yet what is committed. The subscription then begins at the
            // visible position, and its events wait until that is committed.
            return (ChangePosition(view.history.position(at: shown > 0 ? shown : view.visible)), shown > 0)
        }
        if let oldest = node.engine.oldestLogLSN, asked.nextLSN < oldest { throw historyLost(oldest, view.history) }
        switch ReadGate.decide(ReadRequest(after: asked.record), view) {
        case .tokenLost(let common): throw Self.tokenLost(common, view.history)
        case .read: return (asked, asked.record.lsn <= shown)
        case .wait, .stale:
            // A node of a cluster may still receive the position.
            guard node.replication != nil else { throw Self.tokenLost(view.visible, view.history) }
            return (asked, false)
        }
    }

    private func askedPosition() throws(DocumentError) -> ChangePosition? {
        let after = try fields.token()
        guard let raw = fields.raw(.resumeAfter) else { return after.map { ChangePosition($0) } }
        var reader = MessagePackReader(raw)
        guard after == nil, let bytes = try? reader.readBinBytes(), let position = ResumeToken.decode(bytes) else {
            throw DocumentError(
                .badRequest, "'resume_after' must be a resume_token and cannot be used with 'after'",
                details: [.init("field", "resume_after")])
        }
        return position
    }

    private static func tokenLost(_ common: LSN, _ history: EpochHistory) -> DocumentError {
        DocumentError(
            .tokenLost,
            "The position is not part of this history, which diverges after LSN \(common): read the data again",
            details: [.init("common_lsn", .uint(common)), .init("epoch", .uint(history.lastEpoch))])
    }

    private func historyLost(_ oldest: LSN, _ history: EpochHistory) -> DocumentError {
        let first = ChangePosition(history.position(at: oldest - 1))
        return DocumentError(
            .historyLost,
            "The changes after this position are no longer in the log, which begins at LSN \(oldest): read the data again "
                + "(change-log-bytes sets the retention)",
            details: [
                .init("oldest_lsn", .uint(oldest)), .init("resume_token", .binary(ResumeToken.encode(first))),
            ])
    }
}
