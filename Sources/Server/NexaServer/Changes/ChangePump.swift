/// A connection's subscriptions: carries out what their `SubscriptionMachine`s decide. Confined to
/// the event loop.
///
/// Events are complete frames between responses. Without a request id, the client could not
/// distinguish them from the chunks of a stream that also has none, so they wait until that stream
/// ends, as does the ERROR that ends their subscription.
///
/// Backpressure: events are written only while the socket is writable and fewer than
/// `outputByteCountMax` bytes are queued, so a response never waits behind many events.

import NIOCore
import NexaCommands
import NexaDocumentModel
import NexaDocuments
import NexaResources
import NexaSettings
import NexaSystem
import NexaWire

final class ChangePump {
    private static let outputByteCountMax: Int = 64 << 10
    /// After this long without an event, a blocked subscription gives up its file and its snapshot.
    private static let stalledMilliseconds: UInt64 = 10_000

    /// It owns this object, and ends all subscriptions before it is released.
    unowned let connection: ConnectionHandler
    private(set) var subscriptions: [ChangeSubscription] = []
    private var nextNumber: UInt64 = 1
    /// The `Catalog.usersVersion` at which they were last authorized; 0: they have to be again.
    var usersVersion: UInt64 = 0
    /// The ERROR of the subscription without a request id, until the open stream has ended.
    private var pendingError: DocumentError?
    /// It is in the queue of its `ChangeScheduler`.
    var isScheduled = false
    /// Its events wait for the pace, and the connection's next requests wait for its turn. Without
    /// this backpressure, a client's writes would outrun their own events.
    private(set) var holdsInput: Bool = false

    private var inPoolCount: Int = 0

    /// Whether its loop will call it again, even if it has no subscriptions.
    var isBusy: Bool { isScheduled || inPoolCount > 0 }

    init(_ connection: ConnectionHandler) { self.connection = connection }

    private var loop: LoopContext { connection.loop }
    private var feed: ChangeFeed { connection.loop.node.changes }
    private var output: OutputBytes { connection.machine.responses.bytes }

    // MARK: Requests

    func subscribe(_ request: SubscriptionRequest, requestID: UInt32?) {
        let node: NodeContext = loop.node
        if requestID == nil { remove { $0.requestID == nil } }
        let lease: TenantUsage.Lease?
        let place: ChangeCounters.Place
        do throws(DocumentError) {
            guard case let countMax = node.configuration.subscriptionCountMax, subscriptions.count < countMax else {
                throw DocumentError(
                    .overloaded,
                    "A connection has at most \(node.configuration.subscriptionCountMax) subscriptions (max-subscriptions)")
            }
            lease = try node.tenants.takeStream(connection.session, in: request.database)
            place = try feed.counters.admit(
                byteCount: request.byteCount, of: node.tenants.tenant(of: connection.session, in: request.database),
                countMax: node.configuration.nodeSubscriptionCountMax
            ) { [home = TaskHome(handler: connection, loop: loop), number = nextNumber] in
                home.eventLoop.execute { home.handler.value.changes?.displace(number) }
            }
        } catch {
            return connection.refuse(error, requestID: requestID)
        }
        let subscription = ChangeSubscription(
            number: nextNumber, requestID: requestID, request, route: feed.join(request.selector.interest, on: loop.port),
            session: connection.session, place: place, node: node, now: loop.now)
        subscription.route.listeners[ObjectIdentifier(subscription)] = { [self] in
            subscription.machine.wake()
            loop.changes.schedule(self)
        }
        subscription.lease = lease
        subscriptions.append(subscription)
        (nextNumber, usersVersion) = (nextNumber + 1, 0)
        loop.metrics.add(to: .subscriptionsOpened)
        subscription.respond(applied: request.applied, to: output)
    }

