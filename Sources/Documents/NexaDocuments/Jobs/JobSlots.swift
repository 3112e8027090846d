import Synchronization

/// A semaphore that never blocks. It limits how many jobs hold a costly resource between their
/// steps: sharing the threads among more would only make each hold it longer.
package final class JobSlots: Sendable {
    /// Is returned when it is released.
    package final class Slot {
        fileprivate let slots: JobSlots
        private let database: String

        fileprivate init(_ slots: JobSlots, _ database: String) { (self.slots, self.database) = (slots, database) }

        deinit { slots.holders.withLock { _ = $0.remove(at: $0.firstIndex(of: database)!) } }
    }

    private let count: Int
    private let spareCount: Int
    /// The database of each slot that is taken.
    private let holders = Mutex<[String]>([])

    /// Only a database without a slot gets a spare one.
    package init(count: Int, spareCount: Int = 0) { (self.count, self.spareCount) = (count, spareCount) }

    package func take(for database: String) -> Slot? {
        holders.withLock { holders in
            guard holders.count < count + (holders.contains(database) ? 0 : spareCount) else { return nil }
            holders.append(database)
            return Slot(self, database)
        }
    }
}
