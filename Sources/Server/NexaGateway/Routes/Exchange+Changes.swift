/// Change streams as NDJSON or as server-sent events. The last line or event is the error that ended
/// the stream.
///
/// The next events are requested only after the previous ones were written, so a slow client holds
/// one batch and a position in the log.

import HTTPTypes
import NIOCore
import NexaCommands
import NexaDocumentModel
import NexaResources
import NexaServer
import NexaSystem
import NexaWire

extension Exchange {
    /// Below the idle timeouts of common proxies.
    private static let heartbeatMillisecondsDefault: Int = 10_000
    /// Heartbeats cannot be turned off: writing is what detects a client that has vanished.
    private static let heartbeatMillisecondsRange: ClosedRange<Int> = 1...3_600_000

    /// No token has a colon.
    private static let endPrefix: String = "end:"

    /// GET /changes
    func changes() async throws(Problem) -> Answer {
        let frame: OutputBytes = try subscribeRequest()
        let subscription = NodeSubscription(try await access.connect(state).client, access)
        let response: LocalFrame
        do throws(Problem) { response = try await subscription.start(frame) } catch { throw Self.withTextToken(error) }
        // The node has already ended the subscriptions that it had when the shutdown began.
        if node.isDraining { throw Gateway.stopping }
        let isEventStream: Bool = Acceptance(request.headers[.accept]).names(MediaType.events)
        let first: ByteBuffer = try Self.firstHeartbeat(response, isEventStream: isEventStream)
        // `X-Accel-Buffering` makes nginx forward each line at once.
        var answer = Answer(
            status: 200, type: isEventStream ? MediaType.events : MediaType.lines, fields: [.accelBuffering: "no"])
        if isEventStream { answer.fields[.cacheControl] = "no-store" }
        answer.body = .stream { writer in
            try await writer.write(first)
            return try await self.write(subscription, isEventStream: isEventStream, to: writer)
        }
        return answer
    }

    private func subscribeRequest() throws(Problem) -> OutputBytes {
        // To the node an empty name means all.
        if database == "" { throw QueryParameters.bad("database", "is empty") }
        if parameters.text("collection") == "" { throw QueryParameters.bad("collection", "is empty") }
        var request = NodeRequest(.subscribeChanges)
        request.add("database", database ?? "default")
        request.add("collection", optional: parameters.text("collection"))
        if let text = parameters.text("operations") {
            let names: [UInt8] = MessagePackValue.array(FieldList(text).map { .string(String($0)) }).encoded()
            names.withUnsafeBytes { request.add("operations", raw: $0) }
        }
        let query = try QueryDescription(parameters)
        query.filter?.withUnsafeBytes { request.add("filters", raw: $0) }
        query.projection?.withUnsafeBytes { request.add("projection", raw: $0) }
        if let isLive = try parameters.flag("live") { request.add("live", isLive) }
        if let isShown = try parameters.flag("before_images") { request.add("before_images", isShown) }
        // A browser that reconnects repeats the URL, so the header takes precedence over its position.
        let lastEventID: String? = self.request.headers[.lastEventID].flatMap { $0.isEmpty ? nil : $0 }
        if lastEventID?.hasPrefix(Self.endPrefix) == true {
            throw Problem(
                .badRequest, "The stream has ended with an error that resuming would repeat: its event 'end' has the details",
                details: [.init("header", "Last-Event-ID")])
        }
        if let text = lastEventID ?? parameters.text("resume_after") {
            guard let token = Base64.decode(text, as: .url) else {
                if lastEventID == nil { throw QueryParameters.bad("resume_after", "must be a resume_token") }
                throw Problem(
                    .badRequest, "Last-Event-ID must be the id of an event", details: [.init("header", "Last-Event-ID")])
            }
            request.add("resume_after", binary: token)
        }
        if lastEventID == nil, let text = parameters.text("after") {
            guard let position = PositionToken(text: text) else {
                throw QueryParameters.bad("after", "must be EPOCH:LSN, as returned in X-Nexa-Token")
            }
            request.add(after: position)
        }
        let heartbeat: Int = try parameters.count("heartbeat_ms") ?? Self.heartbeatMillisecondsDefault
        guard Self.heartbeatMillisecondsRange.contains(heartbeat) else {
            throw QueryParameters.bad("heartbeat_ms", "must be from 1 to \(Self.heartbeatMillisecondsRange.upperBound)")
        }
        request.add("heartbeat_ms", heartbeat)
        request.add("include_vector", try parameters.flag("include_vector") ?? true)
        return request.frame()
    }

