import Synchronization

/// What became of the spans, for `/metrics`.
package final class TraceCounters: Sendable {
    package enum DropReason: String, CaseIterable, Sendable {
        /// The exporter did not keep up.
        case queueFull = "queue_full"
        /// The receiver refused them permanently.
        case rejected
        /// Retries did not succeed in time.
        case undeliverable
    }

    private let exported: Atomic<UInt64> = Atomic(0)
    private let failures: Atomic<UInt64> = Atomic(0)
    private let queueFull: Atomic<UInt64> = Atomic(0)
    private let rejected: Atomic<UInt64> = Atomic(0)
    private let undeliverable: Atomic<UInt64> = Atomic(0)

    /// Spans that the receiver accepted.
    package var exportedCount: UInt64 { exported.load(ordering: .relaxed) }
    /// Export requests that failed, including those that a retry made up for.
    package var failureCount: UInt64 { failures.load(ordering: .relaxed) }

    package func droppedCount(_ reason: DropReason) -> UInt64 {
        switch reason {
        case .queueFull: queueFull.load(ordering: .relaxed)
        case .rejected: rejected.load(ordering: .relaxed)
        case .undeliverable: undeliverable.load(ordering: .relaxed)
        }
    }

    func accept(_ count: Int) { exported.add(UInt64(count), ordering: .relaxed) }
    func fail() { failures.add(1, ordering: .relaxed) }

    func drop(_ count: Int, _ reason: DropReason) {
        switch reason {
        case .queueFull: queueFull.add(UInt64(count), ordering: .relaxed)
        case .rejected: rejected.add(UInt64(count), ordering: .relaxed)
        case .undeliverable: undeliverable.add(UInt64(count), ordering: .relaxed)
        }
    }
}
