import NexaAccess
import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaSystem
import NexaWire

/// A subscription that can begin.
package struct SubscriptionRequest {
    package let selector: ChangeSelector
    let projection: Projection?
    let shape: DocumentShape
    let showsBeforeImages: Bool
    let liveFilter: [UInt8]
    /// Position up to which the client knows all changes.
    let position: StreamPosition
    let trust: SubscriptionMachine.Trust
    /// Set for a restricted user.
    let tenancy: DatabaseTenancy?
    /// Set if the position is a consumer's.
    let consumerScope: ConsumerScope?
    let heartbeatMilliseconds: Int?
    /// The options of the request that select or shape events, which the response confirms.
    package let applied: [String]
    /// The memory of the idle subscription and its route.
    package let byteCount: Int

    /// Nil: all.
    package var database: String? { selector.scope.database }
}

/// Which subscriptions an UNSUBSCRIBE_CHANGES names.
package enum SubscriptionTarget: Equatable, Sendable {
    case number(UInt64)
    /// Nil: any.
    case scope(database: String?, collection: String?)
}

/// Parses and validates SUBSCRIBE_CHANGES and UNSUBSCRIBE_CHANGES. The connection carries them out.
struct SubscriptionCommands {
    let changes: ChangeFeed
    let catalog: Catalog
    let engine: Engine
    let fields: RequestFields

    /// Of a subscription and its route, without filters.
    private static let baseByteCount: Int = 1 << 10

    func subscribe(_ payload: Bytes, _ session: Session) throws(DocumentError) -> Outcome {
        var shape = session.dialect.shape
        // Events have whole documents, with the vector unless the client does not want it.
        shape.remove(.dropsVector)
        if fields.has(.includeVector), try fields.flag(.includeVector) == false { shape.insert(.dropsVector) }
        let heartbeat = try fields.count(.heartbeatMilliseconds)
        let isLive: Bool = try fields.otherFlag("live", in: payload, of: .subscribeChanges) ?? false
        let scope: ChangeFilter = try changeFilter(session)
        let tenancy: DatabaseTenancy? = session.tenancy(of: scope.database, changes.log)
        let (position, trust) = try start(in: scope.database, within: tenancy, isLive: isLive)
        let consumerScope: ConsumerScope? = try fields.resumeTokenContent()?.scope?.joining(
            ConsumerScope(database: scope.database, collection: scope.collection))
        let (filterBytes, projectionBytes): (Bytes?, Bytes?) = (try fields.mapBytes(.filters), fields.raw(.projection))
        let eventBytes: Bytes? = fields.other("event_filters", in: payload, of: .subscribeChanges)
        if eventBytes?.isMap == false {
            throw DocumentError(.badRequest, "'event_filters' must be a map", details: [.init("field", "event_filters")])
        }
        let filter: CompiledFilter? = try Self.compile(filterBytes, on: FilterSubject(documents: shape))
        let eventFilter: CompiledFilter? = try Self.compile(
            eventBytes, on: FilterSubject(times: .named(FilterSubject.storedTimeNames)))
        let selector = ChangeSelector(scope, filter: filter, eventFilter: eventFilter, isLive: isLive)
        try check(
            selector, hasEventFilter: eventBytes != nil, isPlaced: trust != .ahead,
            isNew: !fields.has(.resumeAfter))
        let projection: Projection? = try Projection.compile(projectionBytes ?? .none, shape: shape, filter: .none)
        if projection?.hasOperators == true {
            throw DocumentError.badField(.projection, "The 'projection' of a change stream takes no $slice, $elemMatch or $")
        }
        let options: [(String, Bytes?)] = [
            ("filters", filterBytes), ("event_filters", eventBytes), ("projection", projectionBytes),
        ]
        return .subscribe(
            SubscriptionRequest(
                selector: selector, projection: projection, shape: shape,
                showsBeforeImages: try fields.otherFlag("before_images", in: payload, of: .subscribeChanges) ?? true,
                liveFilter: isLive ? Array(filterBytes ?? .none) : [], position: position, trust: trust, tenancy: tenancy,
                consumerScope: consumerScope, heartbeatMilliseconds: heartbeat == 0 ? nil : heartbeat,
                applied: options.filter { $0.1 != nil }.map(\.0) + (isLive ? ["live"] : []),
                byteCount: Self.baseByteCount + 2 * ((filter?.byteCount ?? 0) + (eventFilter?.byteCount ?? 0))
                    + 32 * (projectionBytes?.count ?? 0)))
    }

    /// `$text`, `$expr` and `$near` need an index, a clock or an order, and are refused.
    private static func compile(_ bytes: Bytes?, on subject: FilterSubject) throws(DocumentError) -> CompiledFilter? {
        guard let bytes else { return nil }
        var subject: FilterSubject = subject
        subject.geo = .regions
        do throws(DocumentError) {
            let filter: CompiledFilter = try CompiledFilter.compile(bytes, on: subject, limits: FilterLimits(mayBlock: false))
            guard filter.computedFields.contains(.revision) else { return filter }
        } catch {
            throw error.isDeferral
                ? DocumentError(.badFilter, "Bad filter: it is too costly to compile for a change stream") : error
        }
        throw DocumentError(.badFilter, "Bad filter: a change stream cannot filter on '_rev'", details: [.init("path", "_rev")])
    }

