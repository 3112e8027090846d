import NIOHTTP1
import NexaSettings
import NexaTelemetry
import Testing

/// The decisions of tracing. Tests/e2e/test_tracing.py checks the spans themselves.
@Suite struct TracingTests {
    @Test(arguments: [0.001, 0.01, 0.5, 0.9])
    func intervalsYieldTheRatio(ratio: Double) {
        let count: Int = 10_000
        let skipped: Int = (0..<count).reduce(0) {
            $0 + Tracer.sampleInterval(ratio: ratio, fraction: (Double($1) + 0.5) / Double(count))
        }
        #expect(abs(Double(count) / Double(count + skipped) / ratio - 1) < 0.001)
    }

    @Test func extremeRatiosDoNotOverflow() {
        #expect(Tracer.sampleInterval(ratio: 0, fraction: 1) == .max)
        #expect(Tracer.sampleInterval(ratio: 1, fraction: 0x1p-53) == 0)
        #expect(Tracer.sampleInterval(ratio: .leastNonzeroMagnitude, fraction: 0x1p-53) > 1 << 60)
    }

    @Test func endpointsGetThePathOfTraces() throws {
        for (text, host, port, path) in [
            ("http://collector:4318", "collector", 4318, "/v1/traces"), ("http://[::1]/", "::1", 80, "/v1/traces"),
            ("HTTPS://a.example/otlp", "a.example", 443, "/otlp/v1/traces"), ("http://[::1]:9/v1/traces", "::1", 9, "/v1/traces"),
        ] {
            let endpoint: OTLPEndpoint = try #require(OTLPEndpoint(parsing: text))
            #expect((endpoint.host, endpoint.port, endpoint.path) == (host, port, path))
            #expect(OTLPEndpoint(parsing: endpoint.text) == endpoint)
        }
        for text in [
            "", "a:4318", "http://", "http://a:0", "http://a:b", "http://::1", "http://u:p@a", "http://a/?b", "http://a /",
        ] {
            #expect(OTLPEndpoint(parsing: text) == nil, "\(text)")
        }
    }

    private func outcome(_ status: Int, retryAfter: String? = nil, body: [UInt8] = []) -> ExportOutcome {
        var head = HTTPResponseHead(version: .http1_1, status: .custom(code: UInt(status), reasonPhrase: "X"))
        head.headers.add(name: "Content-Type", value: "application/x-protobuf")
        if let retryAfter { head.headers.add(name: "Retry-After", value: retryAfter) }
        // Sun, 06 Nov 1994 08:49:37 GMT
        return ExportOutcome(head, body: body, now: 784_111_777)
    }

    @Test func onlyFourStatusesAreRetried() {
        let retried: [Int] = (300..<600).filter { outcome($0) != .rejected(reason: "HTTP \($0) X") }
        #expect(retried == [429, 502, 503, 504])
    }

    @Test func retryAfterIsSecondsOrADateAndBounded() {
        for (text, seconds) in [
            ("7", 7), ("-7", 0), ("86400", 300), ("soon", 0), ("Sun, 06 Nov 1994 08:50:07 GMT", 30),
            ("Sat, 05 Nov 1994 08:50:07 GMT", 0),
        ] {
            #expect(outcome(503, retryAfter: text) == .retry(reason: "HTTP 503 X", delaySeconds: seconds), "\(text)")
        }
    }

    @Test func aMalformedBodyDoesNotUndoASuccess() {
        let huge: [UInt8] = Array(repeating: 0xFF, count: 9) + [0x01]
        for body: [UInt8] in [[0x0A], [0x0A, 0x05, 0x08], [0x0A] + huge, huge + huge, [0x09, 0x01], [0x0A, 0x0B, 0x08] + huge] {
            #expect(outcome(200, body: body) == .accepted(rejectedCount: 0, warning: nil))
        }
    }

    @Test func backoffDoublesUpToALimit() {
        let milliseconds: [UInt64] = [1, 2, 6, 1_000].map {
            ExportOutcome.backoffNanoseconds(failureCount: $0, jitter: 0) / 1_000_000
        }
        #expect(milliseconds == [250, 500, 8_000, 8_000])
        #expect(ExportOutcome.backoffNanoseconds(failureCount: 3, jitter: 1) == 500_000_000)
    }
}
