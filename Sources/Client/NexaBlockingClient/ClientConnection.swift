import NexaRouting
import NexaTLS
import NexaWire

/// One answer frame, decoded.
package struct Reply: Sendable {
    package let type: MessageType
    package let payload: MessagePackValue
    /// The node asks for slower writes.
    package let isSlowDown: Bool
}

/// One answer frame, not decoded. `payload` is valid until the next call on the connection.
package struct RawReply {
    package let type: MessageType
    package let payload: UnsafeRawBufferPointer
    /// The node asks for slower writes.
    package let isSlowDown: Bool
    fileprivate let requestID: UInt32?
}

/// A blocking connection to a node for the tools. Requests may be pipelined; answers come in their order.
///
/// Invariant: `owed` is the number of requests without an answer yet; answers are matched in order. After a time-out or a
/// protocol violation that order is lost, so the connection refuses further use: an answer could be matched to the wrong
/// request. Confined to one thread. The hot path of `nexadb bench` does not use it; the Swift client for applications is
/// another module.
package final class ClientConnection {
    package struct Options: Sendable {
        package var clientName = "nexadb-tools"
        package var username: String?
        package var password: String?
        /// How the user of this tool gives credentials, for the error when they are missing.
        package var credentialsHint: String = "set NEXADB_USER and NEXADB_PASSWORD"
        /// Protocol features to negotiate, such as "stream" and "compact".
        package var features: [String] = []
        /// "replication" for messages between nodes and their administration.
        package var purpose: String?
        /// Nil: plaintext.
        package var tls: ClientTLS?
        /// The time limit for connecting, and for each answer.
        package var timeout: Duration = .seconds(30)
        /// A shorter time limit for connecting and CONNECT alone.
        package var connectTimeout: Duration?

        package init() {}

        /// Opens a socket, with TLS if these options have it.
        package func connect(to endpoint: Endpoint, timeout: Duration) throws(ClientError) -> BlockingSocket {
            guard let tls else { return try BlockingSocket.connect(to: endpoint, timeout: timeout) }
            return try BlockingSocket.connect(to: endpoint, tls: tls, timeout: timeout)
        }
    }

    private let socket: BlockingSocket
    private var timeout: Duration
    /// Cancels a request while its answer is awaited: with CANCEL if the feature "request_id" was negotiated, else by closing
    /// the connection.
    package var interruption: Interruption?
    private let output = OutputBytes()
    private var input = UnsafeMutableRawBufferPointer.allocate(byteCount: 64 * 1024, alignment: 8)
    private var inputStart = 0
    private var inputEnd = 0
    private var owed = 0
    package private(set) var isBroken = false
    /// The id of the newest request; nil when requests carry none.
    private var newestID: UInt32?
    /// The id of the request whose answer `receive` waits for.
    private var awaitedID: UInt32?
    /// The node was asked to cancel the request that was sent last.
    package private(set) var isCancelled = false
    /// The information about the node from its response to CONNECT.
    package private(set) var serverInfo: MessagePackValue = .null
    private(set) var hello: ServerHello = ServerHello(.null)
    /// Largest frame that this client accepts; a node announces its own limit in CONNECT.
    private static let frameByteCountMax = 256 * 1024 * 1024

    private init(socket: BlockingSocket, timeout: Duration) {
        self.socket = socket
        self.timeout = timeout
    }

    deinit { input.deallocate() }

    package var endpoint: Endpoint { socket.endpoint }

    /// Called after each second in which the node neither responds nor reads; true makes the call time out.
    package var shouldStopWaiting: (() -> Bool)? {
        get { socket.shouldStopWaiting }
        set { socket.shouldStopWaiting = newValue }
    }

    /// For a request that needs no CONNECT.
    package static func openWithoutLogin(_ endpoint: Endpoint, _ options: Options) throws(ClientError) -> ClientConnection {
        let connectTimeout: Duration = min(options.timeout, options.connectTimeout ?? options.timeout)
        return ClientConnection(socket: try options.connect(to: endpoint, timeout: connectTimeout), timeout: options.timeout)
    }

    /// Connects and sends CONNECT. Refuses a node that is too old.
    package static func open(_ endpoint: Endpoint, _ options: Options = Options()) throws(ClientError) -> ClientConnection {
        let connectTimeout: Duration = min(options.timeout, options.connectTimeout ?? options.timeout)
        let socket: BlockingSocket = try options.connect(to: endpoint, timeout: connectTimeout)
        let connection = ClientConnection(socket: socket, timeout: connectTimeout)
        var greeting: [MessagePackValue.Entry] = [
            .init("client", .string(options.clientName)), .init("version", "1"), .init("dialect", "plain"),
            .init("features", .array(options.features.map { .string($0) })),
        ]
        if let username = options.username { greeting.append(.init("username", .string(username))) }
        if let password = options.password { greeting.append(.init("password", .string(password))) }
        if let purpose = options.purpose { greeting.append(.init("purpose", .string(purpose))) }
        do throws(ClientError) {
            connection.serverInfo = try connection.request(.connect, .map(greeting)).payload
        } catch .refused(let refusal) where refusal.isMissingCredentials {
            // The node's message names the fields of CONNECT, which the user of a tool never sees.
            let message: String = "\(endpoint) requires a user name and a password: \(options.credentialsHint)"
            throw .refused(Refusal(code: refusal.code, message))
        } catch .disconnected(let operation, let reason) where options.tls != nil {
            // In TLS 1.3 the client's handshake is complete before the node has checked its certificate.
            throw .disconnected(
                operation: operation,
                reason: "\(reason), right after the TLS handshake. A node does that if the client certificate is missing, "
                    + "expired or from another CA, and logs the reason")
        }
        connection.hello = ServerHello(connection.serverInfo)
        if let reason = connection.hello.versionRefusal(of: endpoint.description) {
            throw .refused(Refusal(code: "UNSUPPORTED", reason))
        }
        if connection.hello.features.contains("request_id") { connection.newestID = 0 }
        connection.timeout = options.timeout
        return connection
    }

    /// One request and its answer, which is one frame. An ERROR answer is thrown; NOT_FOUND and DUPLICATE are answers.
    package func request(_ type: MessageType, _ payload: MessagePackValue = .map([])) throws(ClientError) -> Reply {
        let reply = try beginRequest(type, payload)
        guard owed == 0 else { throw violated("\(reply.type.name) in response to \(type.name)") }
        return reply
    }

    /// One request and the first frame of its answer.
    func beginRequest(_ type: MessageType, _ payload: MessagePackValue) throws(ClientError) -> Reply {
        try expectUsable()
        precondition(owed == 0, "responses to pipelined requests are still pending")
        isCancelled = false
        enqueue(type, payload)
        awaitedID = newestID
        return try receive()
    }

    /// Appends a request to the output without sending it: `receive` and `flush` send.
    package func enqueue(_ type: MessageType, _ payload: MessagePackValue) {
        enqueue(type) { payload.encode(into: $0) }
    }

    /// The same, with a payload that `write` appends directly: no value is built first.
    package func enqueue(_ type: MessageType, _ write: (OutputBytes) -> Void) {
        newestID = newestID.map { $0 &+ 1 }
        let mark = output.beginFrame(type, requestID: newestID)
        write(output)
        output.endFrame(mark)
        owed += 1
    }

    /// Sends what was enqueued.
    package func flush() throws(ClientError) {
        guard !output.isEmpty else { return }
        try guarded { () throws(ClientError) in
            try socket.sendAll(output.bytes, until: .now + timeout)
        }
        output.removeAll(keepingCapacity: true)
    }

    /// The answer to the oldest unanswered request.
    package func receive() throws(ClientError) -> Reply {
        let reply = try decoded(try receiveRaw())
        if reply.type == .error { throw .refused(Refusal(payload: reply.payload)) }
        return reply
    }

    /// The same without decoding the payload. ERROR is an answer here.
    package func receiveRaw() throws(ClientError) -> RawReply {
        var reply = try receiveFrame()
        // The answer to a CANCEL is skipped: the answer to the cancelled request says whether it was cancelled.
        while let id = reply.requestID, id != awaitedID { reply = try receiveFrame() }
        // A stream's answer is complete with its last frame.
        if reply.type != .streamStart && reply.type != .streamChunk { owed -= 1 }
        return reply
    }

    /// The next event of a subscription. The ERROR that ends one is thrown.
    package func receiveEvent() throws(ClientError) -> Reply {
        let reply = try decoded(try receiveFrame())
        if reply.type == .error { throw .refused(Refusal(payload: reply.payload)) }
        return reply
    }

    /// Sends a request that has no answer of its own (CURSOR_CREDIT).
    package func sendUnanswered(_ type: MessageType, _ payload: MessagePackValue) throws(ClientError) {
        enqueue(type, payload)
        owed -= 1
        try flush()
    }

    /// Hands the (non-blocking) descriptor to a caller that uses the socket itself after the handshake.
    package func releaseDescriptor() -> Int32 {
        precondition(owed == 0 && inputStart == inputEnd, "nothing may be in flight")
        isBroken = true
        return socket.releaseDescriptor()
    }

    private func decoded(_ reply: RawReply) throws(ClientError) -> Reply {
        try guarded { () throws(ClientError) in
            Reply(type: reply.type, payload: try Self.decode(reply.payload), isSlowDown: reply.isSlowDown)
        }
    }

    private func receiveFrame() throws(ClientError) -> RawReply {
        try flush()
        return try guarded { () throws(ClientError) in
            let deadline = ContinuousClock.now + timeout
            try heedInterruption()
            try fill(FrameHeader.byteCount, until: deadline)
            guard let header = FrameHeader(UnsafeRawBufferPointer(rebasing: input[inputStart...])) else {
                throw .protocolViolation("the response does not begin with NEXA; is this another server?")
            }
            guard let type = MessageType(rawValue: header.type) else {
                throw .protocolViolation("unknown response type \(header.type)")
            }
            let unexpected = header.flags.subtracting(newestID == nil ? [.slowDown] : [.slowDown, .requestID])
            guard unexpected.isEmpty else { throw .protocolViolation("flags \(unexpected.rawValue) were not negotiated") }
            let length = Int(header.payloadByteCount)
            guard length <= Self.frameByteCountMax else { throw .protocolViolation("a response of \(length) bytes") }
            try fill(FrameHeader.byteCount + length, until: deadline)
            var payload = UnsafeRawBufferPointer(rebasing: input[inputStart..<(inputStart + FrameHeader.byteCount + length)])
            inputStart += payload.count
            payload = UnsafeRawBufferPointer(rebasing: payload.dropFirst(FrameHeader.byteCount))
            var requestID: UInt32?
            if header.flags.contains(.requestID) {
                guard length >= 4 else { throw .protocolViolation("a response without its request id") }
                requestID = UInt32(bigEndian: payload.loadUnaligned(as: UInt32.self))
                payload = UnsafeRawBufferPointer(rebasing: payload.dropFirst(4))
            }
            return RawReply(
                type: type, payload: payload, isSlowDown: header.flags.contains(.slowDown), requestID: requestID)
        }
    }

    /// If the user interrupts: asks the node to cancel the request. At a second interruption the connection is given up.
    private func heedInterruption() throws(ClientError) {
        guard let interruption, interruption.take() else { return }
        guard !isCancelled, let awaitedID else {
            throw .disconnected(operation: "waiting for a response", reason: "the request was abandoned")
        }
        isCancelled = true
        try sendUnanswered(.cancel, ["request_id": .int(Int64(awaitedID))])
    }

    private static func decode(_ payload: UnsafeRawBufferPointer) throws(ClientError) -> MessagePackValue {
        if payload.isEmpty { return .map([]) }
        do throws(MessagePackError) {
            return try MessagePackValue(decoding: payload)
        } catch {
            throw .protocolViolation("malformed response: \(error.wireError.message)")
        }
    }

    /// Reads until `byteCount` bytes are available at `inputStart`.
    private func fill(_ byteCount: Int, until deadline: ContinuousClock.Instant) throws(ClientError) {
        if inputEnd - inputStart >= byteCount { return }
        makeRoom(byteCount)
        while inputEnd - inputStart < byteCount {
            let room = UnsafeMutableRawBufferPointer(rebasing: input[inputEnd...])
            guard let received = try socket.receive(into: room, until: deadline, interrupt: interruption?.descriptor) else {
                try heedInterruption()
                continue
            }
            guard received > 0 else {
                throw .disconnected(operation: "waiting for a response", reason: "the node closed the connection")
            }
            inputEnd += received
        }
    }

    /// Moves the unread bytes to the front of the buffer, which is replaced by a larger one if `byteCount` bytes would not fit.
    private func makeRoom(_ byteCount: Int) {
        let unread = UnsafeRawBufferPointer(rebasing: input[inputStart..<inputEnd])
        if input.count >= byteCount {
            input.baseAddress!.copyMemory(from: unread.baseAddress!, byteCount: unread.count)
        } else {
            let larger = UnsafeMutableRawBufferPointer.allocate(byteCount: byteCount, alignment: 8)
            larger.copyMemory(from: unread)
            input.deallocate()
            input = larger
        }
        inputEnd -= inputStart
        inputStart = 0
    }

    /// The error for an answer that breaks the protocol. Which answer comes next is unknown then, so the connection is not used
    /// any more.
    func violated(_ what: String) -> ClientError {
        isBroken = true
        socket.disconnect()
        return .protocolViolation(what)
    }

    private func expectUsable() throws(ClientError) {
        guard !isBroken else { throw .disconnected(operation: "using a connection", reason: "it has already failed") }
    }

    /// Runs `body`; when it fails the connection is closed, which cancels its requests on the node.
    private func guarded<R>(_ body: () throws(ClientError) -> R) throws(ClientError) -> R {
        try expectUsable()
        do throws(ClientError) {
            return try body()
        } catch {
            isBroken = true
            socket.disconnect()
            throw error
        }
    }
}
