import NexaAccess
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

    private struct Request {
        let type: MessageType
        let database: String
        let name: String
        let token: ResumeToken.Content?
        let isLive: Bool
        /// Set for a restricted user.
        let tenancy: DatabaseTenancy?
    }

    func change(_ call: inout Call, _ payload: Bytes, _ session: Session) throws(DocumentError) -> Reply {
        let request: Request = try parse(call.type, payload, session)
        try call.applyWriteConcern(fields, policy)
        let durability: Durability = call.durability(try fields.durability(default: policy.durability))
        var found: Consumer?
        let (stored, lsn) = try consumers.table.change(
            request.name, in: request.database, isGranted: request.tenancy != nil, durability: durability
        ) { stored, owner throws(DocumentError) in
            found = nil
            if let stored, try isVisible(stored, hasDatabase: owner != nil, request.tenancy) { found = stored }
            if request.type == .dropConsumer { return found == nil ? stored : nil }
            let current: Consumer? = found ?? successor(of: stored, in: owner, request)
            return request.type == .createConsumer ? try open(current, request) : try advance(current, request)
        }
        let result: Consumer? = request.type == .dropConsumer ? nil : stored
        let (verb, isChanged): (String, Bool) =
            switch request.type {
            case .createConsumer: ("created", found == nil)
            case .dropConsumer: ("dropped", found != nil)
            default: ("advanced", found?.position != result?.position)
            }
        if let result, found == nil { consumers.add(result) }
        if isChanged, request.type == .dropConsumer { try consumers.refresh(at: lsn) }
        // The token at which a consumer is created comes back as it was, so a caller can compare the two.
        let isEcho: Bool =
            request.type == .createConsumer && isChanged && request.token?.scope == nil
            && request.token?.position == result?.position
        let position: MessagePackValue? = result.map { isEcho ? $0.position.token : .binary(token(of: $0)) }
        let entries: [MessagePackValue.Entry] =
            [.init("database", .string(request.database)), .init("name", .string(request.name)), .init(verb, .bool(isChanged))]
            + (position.map { [.init("resume_token", $0)] } ?? [])
        return Reply(.map(entries), committedAt: lsn)
    }

    func list(_ call: inout Call, _ session: Session) throws(DocumentError) -> Reply {
        _ = try fields.text(.database)
        let (database, lsn): (String, LSN) = (fields.requestedDatabase(session), try readPosition(&call))
        let (tenancy, exists): (DatabaseTenancy?, Bool) = (
            session.tenancy(of: database, changes.log), catalog.view.hasDatabase(database)
        )
        var visible: [Consumer] = []
        for each in try consumers.table.all(in: database, at: lsn) where try isVisible(each, hasDatabase: exists, tenancy) {
            visible.append(each)
        }
        let values: [MessagePackValue] = consumers.lags(of: visible).map { $0.value(token: token(of: $0.consumer)) }
        let response: MessagePackValue = [
            "database": .string(database), "consumers": .array(values), "count": .int(Int64(values.count)),
        ]
        return Reply(response, at: lsn, hold: lsn)
    }

    private func parse(_ type: MessageType, _ payload: Bytes, _ session: Session) throws(DocumentError) -> Request {
        _ = try fields.text(.database)
        guard let name = try fields.text(.name)?.text else { throw DocumentError(RequestFields.missing(.name)) }
        let (database, token): (String, ResumeToken.Content?) = (
            fields.requestedDatabase(session), try fields.resumeTokenContent()
        )
        let isLive: Bool = try fields.otherFlag("live", in: payload, of: type) ?? false
        if type == .advanceConsumer, (try fields.otherFlag("to_end", in: payload, of: type) ?? false) == (token != nil) {
            throw DocumentError.badField(.resumeAfter, "ADVANCE_CONSUMER needs either 'resume_after' or 'to_end'")
        }
        guard name != Consumer.moveName else {
            throw DocumentError.badField(.name, "The consumer '\(name)' belongs to a move: `nexadb move --abort` ends that")
        }
        return Request(
            type: type, database: database, name: name, token: token, isLive: isLive,
            tenancy: session.tenancy(of: database, changes.log))
    }

    // MARK: Whose it is

    /// A drop below cluster version 2.0 has not marked its consumers, so their position has to tell.
    private func isVisible(_ consumer: Consumer, hasDatabase: Bool, _ tenancy: DatabaseTenancy?) throws(DocumentError) -> Bool {
        guard consumer.isVisible(hasDatabase: hasDatabase, isRestricted: tenancy != nil, now: now) else { return false }
        guard let tenancy, consumer.position.log.record.lsn > 0, isLocal(consumer.position, of: consumer.database) else {
            return true
        }
        return try changes.log.searchPast(of: consumer.position, tenancy) == .clear
    }

    /// What a reopened consumer becomes in the database that has taken its name.
    private func successor(of stored: Consumer?, in owner: DatabaseEntry?, _ request: Request) -> Consumer? {
        guard let stored, let owner, stored.tenure == .reopened, request.tenancy == nil,
            !stored.isObsolete(hasDatabase: true, now: now), request.type == .advanceConsumer || request.token == nil
        else { return nil }
        let isLive: Bool = request.type == .createConsumer ? request.isLive : stored.isLive
        let start: StreamPosition = position(at: max(owner.namedAt, 1) - 1, of: request.database, isLive: isLive)
        return consumer(at: start, isLive: isLive, request)
    }

    // MARK: Changes

    private func open(_ current: Consumer?, _ request: Request) throws(DocumentError) -> Consumer {
        if var current {
            guard !request.isLive || current.isLive else {
                throw DocumentError(
                    .conflict,
                    "Consumer '\(request.name)' was created without 'live', and would skip the current matches: drop it first")
            }
            if current.tenure == .ended { current.tenure = .reopened }
            return current
        }
        // The consumer's own record follows this position, so a failover cannot lose only that.
        var start: StreamPosition =
            request.token?.position ?? position(at: engine.visibleLSN, of: request.database, isLive: request.isLive)
        if request.token != nil, isLocal(start, of: request.database) {
            try verify(start, of: request.database)
            try changes.log.checkRetained(start)
            if let tenancy = request.tenancy {
                start = try changes.log.enter(tenancy, from: start, past: try changes.log.searchPast(of: start, tenancy))
            }
        }
        return consumer(at: start, isLive: request.isLive, request)
    }

    private func advance(_ current: Consumer?, _ request: Request) throws(DocumentError) -> Consumer {
        guard var next = current else {
            throw DocumentError(
                .badRequest,
                "Consumer '\(request.name)' not found in database '\(request.database)': it was never created, or it or its "
                    + "database was dropped or renamed", details: [.init("field", "name")])
        }
        guard let token = request.token else {
            // A live query that skips changes has to read its matches again.
            next.position = position(at: engine.visibleLSN, of: request.database, isLive: next.isLive)
            return next
        }
        if isLocal(token.position, of: request.database) { try verify(token.position, of: request.database) }
        if storesScopes { next.scope = try next.scope.joining(token.scope ?? .undecided) }
        if next.position.precedes(token.position) { next.position = token.position }
        return next
    }

    // MARK: Positions

    private var now: Int64 { worker.store.clock.microseconds() }

    /// Below that version, a node could not read a token or an entry with a scope.
    private var storesScopes: Bool { catalog.clusterVersion.current >= .release20 }

    private func token(of consumer: Consumer) -> [UInt8] {
        // Former owners serve the earlier generations. Only a move below cluster version 2.0 has no secret.
        let isReadable: Bool =
            isLocal(consumer.position, of: consumer.database)
            || catalog.view.placement(of: consumer.database)?.sharedSecret.isEmpty == false
        let isScoped: Bool = consumer.scope != .undecided || (storesScopes && isReadable)
        return ResumeToken.encode(consumer.position, scope: isScoped ? consumer.scope : nil)
    }

    private func consumer(at position: StreamPosition, isLive: Bool, _ request: Request) -> Consumer {
        Consumer(database: request.database, name: request.name, position: position, isLive: isLive, updatedAt: now)
    }

    private func position(at lsn: LSN, of database: String, isLive: Bool) -> StreamPosition {
        StreamPosition(
            changes.log.position(at: lsn), scanKey: isLive ? [] : nil,
            generation: catalog.view.placement(of: database)?.generation ?? 0)
    }

    /// Only a former owner could check the position of an earlier generation.
    private func isLocal(_ position: StreamPosition, of database: String) -> Bool {
        position.generation >= catalog.view.placement(of: database)?.generation ?? 0
    }

    private func verify(_ position: StreamPosition, of database: String) throws(DocumentError) {
        try Placement.checkHistory(catalog.view.placement(of: database), of: database, generation: position.generation)
        _ = try changes.log.check(position.log, isToken: true)
        try changes.log.verify(position.log)
    }
}
