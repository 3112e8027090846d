import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire

/// CREATE_CONSUMER, ADVANCE_CONSUMER, DROP_CONSUMER and LIST_CONSUMERS. Each write can be repeated
/// without harm, so none takes an `op_id`.
struct ConsumerCommands: RequestHandler {
    let executor: Executor
    let consumers: ConsumerRetention
    let changes: ChangeFeed

    func change(_ call: inout Call, _ payload: Bytes, _ session: Session) throws(DocumentError) -> Reply {
        _ = try fields.text(.database)
        guard let name = try fields.text(.name)?.text else { throw DocumentError(RequestFields.missing(.name)) }
        let (database, log, type): (String, ChangeLog, MessageType) = (
            fields.requestedDatabase(session), changes.log, call.type
        )
        let token: StreamPosition? = try fields.resumeToken()
        let isLive: Bool = try fields.otherFlag("live", in: payload, of: type) ?? false
        if type == .advanceConsumer, (try fields.otherFlag("to_end", in: payload, of: type) ?? false) == (token != nil) {
            throw DocumentError.badField(.resumeAfter, "ADVANCE_CONSUMER needs either 'resume_after' or 'to_end'")
        }
        guard name != MoveOutCommand.consumerName else {
            throw DocumentError.badField(.name, "The consumer '\(name)' belongs to a move: `nexadb move --abort` ends that")
        }
        try call.applyWriteConcern(fields, policy)
        let durability: Durability = call.durability(try fields.durability(default: policy.durability))
        let placement: Placement? = catalog.view.placement(of: database)
        let result = try consumers.table.change(name, in: database, durability: durability) { stored throws(DocumentError) in
            if type == .dropConsumer { return nil }
            if let stored, type == .createConsumer {
                guard !isLive || stored.isLive else {
                    throw DocumentError(
                        .conflict,
                        "Consumer '\(name)' was created without 'live', and would skip the current matches: drop it first")
                }
                return stored
            }
            guard stored != nil || type == .createConsumer else {
                throw DocumentError(
                    .badRequest, "Consumer '\(name)' not found in database '\(database)'", details: [.init("field", "name")])
            }
            // The consumer's own record follows this position, so a failover cannot lose only that.
            guard let token else {
                // A live query that skips changes has to read its matches again.
                let isLive: Bool = stored?.isLive ?? isLive
                let end = StreamPosition(
                    log.position(at: engine.visibleLSN), scanKey: isLive ? [] : nil, generation: placement?.generation ?? 0)
                return ConsumerTable.Entry(end, isLive: isLive)
            }
            // Only a former owner could check the token of an earlier generation.
            let isLocal: Bool = placement.map { token.generation >= $0.generation } ?? true
            if isLocal {
                try Placement.checkHistory(placement, of: database, generation: token.generation)
                _ = try log.check(token.log, isToken: true)
                try log.verify(token.log)
            }
            if let stored { return stored.position.precedes(token) ? ConsumerTable.Entry(token, isLive: stored.isLive) : stored }
            if isLocal { try log.checkRetained(token) }
            return ConsumerTable.Entry(token, isLive: isLive)
        }
        if result.isChanged, type != .advanceConsumer { try consumers.refresh(at: result.lsn) }
        let verb: String = type == .createConsumer ? "created" : type == .dropConsumer ? "dropped" : "advanced"
        let entries: [MessagePackValue.Entry] =
            [.init("database", .string(database)), .init("name", .string(name)), .init(verb, .bool(result.isChanged))]
            + (result.entry.map { [.init("resume_token", .binary(ResumeToken.encode($0.position)))] } ?? [])
        return Reply(.map(entries), committedAt: result.lsn)
    }

    func list(_ call: inout Call, _ session: Session) throws(DocumentError) -> Reply {
        _ = try fields.text(.database)
        let (database, lsn): (String, LSN) = (fields.requestedDatabase(session), try readPosition(&call))
        let lags: [ConsumerLag] = consumers.lags(of: try consumers.table.list(in: database, at: lsn))
        let response: MessagePackValue = [
            "database": .string(database), "consumers": .array(lags.map(\.value)), "count": .int(Int64(lags.count)),
        ]
        return Reply(response, at: lsn, hold: lsn)
    }
}
