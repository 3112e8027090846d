import NexaSystem
import Synchronization

/// The node's one budget for work memory and temporary files. `GrantPolicy` decides; this type keeps the totals and the queue.
///
/// Granted memory is taken from the block cache, which evicts blocks for it and gets it back afterwards. Requests reach the
/// accountant through their `WorkContext`, in steps, so the lock is off the per-row path.
package final class MemoryAccountant: Sendable {
    package struct Counters: Sendable {
        package var load = GrantPolicy.Load()
        /// Requests that wait for memory or for their turn to spill.
        package var waitingCount: Int = 0
        package var peakByteCount: Int = 0
        package var waitCount: Int = 0
        package var refusalCount: Int = 0
    }

    struct Waiter {
        let context: WorkContext
        /// 0: it waits for a spill slot.
        let byteCount: Int
        /// Called once, on any thread, when the request has been served.
        let wake: @Sendable () -> Void
    }

    package let policy: GrantPolicy
    /// The limit of all temporary files together.
    package let temporaryByteCountMax: Int
    package let temporarySpace = TemporarySpace()
    package let host: any WorkHost
    private let lock = NexaLock()
    // Guarded by `lock`.
    nonisolated(unsafe) private var totals = Counters()
    nonisolated(unsafe) private var memoryQueue = WaitQueue<Waiter>()
    nonisolated(unsafe) private var spillQueue = WaitQueue<Waiter>()
    /// The database of each spill slot that is taken.
    nonisolated(unsafe) private var spillers: [String] = []

    private let waiting = Atomic<Int>(0)
    let temporary = Atomic<Int>(0)
    let spilled = Atomic<Int>(0)

    package init(_ host: any WorkHost, policy: GrantPolicy? = nil, temporaryByteCountMax: Int = .max) {
        self.host = host
        self.policy = policy ?? GrantPolicy(memoryByteCount: host.memoryByteCount)
        self.temporaryByteCountMax = temporaryByteCountMax
    }

    package var counters: Counters { lock.withLock { totals } }
    /// Some request waits for memory.
    package var isContended: Bool { waiting.load(ordering: .relaxed) > 0 }
    /// Bytes in temporary files now.
    package var temporaryByteCount: Int { temporary.load(ordering: .relaxed) }
    /// Bytes written to temporary files since the start.
    package var spilledByteCount: Int { spilled.load(ordering: .relaxed) }

    /// Whether a request of another database, or a job of the node, waits for memory.
    package func isWanted(outside database: String) -> Bool {
        isContended && lock.withLock { memoryQueue.hasWaiter(outside: database) }
    }

    /// Enlarges a grant. With a nil `need` it cannot fail: the memory is allocated already.
    func grow(from held: Int, to total: Int, _ need: GrantPolicy.Need?) -> Bool {
        let isGranted = lock.withLock {
            if let need, !policy.allows(from: held, to: total, need, under: totals.load) { return false }
            record(from: held, to: total)
            return true
        }
        if isGranted { host.lendCache(total - held) }
        return isGranted
    }

    func shrink(from held: Int, to total: Int) {
        host.lendCache(total - held)
        serve { record(from: held, to: total) }
    }

    /// See `GrantPolicy.Load.isOverLimit`.
    package func setOverLimit(_ isOver: Bool) { serve { totals.load.isOverLimit = isOver } }

    func noteRefusal() { lock.withLock { totals.refusalCount += 1 } }

    func takeSpillSlot(for database: String) -> Bool {
        lock.withLock {
            guard policy.excludedFromSpilling(holders: spillers)?.contains(database) == false else { return false }
            spillers.append(database)
            return true
        }
    }

    var waiterCountPerSpillSlot: Int { lock.withLock { spillQueue.count } / policy.spillerCountMax }

    func releaseSpillSlot(of database: String) {
        serve {
            guard let place = spillers.firstIndex(of: database) else { preconditionFailure("a spill slot is released once") }
            spillers.remove(at: place)
        }
    }

    func enqueue(_ waiter: Waiter, database: String, client: UInt64) {
        serve {
            if waiter.byteCount == 0 {
                spillQueue.add(waiter, database: waiter.context.database, client: client, deadline: waiter.context.deadline)
            } else {
                memoryQueue.add(waiter, database: database, client: client, deadline: waiter.context.deadline)
            }
            totals.waitCount += 1
        }
    }

    /// Only the queue for spill slots skips waiters. In the queue for memory that would refuse large
    /// writes, which need little time once they are admitted.
    func noteTimeout(waited: UInt64, ran: UInt64, now: UInt64) {
        serve { spillQueue.noteTimeout(waited: waited, ran: ran, now: now) }
    }

    /// Removes `context` from the queues. If it was served first, it keeps what it got.
    func dequeue(_ context: WorkContext) {
        serve {
            memoryQueue.remove { $0.context === context }
            spillQueue.remove { $0.context === context }
        }
    }

    private func record(from held: Int, to total: Int) {
        policy.record(from: held, to: total, in: &totals.load)
        totals.peakByteCount = max(totals.peakByteCount, totals.load.grantedByteCount)
    }

    /// Runs `change` under the lock, then makes the grants that it has made possible.
    private func serve(after change: () -> Void) {
        let now = MonotonicClock.nanoseconds()
        var served: [Waiter] = []
        lock.withLock {
            change()
            while let first = memoryQueue.take(now: now, if: { policy.admits($0.byteCount, under: totals.load) }) {
                let held = first.context.receive(first.byteCount)
                record(from: held, to: held + first.byteCount)
                served.append(first)
            }
            while spillQueue.count > 0, let excluded = policy.excludedFromSpilling(holders: spillers),
                let first = spillQueue.take(now: now, skipping: excluded, if: { _ in true })
            {
                spillers.append(first.context.database)
                first.context.receiveSpillSlot()
                served.append(first)
            }
            totals.load.waitingCount = memoryQueue.count
            totals.waitingCount = memoryQueue.count + spillQueue.count
            waiting.store(totals.waitingCount, ordering: .relaxed)
        }
        for waiter in served {
            host.lendCache(waiter.byteCount)
            waiter.wake()
        }
    }
}
