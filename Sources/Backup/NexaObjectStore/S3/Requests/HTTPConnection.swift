import CHTTP
import Glibc

/// A libcurl handle, which keeps its connection between requests.
///
/// `@unchecked Sendable`: one thread at a time takes it from the pool of `S3Client`.
final class HTTPConnection: @unchecked Sendable {
    private static let connectTimeoutMilliseconds: Int = 10_000
    private static let stallTimeoutSeconds: Int = 30

    /// Collects a response from libcurl's callbacks.
    final class Receiver {
        static let headerByteCountMax: Int = 256 << 10

        let cancellation: Cancellation
        let bodyByteCountMax: Int
        var response = HTTPResponse(status: 0)
        var headerByteCount: Int = 0
        /// libcurl 7.88 reports success if the connection closes within the header.
        var isHeaderComplete: Bool = false

        init(cancellation: Cancellation, bodyByteCountMax: Int) {
            self.cancellation = cancellation
            self.bodyByteCountMax = bodyByteCountMax
        }

        static func from(_ pointer: UnsafeMutableRawPointer?) -> Receiver { Unmanaged.fromOpaque(pointer!).takeUnretainedValue() }

        func receive(_ bytes: UnsafeRawBufferPointer, isHeader: Bool) -> Bool {
            guard isHeader else {
                response.body.append(contentsOf: bytes)
                return response.body.count <= bodyByteCountMax
            }
            let line: String = Text.trimmed(String(decoding: bytes, as: UTF8.self))
            isHeaderComplete = line.isEmpty
            if line.hasPrefix("HTTP/") {
                response.headers = [:]
            } else if let (name, value) = Text.pair(line, separator: ":") {
                response.headers[name.lowercased()] = value
                if name.lowercased() == "content-length", let count = Int(value), (0...bodyByteCountMax).contains(count) {
                    response.body.reserveCapacity(count)
                }
            }
            headerByteCount += bytes.count
            return headerByteCount <= Self.headerByteCountMax
        }
    }

    private let handle: OpaquePointer

    static func loadLibrary() throws(ObjectStores.Misconfiguration) {
        guard let reason = nexa_http_load() else { return }
        throw .init("S3 needs libcurl 7.54 or newer (Debian: libcurl4): \(String(cString: reason))")
    }

    /// Seconds since 1970.
    static func parseDate(_ text: String?) -> Int64? { text.map { nexa_http_parse_date($0) }.flatMap { $0 < 0 ? nil : $0 } }

    init() throws(S3Failure) {
        guard let handle = nexa_http_open() else { throw S3Failure(.permanent, "libcurl cannot allocate a handle") }
        self.handle = handle
    }

    deinit { nexa_http_close(handle) }

    /// Sends the request once. `peer` names the server in errors.
    func perform(
        _ request: S3Request, to url: String, peer: String, body: UnsafeRawBufferPointer, caBundle: String?,
        cancellation: Cancellation
    ) throws(S3Failure) -> HTTPResponse {
        var strings: [UnsafeMutablePointer<CChar>] = []
        defer { for string in strings { free(string) } }
        func copy(_ text: String) -> UnsafePointer<CChar>? {
            strings.append(strdup(text))
            return UnsafePointer(strings.last)
        }
        let receiver = Receiver(cancellation: cancellation, bodyByteCountMax: request.responseByteCountMax)
        let headers: [UnsafePointer<CChar>?] = request.headers.map { copy("\($0.key): \($0.value)") } + [nil]
        var status: Int = 0
        let outcome: nexa_http_outcome = headers.withUnsafeBufferPointer { lines in
            var call: nexa_http_request = nexa_http_request(
                method: copy(request.method), url: copy(url), headers: lines.baseAddress, ca_file: caBundle.flatMap(copy),
                body: body.baseAddress, body_size: body.count, connect_timeout_ms: Self.connectTimeoutMilliseconds,
                stall_timeout_s: Self.stallTimeoutSeconds, total_timeout_ms: Int(request.timeoutSeconds * 1000),
                context: Unmanaged.passUnretained(receiver).toOpaque(),
                receive: { Receiver.from($0).receive(UnsafeRawBufferPointer(start: $2, count: $3), isHeader: $1) },
                may_continue: { !Receiver.from($0).cancellation.isCancelled })
            return nexa_http_perform(handle, &call, &status)
        }
        receiver.response.status = status
        if outcome == .answered, receiver.isHeaderComplete, status >= 200 { return receiver.response }
        let reason: String = peer + ": " + Text.trimmed(String(cString: nexa_http_error(handle)))
        switch outcome {
        case .answered: throw S3Failure(.transient, "the connection closed within the header of the response")
        case .unreachable: throw S3Failure(.unreachable, "cannot connect to " + reason)
        case .interrupted: throw S3Failure(.transient, "no complete response from " + reason)
        case .failed: throw S3Failure(.permanent, "cannot use " + reason)
        case .stopped where cancellation.isCancelled: throw S3Failure(.cancelled, "")
        case .stopped: throw S3Failure(.permanent, "the response is larger than the request allows")
        }
    }
}
