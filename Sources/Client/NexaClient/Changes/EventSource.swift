import NIOCore
import NexaRouting
import NexaWire
import Synchronization

/// Joins successive subscriptions into one sequence of events. Used by one task at a time, as iterators are (hence
/// `@unchecked Sendable`: it may move to another task with its iterator, but is never shared).
final class EventSource: @unchecked Sendable {
    private struct Subscription: Sendable {
        let connection: Connection
        let stream: AnswerStream
        let ticket: UInt64
        /// The node's number for the subscription; nil until the node has confirmed it.
        var number: DocumentValue?
    }

    private let client: NexaClient
    private let database: String?
    private let collection: String?
    private let options: WatchOptions
    private var resumeAfter: ResumeToken?
    /// The cluster that has the next events, which may be a former owner of the database.
    private var cluster: Topology
    /// The redirects since the last subscription that was accepted, and their time limit.
    private var redirects: (pace: Redirects, deadline: UInt64)?
    private var subscription: Subscription? {
        didSet {
            oldValue?.connection.subscriptionCount.subtract(1, ordering: .relaxed)
            subscription?.connection.subscriptionCount.add(1, ordering: .relaxed)
        }
    }
    /// Set by the first subscription, if the options name one.
    private(set) var consumer: ConsumerPosition?
    private var failureCount = 0
    /// The time limit of opening the stream. It starts with the first read, and is `.max` once a node
    /// has confirmed a subscription.
    private lazy var openDeadline: UInt64 = client.deadlineFromNow
    /// Why the last attempt to subscribe failed.
    private var lastError: NexaError?
    /// The last node had stopped receiving changes. The read preference might select it again.
    private var wasStale = false
    /// From HISTORY_LOST to the next subscription: that error, and the nodes asked.
    private var historyLost: NexaError?
    private var asked: Set<HostAddress> = []
    /// During that time, a full connection is retried only up to this `failureCount`.
    private static let fullFailuresMax = 8

    init(client: NexaClient, database: String?, collection: String?, options: WatchOptions) {
        self.client = client
        self.database = database
        self.collection = collection
        self.options = options
        resumeAfter = options.resumeAfter
        cluster = client.router.owner(of: database)
    }

    deinit { leave() }

    /// The next CHANGE_EVENT; nil when the task was cancelled, and with `stopsWhenOpen` as soon as a
    /// node has confirmed the subscription.
    func next(stopsWhenOpen: Bool = false) async throws(NexaError) -> Reply? {
        while !Task.isCancelled {
            if stopsWhenOpen, subscription?.number != nil { return nil }
            guard let current = subscription else {
                try await subscribe()
                continue
            }
            switch try await nextFrame(of: current) {
            case .reply(let reply):
                if let event = try await take(reply) { return event }
            case .end(let error):
                leave()
                // The connection is lost, or events were dropped. The new subscription delivers again whatever the reader has
                // not received.
                if current.stream.isOverflowing { continue }
                switch error?.kind {
                case .cancelled: return nil
                case .connection: try await rest(after: error)
                case _ where historyLost != nil: continue
                default: throw error ?? NexaError(.protocolViolation, "A subscription ended unexpectedly")
                }
            }
        }
        leave()
        return nil
    }

    /// Waits for a frame; while the stream is being opened, only up to `openDeadline`.
    private func nextFrame(of current: Subscription) async throws(NexaError) -> AnswerStream.Element {
        guard openDeadline != .max else { return await current.stream.next() }
        let waiter: Task<AnswerStream.Element, Never> = Task { await current.stream.next() }
        let timer: Scheduled<Void> = current.connection.loop.scheduleTask(deadline: .uptimeNanoseconds(openDeadline)) {
            waiter.cancel()
        }
        defer { timer.cancel() }
        let element: AnswerStream.Element = await withTaskCancellationHandler {
            await waiter.value
        } onCancel: {
            waiter.cancel()
        }
        guard case .end(let error?) = element, error.kind == .cancelled, !Task.isCancelled else { return element }
        leave()
        throw notOpened
    }

    private var notOpened: NexaError {
        NexaError(.timeout, "The change stream was not opened in time" + (lastError.map { ": \($0.message)" } ?? ""))
    }

