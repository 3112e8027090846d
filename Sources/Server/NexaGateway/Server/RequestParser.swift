/// Parses the requests of one connection with llhttp, in the buffer in which they were received.
///
/// It copies bodies, the target, the values of `RequestHeader`s, and a name or value that spans two
/// reads. Each head reuses the memory of the one before if that has been released, so a client that
/// repeats its headers causes no allocation.

import CNIOLLHTTP
import HTTPTypes
import NIOCore

package final class RequestParser {
    package enum Failure: Error {
        case malformed
        case headTooLarge
        /// An HTTP/1.1 request must have exactly one `Host` (RFC 9112, 3.2).
        case badHost
        case badTransferEncoding

        var detail: String {
            switch self {
            case .malformed:
                "The request is incomplete or not valid HTTP/1.1; percent-encode spaces and non-ASCII bytes in the URL"
            case .headTooLarge:
                "A request is limited to \(fieldCountMax) headers, \(fieldByteCountMax >> 10) KiB for the URL or one header, "
                    + "and \(headByteCountMax >> 10) KiB for all together"
            case .badHost: "An HTTP/1.1 request must have exactly one Host header"
            case .badTransferEncoding: "The only supported Transfer-Encoding is 'chunked'"
            }
        }
    }

    /// The limit for the target, and for each name and value.
    package static let fieldByteCountMax: Int = 16 << 10
    /// The limits for all of them together, trailers included.
    package static let headByteCountMax: Int = 32 << 10
    package static let fieldCountMax: Int = 100

    /// What has been parsed since `removeParts`.
    package var parts: [RequestPart] { state.pointee.parts }

    // llhttp keeps pointers to both.
    private let parser: UnsafeMutablePointer<llhttp_t> = .allocate(capacity: 1)
    private let state: UnsafeMutablePointer<State> = .allocate(capacity: 1)
    /// After a failure or a CONNECT, all input is ignored.
    private var isStopped: Bool = false

    package init() {
        state.initialize(to: State())
        c_nio_llhttp_init(parser, HTTP_REQUEST, Self.settings)
        parser.pointee.data = UnsafeMutableRawPointer(state)
    }

    deinit {
        state.deinitialize(count: 1).deallocate()
        parser.deallocate()
    }

    /// Appends to `parts`; on a failure, those that precede it.
    package func parse(_ bytes: UnsafeRawBufferPointer) throws(Failure) {
        guard !isStopped, !bytes.isEmpty else { return }
        let status: llhttp_errno_t = c_nio_llhttp_execute_swift(parser, bytes.baseAddress, bytes.count)
        state.pointee.saveSpan()
        guard status != HPE_OK else { return }
        isStopped = true
        if status != HPE_PAUSED_UPGRADE { throw state.pointee.failure }
    }

    package func removeParts() {
        if parts.count > 64 { state.pointee.parts = [] }
        // `removeAll` costs 150 instructions more.
        while state.pointee.parts.popLast() != nil {}
    }

    /// Throws if the input has ended within a request.
    package func finish() throws(Failure) {
        guard !exchange(&isStopped, with: true), c_nio_llhttp_finish(parser) != HPE_OK else { return }
        throw .malformed
    }

    /// Never changed after this.
    nonisolated(unsafe) private static let settings: UnsafePointer<llhttp_settings_t> = {
        let settings: UnsafeMutablePointer<llhttp_settings_t> = .allocate(capacity: 1)
        c_nio_llhttp_settings_init(settings)
        settings.pointee.on_message_begin = { State.of($0).pointee.beginMessage() }
        settings.pointee.on_url = { State.of($0).pointee.addTarget(.init(start: $1, count: $2)) }
        settings.pointee.on_header_field = { State.of($0).pointee.addSpan(.init(start: $1, count: $2)) }
        settings.pointee.on_header_field_complete = { State.of($0).pointee.endName() }
        settings.pointee.on_header_value = { State.of($0).pointee.addSpan(.init(start: $1, count: $2)) }
        settings.pointee.on_header_value_complete = { State.of($0).pointee.endValue() }
        settings.pointee.on_headers_complete = { State.of($0).pointee.endHead($0.unsafelyUnwrapped) }
        settings.pointee.on_body = { State.of($0).pointee.addBody(.init(start: $1, count: $2)) }
        settings.pointee.on_message_complete = { State.of($0).pointee.endMessage() }
        return UnsafePointer(settings)
    }()
}

/// The callbacks of llhttp. Each returns 0 to continue, or -1 to fail.
private struct State {
    var parts: [RequestPart] = []
    private(set) var failure: RequestParser.Failure = .malformed
    private var head = RequestHead(RequestHeaders())
    private var isInTrailers: Bool = false
    private var headByteCount: Int = 0
    private var fieldCount: Int = 0
    private var hostCount: Int = 0
    /// The current name or value is `saved`, then `span`, which lies in the caller's buffer.
    private var saved: [UInt8] = []
    private var span = UnsafeRawBufferPointer(start: nil, count: 0)
    /// The header whose value is next; nil: it is skipped.
    private var header: RequestHeader?

    static func of(_ parser: UnsafeMutablePointer<llhttp_t>?) -> UnsafeMutablePointer<State> {
        parser.unsafelyUnwrapped.pointee.data.assumingMemoryBound(to: State.self)
    }

