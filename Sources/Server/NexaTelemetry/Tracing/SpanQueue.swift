// The bounded queue between the event loops and the exporter. The exporter takes all spans at once
// by swapping arrays, so steady traffic allocates nothing, and the two arrays together hold at most
// twice the limits below.

import NexaSystem

/// `@unchecked Sendable`: the variables are guarded by `condition`.
final class SpanQueue: @unchecked Sendable {
    private static let countMax: Int = 8_192
    /// Of the text that the spans retain.
    private static let textByteCountMax: Int = 4 << 20
    /// The exporter wakes at this many spans, or after the delay.
    private static let batchCount: Int = 1_024
    private static let delayNanoseconds: UInt64 = 500_000_000

    private let condition = NexaCondition()
    private var spans: [RequestSpan] = []
    private var textByteCount: Int = 0
    private var isClosed: Bool = false

    /// False if the queue is full.
    func append(_ span: consuming RequestSpan) -> Bool {
        let byteCount: Int = span.textByteCount
        condition.lock()
        let fits: Bool = spans.count < Self.countMax && textByteCount + byteCount <= Self.textByteCountMax
        if fits {
            spans.append(span)
            textByteCount += byteCount
        }
        let isBatch: Bool = fits && spans.count == Self.batchCount
        condition.unlock()
        if isBatch { condition.signal() }
        return fits
    }

    /// Waits for a batch or the delay, then replaces `taken` with the queued spans, which may be
    /// none. False once the queue is closed: these spans are the last.
    func take(into taken: inout [RequestSpan]) -> Bool {
        taken.removeAll(keepingCapacity: true)
        condition.lock()
        defer { condition.unlock() }
        if spans.count < Self.batchCount && !isClosed { _ = condition.wait(nanoseconds: Self.delayNanoseconds) }
        swap(&spans, &taken)
        textByteCount = 0
        return !isClosed
    }

    /// Sleeps, unless the queue is or gets closed; then it returns false.
    func pause(nanoseconds: UInt64) -> Bool {
        let end: UInt64 = MonotonicClock.nanoseconds() + nanoseconds
        condition.lock()
        defer { condition.unlock() }
        while !isClosed, case let now = MonotonicClock.nanoseconds(), now < end { _ = condition.wait(nanoseconds: end - now) }
        return !isClosed
    }

    func close() {
        condition.withLock { isClosed = true }
        condition.signal()
    }
}

extension RequestSpan {
    fileprivate var textByteCount: Int {
        func count(_ text: String?) -> Int { text?.utf8.count ?? 0 }
        return count(database) + count(collection) + count(user) + count(plan) + count(shape)
    }
}