    func unsubscribe(_ target: SubscriptionTarget, requestID: UInt32?) {
        // Ending all subscriptions, or those of a scope, succeeds even if there are none.
        var isFound = true
        switch target {
        case .number(let number): isFound = remove { $0.number == number }
        case .scope(let database, let collection):
            remove {
                (database == nil || $0.scope.database == database) && (collection == nil || $0.scope.collection == collection)
            }
        }
        let mark = output.beginFrame(.success, requestID: requestID)
        MessagePackValue.map([.init("unsubscribed", .bool(isFound)), .init("message", "Unsubscribed from change stream")])
            .encode(into: output)
        output.endFrame(mark)
    }

    /// Handles a CANCEL of the request that started a subscription. Returns false if there is none.
    func cancel(requestID: UInt32) -> Bool {
        guard let subscription = subscriptions.first(where: { $0.requestID == requestID }) else { return false }
        end(subscription, with: DocumentError(.cancelled, "The subscription was cancelled"))
        return true
    }

    // MARK: Ends

    /// Ends subscriptions without a message. Returns whether there were any.
    @discardableResult
    func remove(where isNamed: (ChangeSubscription) -> Bool = { _ in true }) -> Bool {
        let named: [ChangeSubscription] = subscriptions.filter(isNamed)
        for subscription in named {
            if subscription.machine.state == .inPool { subscription.catchUp?.context.cancel() } else { release(subscription) }
            subscription.machine.end()
            (subscription.claim, subscription.lease) = (nil, nil)
            subscription.route.listeners[ObjectIdentifier(subscription)] = nil
            feed.leave(subscription.route)
            feed.counters.leave(subscription.place)
        }
        subscriptions.removeAll { $0.machine.state == .ended }
        return !named.isEmpty
    }

    func endAll(_ reason: SubscriptionEnd) { for subscription in subscriptions { end(subscription, reason) } }

    /// Another tenant has taken its place.
    private func displace(_ number: UInt64) {
        guard let subscription = subscriptions.first(where: { $0.number == number }) else { return }
        let message: String =
            "The subscription was ended: its database or user had most of the node's subscriptions, "
            + "and another needed room (max-node-subscriptions or memory)"
        end(subscription, with: DocumentError(.overloaded, message))
        connection.flushEvents()
    }

    private func end(_ subscription: ChangeSubscription, _ reason: SubscriptionEnd) {
        feed.counters.count(reason)
        end(subscription, with: subscription.finalError(reason))
    }

    private func end(_ subscription: ChangeSubscription, with error: DocumentError) {
        remove { $0 === subscription }
        if mayWrite(subscription) { connection.refuse(error, requestID: subscription.requestID) } else { pendingError = error }
    }

    /// Sends the ERROR that had to wait for the end of a stream, if that stream has ended.
    func sendPendingError() {
        if !connection.machine.isHeldByStream, let error = pendingError.take() { connection.refuse(error, requestID: nil) }
    }

    /// The pool destroys what a subscription has used to catch up, which may close large files.
    private func release(_ subscription: ChangeSubscription) {
        guard let catchUp = subscription.catchUp.take() else { return }
        _ = loop.pools.work.submit { _ in withExtendedLifetime(catchUp) {} }
    }

    // MARK: Events

    private var hasWork: Bool { subscriptions.contains { $0.machine.state != .idle } && connection.machine.phase == .open }

    /// Pumps now if the loop has time for it, and otherwise after the other connections. One sync can
    /// release the responses of many connections, each with events of all their writes.
    func pumpInTurn() {
        guard hasWork else { return }
        let now: UInt64 = MonotonicClock.nanoseconds()
        if loop.eventLoop.bulk.allowsWork(at: now) { return loop.eventLoop.chargeAsBulk(pump) }
        if loop.eventLoop.bulk.pause(at: now) > 0 { holdsInput = true }
        loop.changes.schedule(self)
    }

    /// Called by the `ChangeScheduler`.
    func takeTurn() {
        isScheduled = false
        pump()
        if exchange(&holdsInput, with: false), connection.machine.phase != .closed { connection.readOn() }
    }