    /// `isPlaced`: the catalog of this node is at least as new as the start of the stream. Otherwise
    /// the first change without a before-image ends it.
    private func check(_ selector: ChangeSelector, hasEventFilter: Bool, isPlaced: Bool, isNew: Bool) throws(DocumentError) {
        if selector.isLive, selector.scope.collection == nil {
            throw DocumentError.badField(.collection, "A live query needs a 'collection'")
        }
        if selector.isLive, hasEventFilter || selector.scope.operations != .all {
            throw DocumentError(
                .badRequest, "A live query reports every change of its result: it takes no 'operations' or 'event_filters'",
                details: [.init("field", "live")])
        }
        guard !selector.needingImages.isEmpty else { return }
        guard let database = selector.scope.database, let name = selector.scope.collection else {
            throw DocumentError.badField(.filters, "'filters' need a 'collection', or 'operations' without \"delete\"")
        }
        let collection: Collection? = catalog.view.collection(database: database, name: name)
        // A stream that resumes may have the drop of its collection ahead of it.
        guard isPlaced, collection.map({ !$0.hasBeforeImages }) ?? isNew else { return }
        throw ChangeSelector.missingImages(
            CollectionName(database: database, collection: name), exists: collection != nil, isLive: selector.isLive)
    }

    func unsubscribe() throws(DocumentError) -> Outcome {
        if let number = try fields.count(.subscription) { return .unsubscribe(.number(UInt64(number))) }
        let collection: String? = try fields.text(.collection).map { String(decoding: $0, as: UTF8.self) }
        let database: String? = try fields.text(.database).flatMap { $0.isEmpty ? nil : String(decoding: $0, as: UTF8.self) }
        return .unsubscribe(.scope(database: database, collection: collection))
    }

    func changeFilter(_ session: Session) throws(DocumentError) -> ChangeFilter {
        var filter = ChangeFilter()
        if let name = try fields.text(.collection), !name.isEmpty {
            guard NameRules.isValidName(name) else { throw DocumentError.badName("collection") }
            filter.collection = String(decoding: name, as: UTF8.self)
        }
        if let name = try fields.text(.database), !name.isEmpty {
            guard NameRules.isValidName(name) else { throw DocumentError.badName("database") }
            filter.database = String(decoding: name, as: UTF8.self)
        } else if filter.collection != nil || !session.database.isEmpty || session.principal?.user.isRestricted == true {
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

    private func start(in database: String?, within tenancy: DatabaseTenancy?, isLive: Bool) throws(DocumentError)
        -> (StreamPosition, SubscriptionMachine.Trust)
    {
        let (log, after): (ChangeLog, LogPosition?) = (changes.log, try fields.token())
        let token: StreamPosition? = try fields.resumeToken()
        if token != nil, after != nil { throw DocumentError.badField(.resumeAfter, "'resume_after' cannot be used with 'after'") }
        if token?.scanKey != nil, !isLive {
            throw DocumentError.badField(.resumeAfter, "'resume_after' is the token of a live query, and needs 'live'")
        }
        // A node of a cluster that has just started does not know yet what is committed. The subscription then begins at the
        // visible position, and its events wait until that is committed.
        let committed: LSN = log.committedLSN
        var first: LSN = committed > 0 ? committed : engine.visibleLSN
        // Read after the position, so that no stream begins beyond a release without noticing it.
        let placement: Placement? = database.flatMap(catalog.view.placement)
        if let token {
            if let tenancy { try placement?.checkTenancy(of: tenancy.database, generation: token.generation) }
            try Placement.checkHistory(placement, of: database ?? "", generation: token.generation)
        } else if let placement, let database {
            guard placement.servesReads else { throw placement.redirect(database) }
            if placement.phase == .fenced { first = min(first, placement.lsn) }
            if placement.phase != .owner, let after, after.lsn > first {
                throw DocumentError(
                    .staleRead, "The database is being moved, and may have been released before the position 'after'",
                    details: [.init("retryable", .bool(true))])
            }
        }
        func position(_ log: ChangePosition) -> StreamPosition {
            StreamPosition(log, scanKey: isLive ? [] : nil, generation: placement?.generation ?? 0)
        }
        guard var asked = token ?? after.map({ position(ChangePosition($0)) }) else {
            // What precedes the arrival of a database is its import.
            first = max(first, placement.flatMap { $0.owned[$0.generation] } ?? 0)
            return (position(log.position(at: first)), first <= committed ? .verified : .ahead)
        }
        if let tenancy, let lsn = asked.neededLSN { asked = try log.enter(tenancy, from: asked, past: tenancy.past(from: lsn)) }
        try log.checkRetained(asked)
        return (asked, try log.check(asked.log, isToken: token != nil) ? .placed : .ahead)
    }
}

extension Session {
    /// What bounds its stream of a database. Nil if its rights cover every database that has had the name.
    package func tenancy(of database: String?, _ log: ChangeLog) -> DatabaseTenancy? {
        guard let database, case .only = visibility else { return nil }
        return DatabaseTenancy(of: database, log.spaces)
    }
}

extension RequestFields {
    func resumeToken() throws(DocumentError) -> StreamPosition? { try resumeTokenContent()?.position }

    func resumeTokenContent() throws(DocumentError) -> ResumeToken.Content? {
        guard let raw = raw(.resumeAfter) else { return nil }
        var reader = MessagePackReader(raw)
        guard let bytes = try? reader.readBinBytes(), let content = ResumeToken.content(bytes) else {
            throw DocumentError.badField(
                .resumeAfter, "'resume_after' must be a resume_token that NexaDB has returned, unchanged")
        }
        return content
    }
}
