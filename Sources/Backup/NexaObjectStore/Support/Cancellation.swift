import NexaSystem

/// A flag that is set once, and that ends sleeps early.
///
/// `@unchecked Sendable`: the flag is behind the condition's lock.
final class Cancellation: @unchecked Sendable {
    private let condition = NexaCondition()
    private var isSet: Bool = false

    var isCancelled: Bool { condition.withLock { isSet } }

    func cancel() {
        condition.withLock { isSet = true }
        condition.broadcast()
    }

    /// False if it was cancelled before or during the sleep.
    func sleep(seconds: Double) -> Bool {
        let deadline: Double = Self.now + seconds
        return condition.withLock {
            while !isSet, case let rest = deadline - Self.now, rest > 0 { _ = condition.wait(nanoseconds: UInt64(rest * 1e9)) }
            return !isSet
        }
    }

    /// Monotonic seconds.
    static var now: Double { Double(MonotonicClock.nanoseconds()) / 1e9 }
}
