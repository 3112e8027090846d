/// A response before it is written: status, headers, and a body that is complete or generated while it is written.

import HTTPTypes
import NIOCore
import NexaWire

struct Answer {
    enum Body {
        case none
        /// At most `SpareBuffers.byteCountMax` bytes.
        case text(OutputBytes)
        case bytes(ByteBuffer)
        case large(LargeBody)
        /// Writes the parts of the body, without its end.
        case stream(@Sendable (AnswerWriter) async throws -> Ending)
        /// The same for a body whose length is known.
        case sized(byteCount: Int, @Sendable (AnswerWriter) async throws -> Ending)
    }

    /// A streamed body can fail after its status was sent. The connection then closes without the
    /// last chunk, which every HTTP/1.1 client reports as an error (RFC 9112, 8).
    enum Ending { case complete, failed }

    /// Sent in pieces, so that it is never in memory twice. `@unchecked Sendable`: only read.
    struct LargeBody: @unchecked Sendable {
        static let pieceByteCount = 1 << 20

        let text: OutputBytes

        func write(to writer: AnswerWriter) async throws {
            for start in stride(from: 0, to: text.byteCount, by: Self.pieceByteCount) {
                let piece = ByteBuffer(bytes: UnsafeRawBufferPointer(rebasing: text.bytes[start...].prefix(Self.pieceByteCount)))
                try await writer.write(piece)
            }
        }
    }

    var status: Int
    /// `Content-Type`. It is written unchecked, so it must not come from a client.
    var type: String?
    /// `X-Nexa-Token`.
    var token: PositionToken?
    /// `ETag`; see `EntityTag`.
    var revision: UInt64?
    /// The other headers. Those of a point read are above, because these allocate.
    var fields: HTTPFields
    var closesConnection: Bool = false
    var body: Body

    init(status: Int, type: String? = nil, fields: HTTPFields = HTTPFields(), body: Body = .none) {
        self.status = status
        self.type = type
        self.fields = fields
        self.body = body
    }

    /// An answer whose body is finished JSON text, which must not change afterwards.
    init(status: Int = 200, json: OutputBytes, type: String = MediaType.json) {
        let body: Body =
            switch json.byteCount {
            case ...SpareBuffers.byteCountMax: .text(json)
            case ...LargeBody.pieceByteCount: .bytes(ByteBuffer(bytes: json.bytes))
            default: .large(LargeBody(text: json))
            }
        self.init(status: status, type: type, body: body)
    }

    init(status: Int = 200, text: String, type: String) {
        self.init(status: status, type: type, body: .bytes(ByteBuffer(string: text)))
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
    static let events = "text/event-stream"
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
    static let nexaSlowDown = Self("X-Nexa-Slow-Down")!
    static let nexaWarning = Self("X-Nexa-Warning")!
    static let nexaCount = Self("X-Nexa-Count")!
    static let nexaNote = Self("X-Nexa-Note")!
    static let acceptPatch = Self("Accept-Patch")!
    static let preferenceApplied = Self("Preference-Applied")!
    static let link = Self("Link")!
    static let referrerPolicy = Self("Referrer-Policy")!
    static let accelBuffering = Self("X-Accel-Buffering")!
}