    private mutating func fail(_ cause: RequestParser.Failure) -> CInt {
        failure = cause
        return -1
    }

    mutating func beginMessage() -> CInt {
        (isInTrailers, headByteCount, fieldCount, hostCount) = (false, 0, 0, 0)
        if !isKnownUniquelyReferenced(&head) { head = RequestHead(head.headers) }
        head.target.removeAll(keepingCapacity: head.target.capacity <= 1 << 10)
        head.headers.beginRequest()
        return 0
    }

    mutating func addTarget(_ bytes: UnsafeRawBufferPointer) -> CInt {
        guard admit(bytes.count, after: head.target.count) else { return fail(.headTooLarge) }
        head.target.append(contentsOf: bytes.assumingMemoryBound(to: UInt8.self))
        return 0
    }

    @inline(__always)
    mutating func addSpan(_ bytes: UnsafeRawBufferPointer) -> CInt {
        saveSpan()
        guard admit(bytes.count, after: saved.count) else { return fail(.headTooLarge) }
        span = bytes
        return 0
    }

    private mutating func admit(_ byteCount: Int, after fieldByteCount: Int) -> Bool {
        headByteCount += byteCount
        return fieldByteCount + byteCount <= RequestParser.fieldByteCountMax && headByteCount <= RequestParser.headByteCountMax
    }

    /// Call before the caller's buffer becomes invalid.
    @inline(__always)
    mutating func saveSpan() {
        if !span.isEmpty { save(exchange(&span, with: .init(start: nil, count: 0))) }
    }

    @inline(never)
    private mutating func save(_ bytes: UnsafeRawBufferPointer) { saved.append(contentsOf: bytes) }

    /// Passes the complete name or value to `body`, and forgets it.
    @inline(__always)
    private mutating func takeField(_ body: (inout State, UnsafeRawBufferPointer) -> Void) {
        if saved.isEmpty { return body(&self, exchange(&span, with: .init(start: nil, count: 0))) }
        saveSpan()
        exchange(&saved, with: []).withUnsafeBytes { body(&self, $0) }
    }

    mutating func endName() -> CInt {
        fieldCount += 1
        guard fieldCount <= RequestParser.fieldCountMax else { return fail(.headTooLarge) }
        guard !span.isEmpty || !saved.isEmpty else { return -1 }
        takeField { state, name in state.header = state.isInTrailers ? nil : RequestHeader(name: name) }
        return 0
    }

    mutating func endValue() -> CInt {
        takeField { state, value in
            guard let header: RequestHeader = state.header.take() else { return }
            if header == .host { state.hostCount += 1 }
            // llhttp skips only the leading white space.
            var count: Int = value.count
            while count > 0, value[count - 1] == UInt8(ascii: " ") || value[count - 1] == UInt8(ascii: "\t") { count -= 1 }
            state.head.headers.add(header, UnsafeRawBufferPointer(start: value.baseAddress, count: count))
        }
        return 0
    }

    mutating func endHead(_ parser: UnsafeMutablePointer<llhttp_t>) -> CInt {
        guard parser.pointee.http_major == 1, let method = Self.method(llhttp_method(UInt32(parser.pointee.method)))
        else { return -1 }
        head.method = method
        head.isOld = parser.pointee.http_minor == 0
        // An `Upgrade` is declined by ignoring it (RFC 9110, 7.8), so HTTP/1 continues. What follows
        // a CONNECT may already be meant for the tunnel, so the connection closes.
        let isConnect: Bool = UInt32(parser.pointee.method) == HTTP_CONNECT.rawValue
        parser.pointee.upgrade = isConnect ? 1 : 0
        // HTTP/1.0 has no Transfer-Encoding, so a proxy may see another end of the body (RFC 9112, 6.1).
        let hasFaultyFraming: Bool = head.isOld && head.headers.contains(.transferEncoding)
        head.keepsAlive = !isConnect && !hasFaultyFraming && c_nio_llhttp_should_keep_alive(parser) != 0
        guard hostCount == 1 || (hostCount == 0 && head.isOld) else { return fail(.badHost) }
        // llhttp accepts other codings before `chunked`, and leaves them undecoded.
        if let coding = head.headers[.transferEncoding], coding.lowercased() != "chunked" { return fail(.badTransferEncoding) }
        head.resolveTarget()
        head.headers.endRequest()
        isInTrailers = true
        parts.append(.head(head))
        return 0
    }

    private static func method(_ code: llhttp_method) -> HTTPRequest.Method? {
        switch code {
        case HTTP_GET: .get
        case HTTP_POST: .post
        case HTTP_PUT: .put
        case HTTP_PATCH: .patch
        case HTTP_DELETE: .delete
        default: HTTPRequest.Method(String(cString: c_nio_llhttp_method_name(code)))
        }
    }

    /// The chunks of one read become one part, so tiny chunks do not cost an allocation each.
    mutating func addBody(_ bytes: UnsafeRawBufferPointer) -> CInt {
        guard case .body(var body)? = parts.last else {
            parts.append(.body(ByteBuffer(bytes: bytes)))
            return 0
        }
        parts.removeLast()
        body.writeBytes(bytes)
        parts.append(.body(body))
        return 0
    }

    mutating func endMessage() -> CInt {
        parts.append(.end)
        return 0
    }
}
