/// A request whose head has arrived.

import HTTPTypes

struct Request: Sendable {
    let head: RequestHead
    /// Gives the body, once.
    let body: RequestInput
    private let pathByteCount: Int

    init(_ head: RequestHead, body: RequestInput) {
        self.head = head
        self.body = body
        pathByteCount = head.target.firstIndex(of: UInt8(ascii: "?")) ?? head.target.count
    }

    var method: HTTPRequest.Method { head.method }
    var headers: RequestHeaders { head.headers }

    /// HTTP/1.0 has no interim responses (RFC 9110, 10.1.1).
    var expectsContinue: Bool { headers[.expect]?.lowercased() == "100-continue" && !head.isOld }

    // The parts of the target, still percent-encoded. A `String` allocates.

    var pathBytes: ArraySlice<UInt8> { head.target[..<pathByteCount] }
    var path: String { String(decoding: pathBytes, as: UTF8.self) }

    var queryBytes: ArraySlice<UInt8>? {
        pathByteCount == head.target.count ? nil : head.target[(pathByteCount + 1)...].prefix { $0 != UInt8(ascii: "#") }
    }

    var query: String? { queryBytes.map { String(decoding: $0, as: UTF8.self) } }
}
