import NIOCore
import NexaRouting
import NexaWire

/// The documents of a query, delivered one by one.
///
/// The client requests chunks as they are used up, and the node sends at most two in advance. So a slow reader slows the node
/// down and does not fill memory. The loop may be left at any time: the node then stops the query. Each iteration runs the
/// query again. The time limit applies to each chunk, not to the whole iteration.
public struct Cursor<Element: Codable & Sendable>: AsyncSequence, Sendable {
    let client: NexaClient
    let request: Request
    let batchSize: Int?
    /// Whether one time limit applies to the whole iteration.
    var isList = false

    public func makeAsyncIterator() -> Iterator {
        Iterator(client: client, request: request, batchSize: batchSize, isList: isList)
    }

    public struct Iterator: AsyncIteratorProtocol {
        private let source: ChunkSource
        private var chunk: [Element] = []
        private var index = 0

        init(client: NexaClient, request: Request, batchSize: Int?, isList: Bool) {
            source = ChunkSource(client: client, request: request, batchSize: batchSize, isList: isList)
        }

        public mutating func next(isolation actor: isolated (any Actor)?) async throws(NexaError) -> Element? {
            try source.scope?.checkOpen()
            while index == chunk.count {
                guard let reply = try await source.next() else { return nil }
                chunk =
                    reply.type == .success
                    ? try reply.elements(of: Element.self) : try reply.elements("documents", of: Element.self)
                index = 0
            }
            defer { index += 1 }
            return chunk[index]
        }

        public mutating func next() async throws(NexaError) -> Element? { try await next(isolation: nil) }
    }
}

/// The chunks of one query. It ends with the last chunk, with an error, or when the iterator is released.
///
/// Used by one task at a time, as iterators are (hence `@unchecked Sendable`: it may move to another task with its iterator,
/// but is never shared).
final class ChunkSource: @unchecked Sendable {
    private enum Phase {
        case idle
        case streaming(Connection, AnswerStream, ticket: UInt64, stream: UInt64?)
        case ended
    }

    private let client: NexaClient
    private let request: Request
    /// When all chunks have to be there; `.max`: each frame has a time limit of its own.
    private let deadline: UInt64
    private var phase = Phase.idle
    private var cluster: Topology
    private var redirects: Redirects = Redirects()
    private var retries: OperationRetries
    private var need: Need
    private var mayFallBack: Bool = true
    private var hasDelivered = false
    private var followsRead = false
    private var after: PositionToken?

    init(client: NexaClient, request: Request, batchSize: Int?, isList: Bool) {
        self.client = client
        var request = request
        request.add("stream", true)
        request.add("batch_size", batchSize.map { .int(Int64($0)) })
        self.request = request
        cluster = client.router.owner(of: request.database)
        let budget = isList ? client.configuration.timeout : nil
        deadline = budget.map { NIODeadline.now().uptimeNanoseconds &+ UInt64($0.nanoseconds) } ?? .max
        retries = OperationRetries(isWrite: false, client.configuration)
        need = .read(client.configuration.readPreference)
    }

    var scope: TransactionScope? { client.scope }

    deinit { giveUp() }

    private func giveUp() {
        if case .streaming(let connection, let stream, let ticket, _) = phase {
            stream.finish(.cancelled)
            connection.giveUp(ticket)
        }
        phase = .ended
    }

    /// The next chunk, which is a STREAM_CHUNK or a SUCCESS with all documents; nil at the end.
    func next() async throws(NexaError) -> Reply? {
        try scope?.enter(isWrite: false)
        defer { scope?.leave() }
        let began = NIODeadline.now().uptimeNanoseconds
        var place: StreamQueue.Place?
        while true {
            if case .idle = phase {
                try request.checkNames()
                try await open(isQueued: place != nil)
                continue
            }
            guard case .streaming(let connection, let stream, let ticket, let id) = phase else { return nil }
            switch await within(stream, until: place?.deadline ?? deadline) {
            case .end(let error):
                // If the task was cancelled or the time limit has passed, the query still runs: cancel it. If the stream has
                // ended, this does nothing on the node.
                giveUp()
                guard let error else { return nil }
                if let place, error.kind == .timeout { throw place.refusal }
                try await again(after: error, .unanswered, on: connection)
            case .reply(let reply):
                switch reply.type {
                case .streamStart:
                    let number = try reply.document()["stream"]?.intValue
                    phase = .streaming(connection, stream, ticket: ticket, stream: number.map { UInt64(clamping: $0) })
                case .streamChunk:
                    if let id { connection.post(.credit(id)) }
                    hasDelivered = true
                    return reply
                case .success:
                    phase = .ended
                    return reply
                case .streamEnd, .notFound:
                    phase = .ended
                    return nil
                case .error:
                    phase = .ended
                    let refusal = reply.refusal
                    if refusal.code == "TOKEN_LOST", scope == nil {
                        cluster.position.forget(after)
                        if followsRead, !hasDelivered {
                            phase = .idle
                            continue
                        }
                    }
                    if scope == nil, !hasDelivered, let owner = client.router.learn(refusal, from: connection.host),
                        refusal.movedDatabase == client.router.name(of: request.database)
                    {
                        try await redirects.wait(after: refusal, deadline: deadline(from: began))
                        (cluster, place, phase) = (owner, nil, .idle)
                        mayFallBack = false
                        retries = OperationRetries(isWrite: false, client.configuration)
                        continue
                    }
                    if refusal.isStreamLimit, scope == nil, !hasDelivered {
                        place = place ?? StreamQueue.Place(on: connection, refusal: refusal, deadline: deadline(from: began))
                        try await place?.wait { cluster.overflow(connection.host) }
                        phase = .idle
                        continue
                    }
                    try await again(after: refusal, .refused, on: connection)
                default:
                    giveUp()
                    throw NexaError(.protocolViolation, "\(reply.type.name) in response to QUERY")
                }
            }
        }
    }

