/// A response before it is written: status, headers, and a body that is complete or generated while it is written.

import HTTPTypes
import NIOCore
import NexaWire

struct Answer {
    enum Body {
        case none
        case bytes(ByteBuffer)
        case large(LargeBody)
        /// Writes the parts of the body, without its end.
        case stream(@Sendable (AnswerWriter) async throws -> Void)
    }

    /// Sent in pieces, so that it is never in memory twice. `@unchecked Sendable`: only read.
    struct LargeBody: @unchecked Sendable {
        static let pieceByteCount = 1 << 20

        let text: OutputBytes

        func write(to writer: AnswerWriter) async throws {
            for start in stride(from: 0, to: text.byteCount, by: Self.pieceByteCount) {
                let piece = ByteBuffer(bytes: UnsafeRawBufferPointer(rebasing: text.bytes[start...].prefix(Self.pieceByteCount)))
                try await writer.write(.body(piece))
            }
        }
    }

    var status: Int
    var fields = HTTPFields()
    var body = Body.none

    init(status: Int, fields: HTTPFields = HTTPFields()) {
        self.status = status
        self.fields = fields
    }

    /// An answer whose body is finished JSON text, which must not change afterwards.
    init(status: Int = 200, json: OutputBytes, type: String = MediaType.json) {
        self.status = status
        fields[.contentType] = type
        body = json.byteCount > LargeBody.pieceByteCount ? .large(LargeBody(text: json)) : .bytes(ByteBuffer(bytes: json.bytes))
    }

    init(status: Int = 200, text: String, type: String) {
        self.status = status
        fields[.contentType] = type
        body = .bytes(ByteBuffer(string: text))
    }

    /// An answer with a value that the gateway made.
    init(status: Int = 200, value: MessagePackValue, type: String = MediaType.json) {
        let text = OutputBytes(capacity: 512)
        let bytes = value.encoded()
        bytes.withUnsafeBytes { try? JSONText.write($0, into: text, style: .compact) }
        self.init(status: status, json: text, type: type)
    }
}

package enum MediaType {
    static let json = "application/json"
    static let problem = "application/problem+json"
    static let lines = "application/x-ndjson"
    static let mergePatch = "application/merge-patch+json"
    /// Update operators: `{"$inc": {"n": 1}}`.
    static let operators = "application/vnd.nexadb.update+json"
    /// The types of PATCH.
    static let patches = "\(json), \(mergePatch), \(operators)"

    /// The type without its parameters, in lower case.
    package static func essence(_ field: String) -> String {
        if field == json { return json }
        var essence = field.prefix { $0 != ";" }
        while essence.last == " " || essence.last == "\t" { essence.removeLast() }
        while essence.first == " " || essence.first == "\t" { essence.removeFirst() }
        return essence.lowercased()
    }

    static func isJSON(_ essence: String) -> Bool {
        // A JSON patch (RFC 6902) is a list of operations, which the gateway does not support.
        if essence == "application/json-patch+json" { return false }
        return essence == json || essence == "text/json" || (essence.hasPrefix("application/") && essence.hasSuffix("+json"))
    }

    static func isLines(_ essence: String) -> Bool {
        essence == lines || essence == "application/ndjson" || essence == "application/jsonl"
            || essence == "application/x-jsonlines"
    }
}

extension HTTPField.Name {
    static let nexaDatabase = Self("X-Nexa-Database")!
    static let nexaToken = Self("X-Nexa-Token")!
    static let nexaRole = Self("X-Nexa-Role")!
    static let nexaSlowDown = Self("X-Nexa-Slow-Down")!
    static let nexaWarning = Self("X-Nexa-Warning")!
    static let nexaAfter = Self("X-Nexa-After")!
    static let nexaReadConcern = Self("X-Nexa-Read-Concern")!
    static let nexaMaxStaleness = Self("X-Nexa-Max-Staleness-Ms")!
    static let nexaWait = Self("X-Nexa-Wait-Ms")!
    static let nexaTimeout = Self("X-Nexa-Timeout-Ms")!
    static let nexaWriteConcern = Self("X-Nexa-W")!
    static let nexaWriteTimeout = Self("X-Nexa-Wtimeout-Ms")!
    static let nexaDurability = Self("X-Nexa-Durability")!
    static let apiKey = Self("X-API-Key")!
    static let requestID = Self("X-Request-Id")!
    static let traceParent = Self("traceparent")!
    static let idempotencyKey = Self("Idempotency-Key")!
    static let acceptPatch = Self("Accept-Patch")!
    static let prefer = Self("Prefer")!
    static let preferenceApplied = Self("Preference-Applied")!
    static let serverTiming = Self("Server-Timing")!
    static let link = Self("Link")!
    static let referrerPolicy = Self("Referrer-Policy")!
    static let requestedWith = Self("X-Requested-With")!
    static let fetchSite = Self("Sec-Fetch-Site")!
    static let accelBuffering = Self("X-Accel-Buffering")!
}
