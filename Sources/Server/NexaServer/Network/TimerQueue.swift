import HeapModule
import NIOCore

/// The timers of a `SocketLoop`, by deadline and then in the order of insertion.
///
/// Most timers are timeouts that get cancelled. These are purged whenever the heap has doubled, so
/// its size follows the live timers and not the request rate, at amortized constant cost.
package struct TimerQueue {
    /// `@unchecked Sendable`: confined to the loop once it has been handed to it.
    package final class Timer: @unchecked Sendable {
        private var body: ((_ isDue: Bool) -> Void)?

        /// `body` runs at most once, with false if the loop stops before the deadline.
        package init(_ body: @escaping (_ isDue: Bool) -> Void) { self.body = body }

        fileprivate var isLive: Bool { body != nil }

        package func fire(isDue: Bool) { body.take()?(isDue) }

        package func cancel() { _ = body.take() }
    }

    private struct Entry: Comparable {
        let deadline: NIODeadline
        let number: UInt64
        let timer: Timer

        static func < (left: Entry, right: Entry) -> Bool { (left.deadline, left.number) < (right.deadline, right.number) }
        static func == (left: Entry, right: Entry) -> Bool { left.number == right.number }
    }

    private static let purgeCountMin: Int = 64

    private var entries = Heap<Entry>()
    private var insertedCount: UInt64 = 0
    private var purgeCount = TimerQueue.purgeCountMin
    /// The earliest deadline, which may be that of a cancelled timer.
    package private(set) var deadline: NIODeadline?

    package init() {}

    package var count: Int { entries.count }

    package mutating func insert(_ timer: Timer, at time: NIODeadline) {
        if count >= purgeCount {
            entries = Heap(entries.unordered.filter(\.timer.isLive))
            purgeCount = max(Self.purgeCountMin, 2 * count)
        }
        insertedCount += 1
        entries.insert(Entry(deadline: time, number: insertedCount, timer: timer))
        deadline = entries.min?.deadline
    }

    /// Removes the first timer if it is due.
    @inline(__always)
    package mutating func pop(at now: NIODeadline) -> Timer? {
        guard let deadline, deadline <= now else { return nil }
        defer { self.deadline = entries.min?.deadline }
        return entries.removeMin().timer
    }
}
