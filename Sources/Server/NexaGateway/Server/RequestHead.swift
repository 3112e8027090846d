/// The request line and the headers of a request.

import HTTPTypes
import NIOCore

/// `@unchecked Sendable`: the parser changes it only while it has the only reference.
package final class RequestHead: @unchecked Sendable {
    package var method: HTTPRequest.Method = .get
    /// The path and the query, percent-encoded ASCII.
    package var target: [UInt8] = []
    package var headers: RequestHeaders
    /// Whether the client allows the connection to stay open after the response.
    package var keepsAlive: Bool = true
    /// HTTP/1.0: has no chunked encoding, and keeps a connection open only if both sides say so.
    package var isOld: Bool = false

    init(_ headers: RequestHeaders) { self.headers = headers }

    /// The host that applies: a target in absolute form overrides `Host` (RFC 9112, 3.2.2).
    package var authority: String? { headers[.host] }

    /// Splits a target in absolute form, `http://HOST/PATH?QUERY`, into its host and the rest.
    func resolveTarget() {
        let slash = UInt8(ascii: "/")
        guard target.first != slash, let scheme = target.firstRange(of: "://".utf8) else { return }
        let rest: ArraySlice<UInt8> = target[scheme.upperBound...]
        let host: ArraySlice<UInt8> = rest.prefix { $0 != slash && $0 != UInt8(ascii: "?") }
        host.withUnsafeBytes { headers.set(.host, $0) }
        let path: ArraySlice<UInt8> = rest[host.endIndex...]
        target = path.first == slash ? Array(path) : [slash] + path
    }
}

package enum RequestPart: Sendable {
    case head(RequestHead)
    case body(ByteBuffer)
    case end
}
