/// The HTTP/JSON gateway of a node: in the same process, on the same event loops, through the same code as the NEXA port.
///
///     socket ─► HTTPCodec ─► GatewayChannel ─► Gateway.respond ─► Exchange ─► NodeAccess ─► LocalConnection ─► ConnectionHandler
///
/// A request is translated into one of the wire protocol and sent over a connection without a socket; the answer is translated
/// into JSON. The gateway implements no function of the node again: order, permissions, durability, concerns and time limits
/// are those of that connection.

import HTTPTypes
import Logging
import NIOCore
import NexaCommands
import NexaDocumentModel
import NexaServer
import NexaSettings
import NexaSystem
import NexaWire

/// What the metrics and the log record about a request.
struct Admission {
    let requestID: RequestID
    let start: UInt64
    var routeName: StaticString = Route.otherName
}

final class Gateway: Sendable {
    let node: NodeContext
    /// The port of the NEXA protocol as it was bound, which `--port 0` leaves to the system.
    let nodePort: Int
    let pools: ConnectionPools
    private let hosts: HostCheck
    private let crossOrigin: CrossOrigin
    private let date = HTTPDate()
    private let requestIDs = RequestIDs()

    init(_ node: NexaNode, listensOn host: String) async throws {
        self.node = node.context
        nodePort = node.port
        pools = try await ConnectionPools(node)
        let configuration = node.context.configuration
        hosts = HostCheck(listensOn: host, allowedHosts: configuration.httpAllowedHosts)
        crossOrigin = CrossOrigin(allowed: configuration.httpCrossOrigin)
    }

    func admit(_ request: Request) -> Admission {
        Admission(requestID: requestIDs.id(of: request.headers), start: MonotonicClock.nanoseconds())
    }

    /// The answer to a request; errors become answers too. Throws only if the connection is lost.
    func respond(
        to request: Request, _ admission: inout Admission, _ session: HTTPSession, _ writer: AnswerWriter
    ) async throws -> Answer {
        let exchange: Exchange
        do throws(Problem) {
            switch try judge(request, session, &admission.routeName) {
            case .answer(let ready): return ready
            case .serve(let route): exchange = try Exchange(request, route, session, admission.requestID)
            }
            try exchange.checkHead()
        } catch {
            return answer(to: request, error, admission.requestID)
        }
        // Such a client sends its body only after this response, so it is sent only if the head is accepted.
        if request.expectsContinue { try await writer.writeContinue() }
        do throws(Problem) {
            return try await exchange.answer()
        } catch {
            return answer(to: request, error, admission.requestID, style: exchange.style)
        }
    }

    /// Counts and logs a request whose response is ready.
    func record(_ request: Request, _ admission: Admission, status: Int) -> ResponseStamp {
        let nanoseconds = MonotonicClock.nanoseconds() &- admission.start
        node.telemetry.http.record(
            route: admission.routeName, method: request.method.rawValue, status: status, nanoseconds: nanoseconds)
        if node.logger.logLevel <= .debug { log(request, status, admission.requestID, nanoseconds) }
        return ResponseStamp(
            requestID: admission.requestID, role: node.membership.role, date: date.text(at: WallClock.system.microseconds()),
            nanoseconds: nanoseconds, crossOrigin: crossOrigin.fields)
    }

    private func log(_ request: Request, _ status: Int, _ requestID: RequestID, _ nanoseconds: UInt64) {
        var metadata: Logger.Metadata = [
            "method": "\(request.method.rawValue)", "path": "\(request.path)", "status": "\(status)",
            "microseconds": "\(nanoseconds / 1_000)", "request_id": "\(requestID.text)",
        ]
        if let parent = request.headers[.traceParent] { metadata["traceparent"] = "\(parent.prefix(64))" }
        node.logger.debug("HTTP request", metadata: metadata)
    }

    private enum Verdict {
        case serve(Route)
        case answer(Answer)
    }

    /// Decides on a request by its head alone.
    private func judge(_ request: Request, _ session: HTTPSession, _ routeName: inout StaticString) throws(Problem) -> Verdict {
        guard session.hasAcceptedHost(request.headers, by: hosts) else {
            throw Problem(.misdirected, "The Host header must be a loopback name or be listed in http-allowed-hosts")
        }
        if node.isDraining { throw Self.stopping }
        let isOptions: Bool = request.method == .options
        if isOptions, request.path == "*" {
            return .answer(Answer(status: 204, fields: [.allow: "GET, HEAD, POST, PUT, PATCH, DELETE, OPTIONS"]))
        }
        let route: Route
        do throws(Route.Failure) { route = try Route(path: request.pathBytes, method: request.method) } catch {
            guard node.configuration.servesConsole,
                let console = ConsoleRoute(path: request.path, method: request.method, accept: request.headers[.accept])
            else { throw Problem(error) }
            routeName = ConsoleRoute.name
            return .answer(try console.answer(request.headers))
        }
        routeName = route.name
        if isOptions { return .answer(crossOrigin.options(of: route)) }
        guard route.methods.contains(request.method) else { throw .notAllowed(request.method, at: route) }
        try crossOrigin.check(request)
        return .serve(route)
    }

