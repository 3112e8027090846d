/// A request whose head has arrived.

import HTTPTypes

struct Request: Sendable {
    let head: HTTPRequest
    /// The parts of the target, still percent-encoded.
    let path: String
    let query: String?
    /// Gives the body, once.
    let body: RequestInput

    init(_ head: HTTPRequest, body: RequestInput) {
        self.head = head
        self.body = body
        let target = (head.path ?? "/").utf8
        let mark = target.firstIndex(of: UInt8(ascii: "?"))
        path = mark.map { String(Substring(target[..<$0])) } ?? head.path ?? "/"
        query = mark.map { String(Substring(target[$0...].dropFirst().prefix { $0 != UInt8(ascii: "#") })) }
    }

    var method: HTTPRequest.Method { head.method }
    var headers: HTTPFields { head.headerFields }
}