    private func write(_ subscription: NodeSubscription, isEventStream: Bool, to writer: AnswerWriter) async throws
        -> Answer.Ending
    {
        var end: Problem?
        while end == nil {
            // The frames hold their buffer claims until their lines are written.
            let frames: [LocalFrame] = await subscription.next()
            defer { for frame in frames { frame.claim?.release() } }
            for frame in frames { state.noteDatabase(of: frame.claim) }
            let events: ArraySlice<LocalFrame> = frames.prefix { $0.type == .changeEvent }
            if events.count < frames.count { end = Self.withTextToken(Problem(answer: frames[events.count].payload)) }
            if frames.isEmpty { end = Problem(.shuttingDown, "The node is shutting down, or the client closed its connection") }
            let byteCount: Int = events.reduce(0) { $0 + $1.payload.readableBytes }
            guard byteCount > 0 else { continue }
            let lines: ByteBuffer = try await work(on: byteCount) { () throws(Problem) in
                let body = JSONBody(style: style, capacity: byteCount * 2)
                for event in events {
                    if isEventStream {
                        try body.appendServerSentEvent(event.payload)
                    } else {
                        try body.appendEvent(event.payload)
                    }
                }
                return ByteBuffer(bytes: body.output.bytes)
            }
            try await writer.write(lines)
        }
        guard isEventStream, let end else { return try await endLines(with: end, writer) }
        // An `EventSource` takes any end for an interruption, and may lose the event in a broken transfer.
        let id: String = Self.eventID(of: end).map { "id: \($0)\n" } ?? ""
        try await writer.write(ByteBuffer(string: id + "event: end\ndata: \(lastLine(end))\n"))
        return .complete
    }

    /// The id of the event `end`, if reconnecting after the last event would only meet this error again.
    /// An `EventSource` gives up only at an error status, which the request with this id gets.
    private static func eventID(of end: Problem) -> String? {
        switch ErrorCode(rawValue: end.code) {
        case .moved: end.details.first { $0.key == "resume_token" }?.value.stringValue
        case .badRequest, .badFilter, .resultTooLarge, .historyLost, .tokenLost, .corruption: endPrefix + end.code
        default: nil
        }
    }

    /// The starting position as a heartbeat, so that a client can resume before any event.
    private static func firstHeartbeat(_ response: LocalFrame, isEventStream: Bool) throws(Problem) -> ByteBuffer {
        let value: MessagePackValue? = response.payload.withUnsafeReadableBytes { try? MessagePackValue(decoding: $0) }
        guard let token = value?["resume_token"], let epoch = value?["epoch"], let lsn = value?["lsn"] else {
            throw JSONBody.unreadable
        }
        let heartbeat = MessagePackValue.map([
            .init("operationType", "heartbeat"), .init("timestamp", .double(Double(WallClock.system.microseconds()) / 1e6)),
            .init("resume_token", text(ofToken: token)), .init("epoch", epoch), .init("lsn", lsn),
        ])
        let line: String = compact(heartbeat) + "\n"
        guard isEventStream else { return ByteBuffer(string: line) }
        return ByteBuffer(string: "retry: 1000\nid: \(text(ofToken: token).stringValue ?? "")\nevent: heartbeat\ndata: \(line)\n")
    }

    /// The node's error with its tokens as text, and without the id of the subscription.
    static func withTextToken(_ problem: Problem) -> Problem {
        var problem = problem
        problem.details = problem.details.filter { $0.key != "subscription" }
            .map { $0.key == "resume_token" || $0.key == "skip_token" ? .init(key: $0.key, value: text(ofToken: $0.value)) : $0 }
        return problem
    }

    static func text(ofToken token: MessagePackValue) -> MessagePackValue {
        guard case .binary(let bytes) = token else { return token }
        return .string(Base64.encode(bytes, as: .url))
    }
}

extension JSONBody {
    /// Appends a CHANGE_EVENT with its token as the id. A heartbeat has its own event type, so that
    /// `onmessage` does not get it. JSON text has no raw line breaks.
    fileprivate func appendServerSentEvent(_ payload: ByteBuffer) throws(Problem) {
        try payload.withUnsafeReadableBytes { event -> Result<Void, Problem> in
            var token = MessagePackReader(findValue("resume_token", in: event) ?? .none)
            guard let bytes = try? token.readBinBytes() else { return .failure(Self.unreadable) }
            append("id: ")
            output.append(string: Base64.encode(Array(bytes), as: .url))
            let isHeartbeat: Bool = findValue("operationType", in: event)?.textBytes?.equals("heartbeat") == true
            append(isHeartbeat ? "\nevent: heartbeat\ndata: " : "\ndata: ")
            return .success(())
        }.get()
        try appendEvent(payload)
        append("\n")
    }

    /// Appends a CHANGE_EVENT as a line, with its token as text and without the id of the subscription.
    fileprivate func appendEvent(_ payload: ByteBuffer) throws(Problem) {
        try payload.withMessagePack { (reader: inout MessagePackReader) throws(MessagePackError) in
            var separator: StaticString = "{"
            for _ in 0..<(try reader.readMapHeader()) {
                let name: UnsafeRawBufferPointer = try reader.readStringBytes()
                if name.equals("subscription") {
                    try reader.skipValue()
                    continue
                }
                append(exchange(&separator, with: ","))
                JSONText.writeString(name, into: output)
                append(":")
                if name.equals("resume_token") {
                    appendString(Base64.encode(Array(try reader.readBinBytes()), as: .url))
                } else {
                    try JSONText.write(try reader.readRawValue(), into: output, style: style)
                }
            }
            append("}\n")
        }
    }
}
