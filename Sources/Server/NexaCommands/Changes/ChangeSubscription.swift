import NexaAccess
import NexaDocumentModel
import NexaDocuments
import NexaResources
import NexaSystem
import NexaWire
import Synchronization

/// One subscription of a connection. Confined to its event loop.
package final class ChangeSubscription {
    /// The events of a turn need a claim if they have more bytes than this, which takes a large one
    /// among them.
    package static let unclaimedByteCountMax: Int = 2 * EventWriter.turnByteCount

    package var machine: SubscriptionMachine
    package let writer: EventWriter
    package let route: ChangeRoute
    /// The filter of a live query, as in the request.
    package let liveFilter: [UInt8]
    package let place: ChangeCounters.Place
    /// Exists while it is catching up.
    package var catchUp: CatchUp?
    /// A live query has had to give up a sort of its matches, and reads the rest in key order.
    package var avoidsSort: Bool = false
    /// Its place within `max_streams`.
    package var lease: TenantUsage.Lease?
    /// The buffer claim for the large events of its next turn, or for those that it holds.
    package var claim: BufferClaim?
    /// `authorize` has allowed its tenancy.
    private var isAuthorized: Bool = false

    package init(
        number: UInt64, requestID: UInt32?, _ request: SubscriptionRequest, route: ChangeRoute, session: Session,
        place: ChangeCounters.Place, node: NodeContext, now: UInt64
    ) {
        machine = SubscriptionMachine(
            request.position, trust: request.trust, heartbeatMilliseconds: request.heartbeatMilliseconds.map { UInt64($0) },
            now: now)
        var format = EventFormat(subscription: number, shape: request.shape, projection: request.projection)
        format.consumerScope = request.consumerScope
        writer = EventWriter(
            request.selector, format, showsBeforeImages: request.showsBeforeImages, requestID: requestID,
            visibility: session.visibility,
            compresses: session.features.contains(.lz4), frameByteCountMax: node.limits.frameByteCountMax)
        (self.route, liveFilter, self.place) = (route, request.liveFilter, place)
        writer.tenancy.withLock { $0 = request.tenancy }
    }

    package var number: UInt64 { writer.format.subscription }
    package var requestID: UInt32? { writer.requestID }
    package var scope: ChangeFilter { writer.selector.scope }
    /// Whom its buffers are charged to.
    package var database: String { writer.selector.scope.database ?? "" }

    /// Takes the current rights of its user. Returns false if it has to end.
    ///
    /// The rights of a restricted user end with the database, while the stream may still have events
    /// of it to send, and the drop itself. So it goes on to the end of its tenancy.
    package func authorize(_ session: Session, _ log: ChangeLog) -> Bool {
        let tenancy: DatabaseTenancy? = writer.tenancy.withLock { $0 }
        guard isAllowed(session) else { return isAuthorized && session.principal != nil && tenancy?.endLSN != nil }
        // With a right to its successor only, the names of its own database must stay visible.
        if !isAuthorized || tenancy?.endLSN == nil { writer.visibility.withLock { $0 = session.visibility } }
        let current: DatabaseTenancy? = session.tenancy(of: scope.database, log)
        if tenancy == nil || current == nil { writer.tenancy.withLock { $0 = current } }
        isAuthorized = true
        return true
    }

    /// It has sent all events of its tenancy. The next one needs `authorize`.
    package func renewTenancy(_ log: ChangeLog) {
        let next: DatabaseTenancy? = scope.database.map { DatabaseTenancy(of: $0, log.spaces) }
        writer.tenancy.withLock { $0 = next }
        isAuthorized = false
    }

    private func isAllowed(_ session: Session) -> Bool {
        if session.isUnlimited { return true }
        guard scope.database != nil || session.principal?.user.isRestricted == false else { return false }
        let needed: Scope =
            scope.database.map { name in scope.collection.map { .collection(name, $0) } ?? .database(name) } ?? .node
        return Authorization.decide(session.principal, .subscribeChanges, needs: MessageType.subscribeChanges.need, in: needed)
            == .allowed
    }

    /// Resizes `claim` for `byteCount` bytes of events. Returns false if there is no space.
    package static func cover(_ byteCount: Int, of database: String, by claim: inout BufferClaim?, in buffers: BufferBudget)
        -> Bool
    {
        guard byteCount > unclaimedByteCountMax else {
            claim = nil
            return true
        }
        if let claim { claim.resize(to: byteCount) } else { claim = buffers.claim(byteCount, for: .output, of: database) }
        return claim != nil
    }

    /// Writes the SUCCESS of its request.
    package func respond(applied: [String], to output: OutputBytes) {
        let names = ChangeOperations.names.filter { scope.operations.contains($0.operation) }
        let fields: [MessagePackValue.Entry] =
            [
                .init("subscribed", true), .init("database", scope.database.map { .string($0) } ?? .null),
                .init("collection", scope.collection.map { .string($0) } ?? .null),
                .init("operations", .array(names.map { .string("\($0.name)") })),
                .init("message", .string("Subscribed to change stream for \(scope.collection ?? "all collections")")),
            ] + (applied.isEmpty ? [] : [.init("applied", .array(applied.map { .string($0) }))])
        let mark = output.beginFrame(.success, requestID: requestID)
        output.writeMapHeader(fields.count + 4)
        for field in fields {
            field.key.encode(into: output)
            field.value.encode(into: output)
        }
        writer.format.appendPosition(machine.position, to: output)
        output.endFrame(mark)
    }

    /// The error that the client gets when the node ends the subscription.
    package func finalError(_ end: SubscriptionEnd) -> DocumentError {
        let text =
            switch end {
            case .slow: "the next events are no longer in the log: the client consumed events too slowly"
            case .historyChanged: "its position belongs to a history that was lost in a failover"
            case .shuttingDown: "the node is shutting down"
            case .stale: "this node no longer receives changes from the leader"
            case .forbidden: "its user no longer has read permission"
            case .logUnreadable: "the log could not be read"
            }
        return DocumentError(
            .subscriptionLost, "The subscription has ended: \(text)",
            details: [
                .init("reason", .string(end.rawValue)), .init("subscription", .uint(number)),
                .init("resume_token", writer.token(at: machine.position)),
                .init("retryable", .bool(end == .shuttingDown || end == .stale)),
            ])
    }
}
