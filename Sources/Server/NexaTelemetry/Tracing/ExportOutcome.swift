// What a response means for its batch, by the section "OTLP/HTTP Response" of the OTLP
// specification, and how long to wait before a retry.

import Glibc
import NIOHTTP1

package enum ExportOutcome: Equatable, Sendable {
    /// The receiver took the batch except for `rejectedCount` spans, which must not be sent again.
    case accepted(rejectedCount: Int, warning: String?)
    /// The batch must not be sent again.
    case rejected(reason: String)
    /// A temporary failure. `delaySeconds` is what Retry-After asks for, or 0.
    case retry(reason: String, delaySeconds: Int)

    private static let retryableStatuses: Set<UInt> = [429, 502, 503, 504]
    /// So that a wrong Retry-After cannot turn traces off for good.
    private static let delaySecondsMax: Int = 300
    private static let messageByteCountMax: Int = 200

    /// - Parameter now: Unix time in seconds.
    package init(_ head: HTTPResponseHead, body: [UInt8], now: Int) {
        let type: String = head.headers.first(name: "Content-Type")?.lowercased() ?? ""
        let isProtobuf: Bool = type.hasPrefix("application/x-protobuf")
        let message = ProtobufMessage(isProtobuf ? body[...] : [])
        if (200..<300).contains(head.status.code) {
            // ExportTraceServiceResponse { 1 partial_success { 1 rejected_spans, 2 error_message } }
            let partial = ProtobufMessage(message.bytes[1] ?? [])
            let count: Int = max(0, Int(truncatingIfNeeded: partial.varints[1] ?? 0))
            let warning: String? = Self.text(partial.bytes[2]) ?? (count > 0 ? "the receiver gave no reason" : nil)
            self = .accepted(rejectedCount: count, warning: warning)
            return
        }
        // google.rpc.Status { 2 message }. Proxies respond with text.
        let detail: String? = Self.text(isProtobuf ? message.bytes[2] : type.hasPrefix("text/html") ? nil : body[...])
        let reason: String = "HTTP \(head.status.code) \(head.status.reasonPhrase)" + (detail.map { ": " + $0 } ?? "")
        guard Self.retryableStatuses.contains(head.status.code) else {
            self = .rejected(reason: reason)
            return
        }
        let delay: Int = head.headers.first(name: "Retry-After").flatMap { Int($0) ?? Self.unixTime($0).map { $0 - now } } ?? 0
        self = .retry(reason: reason, delaySeconds: min(max(0, delay), Self.delaySecondsMax))
    }

    /// Exponential backoff from 0.25 to 8 s, of which `jitter`, in (0, 1], takes off up to half.
    package static func backoffNanoseconds(failureCount: Int, jitter: Double) -> UInt64 {
        UInt64(Double(250_000_000 << min(failureCount - 1, 5)) * (1 - jitter / 2))
    }

    /// The start of a message, on one line.
    private static func text(_ bytes: ArraySlice<UInt8>?) -> String? {
        let words = (bytes ?? []).prefix(messageByteCountMax).split { $0 <= UInt8(ascii: " ") }
        return words.isEmpty ? nil : words.map { String(decoding: $0, as: UTF8.self) }.joined(separator: " ")
    }

    /// Parses an HTTP date, `Sun, 06 Nov 1994 08:49:37 GMT`.
    private static func unixTime(_ date: String) -> Int? {
        let months: [Substring] = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec".split(separator: " ")
        let parts: [Substring] = date.split { $0 == " " || $0 == ":" }
        let numbers: [Int32] = parts.compactMap { UInt16($0).map(Int32.init) }
        guard parts.count == 8, numbers.count == 5, let month = months.firstIndex(of: parts[2]) else { return nil }
        var time = tm()
        (time.tm_mday, time.tm_mon, time.tm_year) = (numbers[0], Int32(month), numbers[1] - 1900)
        (time.tm_hour, time.tm_min, time.tm_sec) = (numbers[2], numbers[3], numbers[4])
        return timegm(&time)
    }
}
