/// The contents of a request's head: a pure function of the HTTP/1 message.
///
/// A request has exactly one `Host` (RFC 9112, 3.2), but a target in absolute form overrides it. `authority` holds the host
/// that applies, so checking `authority` is sufficient.

import HTTPTypes
import NIOHTTP1

package struct RequestHead: Equatable {
    package var request: HTTPRequest
    /// Whether the client allows the connection to stay open after the answer.
    package var keepsAlive: Bool
    /// HTTP/1.0: has no chunked encoding, and keeps a connection open only if both sides say so.
    package var isOld: Bool

    /// Errors about `Host` are reported as NIO's errors for invalid headers.
    package init(_ head: HTTPRequestHead) throws(HTTPParserError) {
        guard head.version.major == 1 else { throw .invalidVersion }
        guard let method = HTTPRequest.Method(head.method.rawValue) else { throw .invalidMethod }
        isOld = head.version.minor == 0
        keepsAlive = head.isKeepAlive
        var host: String?
        var fields = HTTPFields()
        fields.reserveCapacity(head.headers.count)
        for (name, value) in head.headers {
            guard let name = HTTPField.Name(name) else { throw .invalidHeaderToken }
            guard name.canonicalName == "host" else {
                fields.append(HTTPField(name: name, value: value))
                continue
            }
            guard host == nil else { throw .invalidHeaderToken }
            host = value
        }
        guard host != nil || isOld else { throw .invalidHeaderToken }
        // HTTP/1.0 has no interim responses such as 100 Continue (RFC 9110, 10.1.1).
        if isOld { fields[.expect] = nil }
        let target = Self.target(head.uri)
        request = HTTPRequest(
            method: method, scheme: "http", authority: target.authority ?? host, path: target.path, headerFields: fields)
    }

    /// The path of a target; for one in absolute form, `http://HOST/PATH?QUERY`, also the host.
    private static func target(_ text: String) -> (authority: String?, path: String) {
        guard text.utf8.first != UInt8(ascii: "/"), let scheme = text.firstRange(of: "://") else { return (nil, text) }
        let rest = text[scheme.upperBound...]
        let end = rest.firstIndex { $0 == "/" || $0 == "?" || $0 == "#" } ?? rest.endIndex
        let path = rest[end...]
        return (String(rest[..<end]), path.first == "/" ? String(path) : "/" + path)
    }
}
