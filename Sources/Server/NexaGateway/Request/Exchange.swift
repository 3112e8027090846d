/// One HTTP request in progress, with everything that is needed to answer it.

import HTTPTypes
import NIOCore
import NexaCommands
import NexaServer
import NexaWire

struct Exchange: Sendable {
    let request: Request
    let route: Route
    let parameters: QueryParameters
    /// The parameters name the document, not the path.
    let isNamedDocument: Bool
    let session: HTTPSession
    let requestID: RequestID
    /// The options for writing JSON.
    let style: JSONText.Style

    init(_ request: Request, _ route: Route, _ session: HTTPSession, _ requestID: RequestID) throws(Problem) {
        let parameters = try QueryParameters(bytes: request.queryBytes)
        let isNamedDocument: Bool = if case .namedDocument = route { true } else { false }
        let route: Route = isNamedDocument ? try parameters.document() : route
        try session.access.identify(request.headers)
        var style: JSONText.Style = .compact
        switch parameters.text("bigints") {
        case nil, "number": break
        case "string": style.writesLargeIntegersAsStrings = true
        default: throw QueryParameters.bad("bigints", "must be number or string")
        }
        // Last, because an initializer that throws or reads `self` copies all of it.
        self.request = request
        self.route = route
        self.parameters = parameters
        self.isNamedDocument = isNamedDocument
        self.session = session
        self.requestID = requestID
        self.style = style
    }

    /// Refuses a request that its body cannot make valid.
    func checkHead() throws(Problem) {
        // An empty name would mean the default database: probably a variable of a script is not set.
        if database == "", isDestructive || method == .put { throw QueryParameters.bad("database", "is empty") }
        try checkParameters(of: route)
        try checkLength()
    }

    var identity: Identity { access.identity }
    var channel: any Channel { session.channel }
    var access: NodeAccess { session.access }
    var node: NodeContext { session.node }
    var state: ExchangeState { session.state }

    var method: HTTPRequest.Method { request.method }

    /// Whether the body consists of lines with one document each, without a limit of its length.
    var sendsLines: Bool {
        guard case .action(_, .bulk) = route, let type = request.headers[.contentType] else { return false }
        return MediaType.isLines(MediaType.essence(type))
    }

    /// The database that the request names in a parameter or a header.
    var database: String? { parameters.text("database") ?? request.headers[.nexaDatabase] }

    // MARK: The node

    /// Runs `body` with a connection of the client's identity.
    @inline(__always)
    func withNode<Result: Sendable>(
        _ body: (NodeConnection) async throws(Problem) -> Result
    ) async throws(Problem) -> Result {
        let (access, traceparent) = (access, request.traceparent)
        let pooled = try await access.connect(state, traceparent: traceparent)
        let step: Int = access.departure.begin(pooled.client)
        do throws(Problem) {
            let result = try await body(NodeConnection(client: pooled.client, state: state, traceparent: traceparent))
            access.departure.end(step)
            access.giveBack(pooled)
            return result
        } catch {
            access.departure.end(step)
            access.giveBack(pooled, after: error)
            throw error
        }
    }

    /// Begins a request to the node, in a reused buffer if `capacity` is small.
    func nodeRequest(_ type: MessageType, capacity: Int = 256) -> NodeRequest {
        NodeRequest(type, into: session.buffers.output(capacity: capacity))
    }

    /// Begins the JSON text of a response, in a reused buffer if `capacity` is small.
    func jsonBody(capacity: Int = 512) -> JSONBody { JSONBody(output: session.buffers.output(capacity: capacity), style: style) }

    /// Sends one request to the node and answers its one answer.
    func ask(_ frame: OutputBytes, isWrite: Bool = false) async throws(Problem) -> LocalFrame {
        try await withNode { connection throws(Problem) in try await connection.ask(frame, isWrite: isWrite) }
    }

    // MARK: The body

    /// Refuses a body of a wrong type or coding, and a client that may not log in, before the body is read.
    func admitBody() async throws(Problem) {
        try checkContentType()
        try await admitSender()
    }

    /// Refuses a client that may not log in, if the node requires log-in.
    func admitSender() async throws(Problem) {
        if route != .logIn, node.authenticator.isRequired { try await withNode { _ throws(Problem) in } }
    }

    private func checkContentType() throws(Problem) {
        if request.headers.contains(.contentEncoding) { _ = try BodyInflater.codec(for: self) }
        guard let field = request.headers[.contentType] else { return }
        let essence = MediaType.essence(field)
        guard essence.isEmpty || MediaType.isJSON(essence) || sendsLines else {
            var types = MediaType.json
            if case .action(_, .bulk) = route { types += " or \(MediaType.lines)" }
            var problem = Problem(.unsupportedMediaType, "The body is of type \(essence); it must be \(types)")
            if method == .patch { problem.fields[.acceptPatch] = MediaType.patches }
            throw problem
        }
    }

    /// Reads the whole body, which is JSON text. `BodyReader` limits its size and time.
    func body() async throws(Problem) -> ByteBuffer {
        try await admitBody()
        return try await BodyReader(self).all()
    }

    /// Reads the body as a map of the route's fields; nil if the body is empty.
    func optionalMap() async throws(Problem) -> RequestMap? {
        let text = try await body()
        return text.readableBytes == 0 ? nil : try await map(text)
    }

    func map(_ text: ByteBuffer) async throws(Problem) -> RequestMap {
        guard text.readableBytes > 0 else { throw Problem(.badPayload, "The body is missing: a JSON object") }
        return try await work(on: text.readableBytes) { () throws(Problem) in
            try applied(try RequestMap(try RequestJSON.parse(text)))
        }
    }

    /// Reads the body as a map of fields.
    func map() async throws(Problem) -> RequestMap { try await map(try await body()) }
}