    /// Gives each subscription one turn, and flushes the events.
    func pump() {
        guard hasWork else { return }
        let before: Int = output.byteCount
        // Read first: a revocation is in the catalog before any later record is committed.
        let committed: LSN = feed.shownLSN
        guard checkAccess() else { return }
        for subscription in subscriptions where subscription.claim?.isPending != true { step(subscription, committed) }
        if output.byteCount > before { connection.flushEvents() }
        let hasMore: Bool = subscriptions.contains { $0.machine.state == .ready && $0.claim?.isPending != true && canSend($0) }
        if hasMore { loop.changes.schedule(self) }
    }

    private func step(_ subscription: ChangeSubscription, _ committed: LSN) {
        let action = subscription.machine.poll(canSend: canSend(subscription), committed: committed, hasRecord: feed.log.has)
        perform(action, subscription)
        // A claim that cannot be used now is released, and its events are regenerated later.
        guard action == .none, subscription.claim != nil, subscription.machine.state != .holding || connection.buffers.isTight
        else { return }
        if subscription.machine.state == .holding {
            subscription.machine.dropHeld()
            release(subscription)
        }
        subscription.claim = nil
    }

    private func perform(_ action: SubscriptionMachine.Action, _ subscription: ChangeSubscription) {
        switch action {
        case .none: break
        case .emit: emit(subscription)
        case .offload: offload(subscription)
        case .deliver:
            let catchUp: CatchUp = subscription.catchUp!
            let (turn, byteCount): (StreamTurn, Int) = (catchUp.turn, catchUp.output.byteCount)
            output.append(draining: catchUp.output)
            if case .caughtUp = turn.outcome { subscription.catchUp = nil }
            sent(turn, byteCount: byteCount, subscription)
        case .wake(let lsn): feed.wake(subscription.route, at: lsn)
        case .heartbeat: subscription.writer.write(marker: "heartbeat", at: subscription.machine.position, to: output)
        case .end(let reason): end(subscription, reason)
        case .fail:
            let message: String = "The log could not be written, so the initial matches of a live query cannot be committed"
            end(subscription, with: DocumentError(.storageFailed, message))
        }
    }

    private func emit(_ subscription: ChangeSubscription) {
        let position: StreamPosition = subscription.machine.position
        guard let backlog = feed.backlog(of: subscription.route, from: position.log.nextLSN) else {
            return subscription.machine.fellBehind()
        }
        // The backlog may be newer than the last check.
        guard isAccessCurrent else { return }
        let start: Int = output.byteCount
        let turn: StreamTurn = subscription.writer.write(backlog, from: position, to: output)
        let byteCount: Int = output.byteCount - start
        if ChangeSubscription.cover(byteCount, of: subscription.database, by: &subscription.claim, in: connection.buffers) {
            return sent(turn, byteCount: byteCount, subscription)
        }
        output.truncate(to: start)
        subscription.claim = connection.awaitBuffer(byteCount, for: .output, of: subscription.database)
        connection.updateAccount()
    }

    private func sent(_ turn: StreamTurn, byteCount: Int, _ subscription: ChangeSubscription) {
        connection.adopt(subscription.claim.take())
        loop.metrics.add(turn.eventCount, to: .changeEvents)
        loop.metrics.add(byteCount, to: .changeBytes)
        perform(subscription.machine.sent(turn, now: loop.now), subscription)
        if case .failed(let error) = turn.outcome { end(subscription, with: error) }
        if case .tenancyEnded = turn.outcome {
            release(subscription)
            subscription.renewTenancy(feed.log)
            usersVersion = 0
        }
    }

    private func canSend(_ subscription: ChangeSubscription) -> Bool {
        // A write in the pool may have committed already. Its client gets the response before the
        // event.
        if connection.tasks.contains(where: { $0.state.mayHaveResult && $0.type.isWrite }) { return false }
        return connection.canSend && connection.machine.responses.byteCount < Self.outputByteCountMax && mayWrite(subscription)
    }

    private func mayWrite(_ subscription: ChangeSubscription) -> Bool {
        subscription.requestID != nil || !connection.machine.isHeldByStream
    }

    // MARK: Catching up

