// The loop of the thread `nexa-trace`: takes the queued spans and sends them in batches, one
// request at a time. While it retries a batch the queue fills, and further spans are dropped.

import Logging
import NIOCore
import NexaSettings
import NexaSystem

struct SpanExporter {
    /// A batch is dropped if its retries take longer.
    private static let retryNanosecondsMax: UInt64 = 60_000_000_000
    private static let warningIntervalNanoseconds: UInt64 = 60_000_000_000

    private let queue: SpanQueue
    private let client: OTLPClient
    private let encoder: SpanEncoder
    private let counters: TraceCounters
    private let logger: Logger
    private var body = ByteBuffer()
    /// Consecutive temporary failures, over all batches.
    private var failureCount: Int = 0
    private var nextWarningNanoseconds: UInt64 = 0
    private var reportedOverflowCount: UInt64 = 0

    init(_ queue: SpanQueue, _ client: OTLPClient, _ encoder: SpanEncoder, _ counters: TraceCounters, _ logger: Logger) {
        self.queue = queue
        self.client = client
        self.encoder = encoder
        self.counters = counters
        self.logger = logger
    }

    /// Returns when the queue is closed and its spans are sent, or at the first failure after that.
    mutating func run() {
        var taken: [RequestSpan] = []
        var isOpen: Bool = true
        while isOpen {
            isOpen = queue.take(into: &taken)
            var rest: ArraySlice<RequestSpan> = taken[...]
            while !rest.isEmpty {
                let spanCount: Int = encoder.encode(&rest)
                body.clear()
                body.writeBytes(encoder.bytes)
                guard deliver(spanCount: spanCount) else { return }
            }
            let overflowCount: UInt64 = counters.droppedCount(.queueFull)
            if overflowCount > reportedOverflowCount {
                reportedOverflowCount = overflowCount
                warn("the queue is full: more requests are sampled than the receiver takes")
            }
        }
    }

    /// Sends `body` until it is accepted, rejected or too old. False if it failed and the node stops.
    private mutating func deliver(spanCount: Int) -> Bool {
        let deadline: UInt64 = MonotonicClock.nanoseconds() + Self.retryNanosecondsMax
        repeat {
            switch client.post(body) {
            case .accepted(let rejectedCount, let warning):
                failureCount = 0
                counters.accept(max(0, spanCount - rejectedCount))
                counters.drop(min(spanCount, rejectedCount), .rejected)
                if let warning { warn("partial success, \(rejectedCount) spans rejected: \(warning)") }
                return true
            case .rejected(let reason):
                counters.fail()
                counters.drop(spanCount, .rejected)
                warn(reason)
                return true
            case .retry(let reason, let delaySeconds):
                counters.fail()
                failureCount += 1
                warn(reason)
                let backoff: UInt64 = ExportOutcome.backoffNanoseconds(failureCount: failureCount, jitter: .random(in: 0...1))
                guard queue.pause(nanoseconds: max(backoff, UInt64(delaySeconds) * 1_000_000_000)) else { return false }
            }
        } while MonotonicClock.nanoseconds() < deadline
        counters.drop(spanCount, .undeliverable)
        return true
    }

    private mutating func warn(_ reason: String) {
        let now: UInt64 = MonotonicClock.nanoseconds()
        guard now >= nextWarningNanoseconds else { return }
        nextWarningNanoseconds = now + Self.warningIntervalNanoseconds
        logger.warning("cannot export all traces", metadata: ["endpoint": "\(client.endpoint.text)", "reason": "\(reason)"])
    }
}
