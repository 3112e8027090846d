import Synchronization

/// Limits a warning that every search could cause to one a minute.
package struct WarningLimit: ~Copyable, Sendable {
    private static let intervalNanoseconds: UInt64 = 60_000_000_000

    private let next = Atomic<UInt64>(0)

    package init() {}

    /// `now` is in `MonotonicClock`.
    package func admits(at now: UInt64) -> Bool {
        let due = next.load(ordering: .relaxed)
        return now >= due
            && next.compareExchange(expected: due, desired: now + Self.intervalNanoseconds, ordering: .relaxed).exchanged
    }
}
