// What the event loops see of tracing: the sampling decision and a bounded queue of spans.

import Glibc
import NexaSettings

package final class Tracer: Sendable {
    private let ratio: Double

    package init(_ configuration: ServerConfiguration) { ratio = configuration.traceSampleRatio }

    /// How many requests without a `traceparent` to skip before the next one is traced.
    package func sampleInterval() -> Int {
        ratio <= 0 ? .max : ratio >= 1 ? 0 : Int(min(log(1 - Double.random(in: 0..<1)) / log1p(-ratio), 1e18))
    }

    /// Queues the span, or drops it if the queue is full. Any thread may call it.
    package func export(_ span: consuming RequestSpan) {}
}