    private func offload(_ subscription: ChangeSubscription) {
        let machine: SubscriptionMachine = subscription.machine
        let catchUp: CatchUp = subscription.catchUp ?? CatchUp(subscription, feed)
        subscription.catchUp = catchUp
        loop.metrics.add(to: .jobs)
        let home = NIOLoopBound((connection: connection, subscription: subscription), eventLoop: loop.eventLoop)
        let job = CatchUpJob(
            catchUp: catchUp, start: machine.position, verifies: machine.trust == .placed, pool: loop.pools.work
        ) { [eventLoop = loop.eventLoop] claim, missing in
            eventLoop.execute { home.value.connection.changes?.returned(home.value.subscription, claim, missing: missing) }
        }
        if job.submit(claim: subscription.claim.take()) {
            inPoolCount += 1
        } else {
            subscription.machine.returned(hasEvents: false)
        }
    }

    /// `missing`: the events were dropped, and need this much buffer space.
    private func returned(_ subscription: ChangeSubscription, _ claim: BufferClaim?, missing: Int?) {
        inPoolCount -= 1
        subscription.machine.returned(hasEvents: missing == nil)
        guard subscription.machine.state != .ended else { return release(subscription) }
        subscription.claim = missing.map { connection.awaitBuffer($0, for: .output, of: subscription.database) } ?? claim
        pumpInTurn()
    }

    /// Takes back what a subscription holds while it waits for its client: at once if others wait for
    /// work memory. It needs only its position to go on. A sort is not repeated, which bounds the cost
    /// of a live query to one more scan.
    private func relieve(_ subscription: ChangeSubscription, _ now: UInt64) {
        let machine: SubscriptionMachine = subscription.machine
        guard machine.state != .inPool, let catchUp = subscription.catchUp else { return }
        let isInTheWay: Bool = catchUp.holdsWorkMemory && loop.node.store.memory.isContended
        guard isInTheWay || now &- machine.sentAt >= Self.stalledMilliseconds else { return }
        if catchUp.holdsSort { subscription.avoidsSort = true }
        if machine.state == .holding { subscription.machine.dropHeld() }
        release(subscription)
    }

    // MARK: Access

    private var isAccessCurrent: Bool { usersVersion == loop.node.store.catalog.usersVersion }

    /// Ends the subscriptions that this connection's user is no longer authorized to read. Returns
    /// false while the user is not known.
    private func checkAccess() -> Bool {
        if isAccessCurrent { return true }
        // The user may be logging in, or changing their own password (see `passwordChanged`).
        if connection.logIn != nil || connection.tasks.contains(where: { ConnectionHandler.changesAccount($0.type) }) {
            return false
        }
        usersVersion = loop.node.store.catalog.usersVersion
        connection.session.refresh(loop.node.authenticator)
        for subscription in subscriptions where !subscription.authorize(connection.session, feed.log) {
            end(subscription, .forbidden)
        }
        return true
    }

    // MARK: Time

    /// Moves idle subscriptions over the records that did not concern them, and sends heartbeats.
    func tick(_ now: UInt64) {
        guard !subscriptions.isEmpty, connection.machine.phase == .open else { return }
        let facts: ChangeScheduler.Facts = loop.changes.facts()
        for subscription in subscriptions where subscription.machine.canAdvance(committed: facts.committed) || !isAccessCurrent {
            subscription.machine.wake()
        }
        if !isScheduled { pump() }
        for subscription in subscriptions {
            let (machine, canSend): (SubscriptionMachine, Bool) = (subscription.machine, canSend(subscription))
            if machine.state != .idle { loop.changes.noteBehind(machine.position.log.nextLSN) }
            if !canSend || subscription.claim?.isPending == true { relieve(subscription, now) }
            perform(
                subscription.machine.tick(
                    now, canSend: canSend, committed: facts.committed, oldestLSN: facts.oldestLSN, isStale: facts.isStale),
                subscription)
            if loop.node.logHasFailed { perform(subscription.machine.logFailed(isStale: facts.isStale), subscription) }
        }
        connection.flushEvents()
    }
}
