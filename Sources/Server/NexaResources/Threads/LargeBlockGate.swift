import NexaSystem

/// Limits the jobs of a pool that hold large blocks: a block can have 16 MiB, and a point read
/// reserves no work memory.
final class LargeBlockGate: Sendable {
    /// A job inside may need a latch or a block that a waiting job holds. So one more is admitted
    /// when none has entered for this long.
    private static let stallNanosecondsMax: UInt64 = 250_000_000

    private let capacity: Int
    private let condition = NexaCondition()
    // Guarded by `condition`.
    nonisolated(unsafe) private var count: Int = 0
    nonisolated(unsafe) private var enteredCount: UInt64 = 0

    init(capacity: Int) { self.capacity = capacity }

    func enter() {
        condition.withLock {
            while count >= capacity {
                let seen: UInt64 = enteredCount
                if !condition.wait(nanoseconds: Self.stallNanosecondsMax), enteredCount == seen { break }
            }
            count += 1
            enteredCount += 1
        }
    }

    func leave() {
        condition.withLock { count -= 1 }
        condition.signal()
    }
}