    /// `style` applies to the ids in the problem, which a client may send back.
    private func answer(to request: Request, _ problem: Problem, _ requestID: RequestID, style: JSONText.Style = .compact)
        -> Answer
    {
        var problem: Problem = problem
        if let origin = problem.owningGateway {
            problem.status = 307
            problem.fields[.location] = origin + request.path + (request.query.map { "?" + $0 } ?? "")
        }
        let body = JSONBody(style: style)
        body.append(problem, instance: request.path, requestID: requestID.text)
        var answer = Answer(status: problem.status, json: body.output, type: MediaType.problem)
        answer.fields = problem.fields
        answer.token = problem.token
        if problem.status == 401 {
            // A Basic challenge would open the browser's login dialog over a page that has its own.
            answer.fields[.wwwAuthenticate] =
                request.headers.contains(.requestedWith) ? "Bearer realm=\"NexaDB\"" : "Basic realm=\"NexaDB\", charset=\"UTF-8\""
        }
        answer.closesConnection = problem.closesConnection
        return answer
    }

    static var stopping: Problem {
        var problem = Problem(.shuttingDown, "The node is shutting down")
        problem.closesConnection = true
        return problem
    }
}

extension Exchange {
    /// Serves the request according to its route.
    func answer() async throws(Problem) -> Answer {
        if announcesBody, method == .get || method == .head || method == .delete { try await checkBodyIsEmpty() }
        return switch (route, method) {
        case (.live, _): live()
        case (.ready, _): try ready()
        case (.health, _): health()
        case (.status, _): status()
        case (.statistics, _): try await statistics()
        case (.metrics, _): try await metrics()
        case (.openAPI, _): Answer(text: OpenAPIDocument.text, type: MediaType.json)
        case (.collections(let database), .post): try await createCollection(in: database)
        case (.collections(let database), _): try await listCollections(of: database)
        case (.collection(let target), .delete): try await dropCollection(target)
        case (.collection(let target), .post), (.documents(let target), .post): try await create(in: target)
        case (.collection(let target), .put), (.documents(let target), .put): try await createCollection(target)
        case (.collection(let target), _), (.documents(let target), _): try await list(target)
        case (.document(let target, let id), _): try await document(target, named: id)
        case (.namedDocument, _): preconditionFailure("Exchange.init has put the document in its place")
        case (.action(let target, .query), _): try await query(target)
        case (.action(let target, .count), _): try await count(target)
        case (.action(let target, .distinct), _): try await distinct(target)
        case (.action(let target, .explain), _): try await explain(target)
        case (.action(let target, .bulk), _): try await bulk(into: target)
        case (.action(let target, .importFile), _): try await importFile(into: target)
        case (.action(let target, .exportFile), _): try await exportFile(target)
        case (.action(let target, .update), _): try await change(target, .updateByFilter)
        case (.action(let target, .delete), _): try await change(target, .deleteByFilter)
        case (.action(let target, .vectorSearch), _): try await search(target, .vectorSearch, map())
        case (.action(let target, .textSearch), _): try await search(target, .textSearch, map())
        case (.action(let target, .hybridSearch), _): try await search(target, .hybridSearch, map())
        case (.action(let target, .aggregate), _): try await aggregate(target)
        case (.action(let target, .materialize), _): try await materialize(target)
        case (.action(let target, .indexes), .post): try await createIndex(target)
        case (.action(let target, .indexes), _): try await listIndexes(target)
        case (.action(let target, .describe), _): try await describeCollection(target)
        case (.action(let target, .alter), _): try await alterCollection(target)
        case (.action(let target, .rename), _): try await renameCollection(target)
        case (.index(let target, let name), .patch): try await alterIndex(target, name: name)
        case (.index(let target, let name), _): try await dropIndex(target, name: name)
        case (.databases, .post): try await createDatabase()
        case (.databases, _): try await listDatabases()
        case (.database(let name), _): try await dropDatabase(name)
        case (.databaseStatistics(let name), _): try await databaseStatistics(name)
        case (.databaseLimits(let name), _): try await setLimits(ofDatabase: name)
        case (.databaseRename(let name), _): try await renameDatabase(name)
        case (.logIn, _): try await logIn()
        case (.session, _): try await session()
        case (.batch(let database), _): try await batch(in: database)
        case (.changes, _): try await changes()
        case (.consumers, _): try await listConsumers()
        case (.consumer(let name), _): try await changeConsumer(name)
        case (.channels, _): try await listChannels()
        case (.channel(let name), _): try await changeChannel(name)
        case (.users, .post), (.newUser, _): try await createUser()
        case (.users, _): try await listUsers()
        case (.user(let name), .put): try await changeUser(name)
        case (.user(let name), _): try await deleteUser(name)
        case (.slowQueries, _): try await slowQueries()
        case (.load, _): try await collectionLoad()
        case (.operations, _): try await listOperations()
        case (.operation(let id), _): try await killOperation(id)
        case (.compactions, _): try await startCompaction()
        case (.compaction(let id), _): try await compactionProgress(id)
        }
    }
}
