// What the node sees of tracing. Event loops decide which requests to trace and queue a span for
// each; the thread `nexa-trace` encodes and sends them. No request waits for the receiver.
//
//     event loops ─► SpanQueue ─► SpanExporter ─► SpanEncoder ─► OTLPClient ─► receiver

import Glibc
import Logging
import NexaSettings
import NexaSystem

package final class Tracer: Sendable {
    package let counters = TraceCounters()
    private let ratio: Double
    private let random = RandomBits()
    private let queue = SpanQueue()
    private let client: OTLPClient
    private let thread: NexaThread

    /// How long a node that stops tries to send its remaining spans.
    private static let flushNanosecondsMax: UInt64 = 2_000_000_000

    /// Starts the exporter, which runs until `stop`. Nil if traces are off. Throws if the file of
    /// headers or of the CA is invalid; the receiver need not be up.
    package init?(_ configuration: ServerConfiguration, identity: NodeIdentity, logger: Logger) throws {
        guard let endpoint = configuration.otlpEndpoint else { return nil }
        ratio = configuration.traceSampleRatio
        client = try OTLPClient(endpoint, headersFile: configuration.otlpHeadersFile, authority: configuration.otlpTLSAuthority)
        let resource = TraceResource(configuration, identity)
        thread = NexaThread(name: "nexa-trace") { [queue, client, counters] in
            var exporter = SpanExporter(queue, client, SpanEncoder(resource), counters, logger)
            exporter.run()
        }
        logger.info("exporting traces", metadata: ["endpoint": "\(endpoint.text)", "sample_ratio": "\(ratio)"])
    }

    /// How many requests without a `traceparent` to skip before the next one is traced. The
    /// distribution is geometric, as if each request were sampled independently.
    package func sampleInterval() -> Int { Self.sampleInterval(ratio: ratio, fraction: random.fraction()) }

    /// Inverse transform sampling; `fraction` is uniform in (0, 1].
    package static func sampleInterval(ratio: Double, fraction: Double) -> Int {
        if ratio <= 0 { return .max }
        if ratio >= 1 { return 0 }
        return Int(min(log(fraction) / log1p(-ratio), 0x1p62))
    }

    /// The parent of a span that starts a trace, for a caller that needs the trace id.
    package func newTrace() -> TraceContext { random.newTrace() }

    /// Queues the span, or drops and counts it if the queue is full. Any thread may call it.
    package func export(_ span: consuming RequestSpan) {
        if !queue.append(span) { counters.drop(1, .queueFull) }
    }

    /// Begins the final flush and returns at once.
    package func beginStop() {
        queue.close()
        client.abort(after: Self.flushNanosecondsMax)
    }

    /// Waits for the final flush. Call it exactly once.
    package func stop() {
        beginStop()
        thread.join()
        client.shutDown()
    }
}