    /// Handles one frame of the subscription; answers it if it is an event for the reader.
    private func take(_ reply: Reply) async throws(NexaError) -> Reply? {
        let document = try reply.document()
        // The token of HISTORY_LOST is the node's oldest position, which would skip events.
        let isHistoryLost = reply.type == .error && document["code"]?.stringValue == "HISTORY_LOST"
        if !isHistoryLost, let token = document["resume_token"]?.binaryValue { resumeAfter = ResumeToken(bytes: token) }
        switch reply.type {
        case .changeEvent:
            failureCount = 0
            let isHeartbeat = document["operationType"]?.stringValue == "heartbeat"
            if let resumeAfter { consumer?.received(resumeAfter, isHeartbeat: isHeartbeat) }
            return isHeartbeat ? nil : reply
        case .success:
            subscription?.number = document["subscription"]
            (historyLost, asked, redirects) = (nil, [], nil)
            openDeadline = .max
            return nil
        case .error:
            // ERROR is the last frame: the node has ended the subscription, so no UNSUBSCRIBE_CHANGES is sent.
            let connection = subscription?.connection
            subscription = nil
            let refusal = NexaError(refusal: document)
            wasStale = document["reason"]?.stringValue == "stale"
            switch refusal.code {
            case "MOVED":
                // With a token it ends a stream, which may lag behind later moves.
                guard let next = client.router.learn(refusal, from: document["resume_token"] == nil ? connection?.host : nil)
                else {
                    throw refusal
                }
                (cluster, historyLost, asked) = (next, nil, [])
                var (pace, deadline): (Redirects, UInt64) =
                    redirects.take() ?? (Redirects(), min(openDeadline, client.deadlineFromNow))
                try await pace.wait(after: refusal, deadline: deadline)
                redirects = (pace, deadline)
                return nil
            case "HISTORY_LOST":
                guard let connection else { throw refusal }
                asked.insert(connection.host)
                if exchange(&historyLost, with: refusal) == nil {
                    failureCount = 0
                    // A new client may not have heard of the other members yet.
                    await cluster.check(connection)
                }
                return nil
            case _ where Self.isResumed(after: refusal):
                if refusal.code == "NOT_LEADER", let connection {
                    cluster.isNotLeader(connection.host, leader: refusal.leaderHint)
                }
                // The node has refused the subscription: its connection may have as many as one connection can have.
                if refusal.code == "OVERLOADED", let connection {
                    cluster.widen(connection.host)
                    let mayBeFull = connection.subscriptionCount.load(ordering: .relaxed) > 0
                    if mayBeFull, failureCount < Self.fullFailuresMax { asked.remove(connection.host) }
                }
                try await rest(after: refusal)
                return nil
            case "UNAUTHENTICATED" where client.configuration.hasCredentials:
                // If the credentials are wrong, the next subscription finds no connection and throws.
                if let connection { cluster.logInAgain(connection) }
                try await rest(after: refusal)
                return nil
            case _ where historyLost != nil: return nil
            default: throw refusal
            }
        default: throw NexaError(.protocolViolation, "\(reply.type.name) is not an event")
        }
    }

    /// A program's stream waits for a single node as it does for a cluster.
    private static func isResumed(after refusal: NexaError) -> Bool {
        let cause: FailureClass = FailureClass(code: refusal.code, message: refusal.message)
        return cause != .unauthenticated && RetryPolicy.changeStream.retryCountMax(cause, isWrite: false, isClustered: true) > 0
    }

    private func subscribe() async throws(NexaError) {
        guard client.scope == nil else { throw .unsupportedInTransaction("A change stream") }
        guard NIODeadline.now().uptimeNanoseconds < openDeadline else { throw notOpened }
        if consumer == nil, let name = options.consumer {
            guard resumeAfter == nil else { throw NexaError(.validation, "'consumer' and 'resumeAfter' exclude each other") }
            resumeAfter = try await client.createConsumer(name, database: database, isLive: options.isLive)
            consumer = ConsumerPosition(client, name, database: database)
        }
        let preference = exchange(&wasStale, with: false) ? .primaryPreferred : client.configuration.readPreference
        let connection: Connection
        if let historyLost {
            guard let other = try await cluster.acquire(otherThan: &asked) else { throw historyLost }
            asked.insert(other.host)
            connection = other
        } else {
            do throws(NexaError) {
                connection = try await client.router.acquire(
                    .read(preference), on: cluster, deadline: min(openDeadline, client.deadlineFromNow))
            } catch {
                guard case .none = redirects, client.router.fallsBack(from: cluster, after: error, deadline: openDeadline) else {
                    throw error
                }
                cluster = client.router.configured
                return
            }
        }
        let request = Request.subscribeChanges(
            database: database, collection: collection, operations: options.operations.map { .array($0.map { .string($0) }) },
            resumeAfter: resumeAfter?.bytes, heartbeatMilliseconds: 10_000, filters: options.filter ?? [:],
            eventFilters: options.eventFilter ?? [:], projection: options.projection.map(DocumentValue.document),
            beforeImages: options.beforeImages, live: options.isLive ? true : nil)
        let stream = AnswerStream(subscriptionByteCountMax: options.bufferByteCount)
        let ticket = connection.nextTicket()
        if let refusal = connection.open(stream, request, Attempt(), StandingFields(), ticket: ticket, deadline: .max) {
            // The connection ended before it accepted the request.
            guard refusal.kind == .connection else { throw refusal }
            return try await rest(after: refusal)
        }
        subscription = Subscription(connection: connection, stream: stream, ticket: ticket)
    }

    /// Waits before the next attempt, so that subscriptions that fail at once do not cause a busy loop.
    private func rest(after error: NexaError?) async throws(NexaError) {
        failureCount += 1
        lastError = error
        let delay = BackOff.connecting.delay(failures: failureCount, random: .random(in: 0..<1))
        let left: UInt64 = openDeadline - min(openDeadline, NIODeadline.now().uptimeNanoseconds)
        do { try await Task.sleep(for: min(delay, .nanoseconds(Int64(clamping: left)))) } catch { throw .cancelled }
    }

    /// Ends the subscription on the node, in the background. Its slot in the connection is free after the node's confirmation.
    private func leave() {
        guard let subscription else { return }
        self.subscription = nil
        Task {
            let (connection, stream) = (subscription.connection, subscription.stream)
            var number = subscription.number
            while number == nil {
                // The node has not confirmed the subscription yet, and UNSUBSCRIBE_CHANGES needs its number: wait for it.
                guard case .reply(let reply) = await stream.next(), reply.type == .success else { break }
                number = (try? reply.document())?["subscription"]
            }
            stream.finish(nil)
            guard let number = number?.intValue else { return }
            let request = Request.unsubscribeChanges(subscription: number)
            let limit = NIODeadline.now() + .seconds(10)
            _ = await connection.send(request, Attempt(), StandingFields(), deadline: limit.uptimeNanoseconds)
            connection.forget(subscription.ticket)
        }
    }
}
