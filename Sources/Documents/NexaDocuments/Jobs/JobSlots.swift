import Synchronization

/// A semaphore that never blocks. It limits how many jobs hold a costly resource between their
/// steps: sharing the threads among more would only make each hold it longer.
package final class JobSlots: Sendable {
    /// Is returned when it is released.
    package final class Slot {
        fileprivate let slots: JobSlots

        fileprivate init(_ slots: JobSlots) { self.slots = slots }

        deinit { slots.freeCount.withLock { $0 += 1 } }
    }

    private let freeCount: Mutex<Int>

    package init(count: Int) { freeCount = Mutex(count) }

    package func take() -> Slot? {
        freeCount.withLock { count in
            guard count > 0 else { return nil }
            count -= 1
            return Slot(self)
        }
    }
}