    /// Runs the query again after a failure if a read may be repeated and no document was delivered yet; otherwise throws the
    /// error.
    private func again(after error: NexaError, _ stage: FailedAttempt.Stage, on connection: Connection) async throws(NexaError) {
        if let scope { throw scope.failed(error, on: connection) }
        if hasDelivered { throw error }
        let decision: RetryDecision = try retries.decide(after: error, stage, isClustered: connection.hello.isInCluster)
        let delay: Duration = cluster.apply(decision, after: error, on: connection, need: &need)
        do { try await Task.sleep(for: delay) } catch { throw .cancelled }
        phase = .idle
    }

    /// The end of the time limit for a step that begins at `began`.
    private func deadline(from began: UInt64) -> UInt64 {
        min(deadline, client.configuration.timeout.map { began &+ UInt64($0.nanoseconds) } ?? .max)
    }

    /// The next frame, or a time-out if none comes within the time limit of an operation.
    private func within(_ stream: AnswerStream, until deadline: UInt64) async -> AnswerStream.Element {
        guard let timeout = client.configuration.timeout else { return await stream.next() }
        guard case .streaming(let connection, _, _, _) = phase else { return .end(nil) }
        let limit = min(deadline, NIODeadline.now().uptimeNanoseconds &+ UInt64(timeout.nanoseconds))
        guard NIODeadline.now().uptimeNanoseconds < deadline else {
            return .end(NexaError(.timeout, "\(connection.host) did not send the whole result within \(timeout)"))
        }
        let timer = connection.loop.scheduleTask(deadline: .uptimeNanoseconds(limit)) {
            stream.stopWaiting(NexaError(.timeout, "\(connection.host) sent nothing within \(timeout)"))
        }
        defer { timer.cancel() }
        return await stream.next()
    }

    /// Finds a node and sends the query. `phase` stays `idle` if the connection ended before it accepted the query,
    /// or if the configured cluster is to be asked instead.
    private func open(isQueued: Bool) async throws(NexaError) {
        let configuration = client.configuration
        let deadline = deadline(from: NIODeadline.now().uptimeNanoseconds)
        var request: Request = if let scope { try scope.statement(request) } else { request }
        var connection: Connection
        if let scope {
            connection = try await scope.connect(for: request.database)
        } else {
            do throws(NexaError) {
                connection = try await client.router.acquire(need, on: cluster, deadline: deadline)
            } catch {
                guard mayFallBack, !isQueued, client.router.fallsBack(from: cluster, after: error, deadline: deadline) else {
                    throw error
                }
                cluster = client.router.configured
                return
            }
        }
        if isQueued { connection = cluster.leastLoaded(beside: connection) }
        request.traceparent = client.telemetry.traceparent(of: nil)
        var attempt = Attempt()
        if configuration.readsOwnWrites, scope == nil { cluster.position.require(in: &attempt, on: connection) }
        (followsRead, after) = (attempt.followsRead, attempt.after)
        let stream = AnswerStream()
        let ticket = connection.nextTicket()
        if let refusal = connection.open(stream, request, attempt, client.readFields, ticket: ticket, deadline: .max) {
            return try await again(after: refusal, .notSent, on: connection)
        }
        scope?.adopt(stream, ticket: ticket)
        phase = .streaming(connection, stream, ticket: ticket, stream: nil)
    }
}

extension Request {
    /// CURSOR_CREDIT for one more chunk.
    static func credit(_ stream: UInt64) -> Request {
        cursorCredit(stream: Int(clamping: stream), credit: 1)
    }
}
