import NIOCore
import NexaSystem
import Synchronization

/// Makes transactions that keep conflicting take turns. With optimistic validation alone, n of them
/// on one document need n²/2 attempts, and short writers can starve a longer transaction forever.
///
/// A claim is advice, not a lock: validation does not rely on it, and it expires whatever its owner
/// does. Claims never overlap. A BEGIN that meets one waits in the FIFO queue of the claimed
/// target, holding nothing, so there are no deadlocks.
package final class Claims: Sendable {
    package struct Request: Equatable, Sendable {
        package let owner: UInt64
        let targets: [RetryToken.Target]
        /// The duration of the claim.
        let nanoseconds: UInt64

        package init(owner: UInt64, targets: [RetryToken.Target], nanoseconds: UInt64) {
            (self.owner, self.targets, self.nanoseconds) = (owner, targets, nanoseconds)
        }
    }

    private typealias Waiter = (request: Request, wake: @Sendable () -> Void)

    private struct State {
        /// `end` is in `MonotonicClock`.
        var claims: [(request: Request, end: UInt64)] = []
        var queues: [RetryToken.Target: CircularBuffer<Waiter>] = [:]
        var waiterCount: Int = 0
        /// Waiters to wake once the lock is released.
        var granted: [Waiter] = []
        /// Runs the timer that expires claims while there are waiters.
        var eventLoop: (any EventLoop)?
        var timerAt: UInt64 = .max

        /// The claimed target that keeps `request` waiting.
        func obstacle(to request: Request) -> RetryToken.Target? {
            claims.lazy.flatMap(\.request.targets).first { request.targets.contains(where: $0.overlaps) }
        }

        mutating func grant(_ request: Request, now: UInt64) {
            if claims.count < Claims.countMax { claims.append((request, now + request.nanoseconds)) }
        }

        mutating func enqueue(_ waiter: Waiter, now: UInt64) {
            if let target = obstacle(to: waiter.request) { return queues[target, default: []].append(waiter) }
            grant(waiter.request, now: now)
            granted.append(waiter)
        }

        /// Ends claims, and passes their targets on. O(1) for each turn on a hot document.
        mutating func remove(now: UInt64, where hasEnded: ((request: Request, end: UInt64)) -> Bool) {
            guard claims.contains(where: hasEnded) else { return }
            let freed: [RetryToken.Target] = claims.filter(hasEnded).flatMap(\.request.targets)
            claims.removeAll(where: hasEnded)
            for target: RetryToken.Target in freed {
                guard var queue = queues.removeValue(forKey: target) else { continue }
                while let next = queue.first, obstacle(to: next.request) != target { enqueue(queue.removeFirst(), now: now) }
                if !queue.isEmpty { queues[target] = queue }
            }
        }
    }

    /// Each write searches all claims while there is one.
    private static let countMax: Int = 64

    /// Whether there may be a claim: all that a write pays otherwise.
    package let isActive: Atomic<Bool> = Atomic(false)
    private let waiterCountMax: Int
    private let lock = NexaLock()
    nonisolated(unsafe) private var state = State()  // guarded by `lock`

    package init(waiterCountMax: Int) { self.waiterCountMax = waiterCountMax }

    /// Returns true if a target is claimed and the caller has to `wait`. Otherwise the request is
    /// granted if `claimsIfFree`, and there is room for it.
    package func mustWait(_ request: Request, claimsIfFree: Bool) -> Bool {
        update { state, now in
            if state.obstacle(to: request) != nil { return state.waiterCount < waiterCountMax }
            if claimsIfFree { state.grant(request, now: now) }
            return false
        }
    }

    /// Calls `wake`, on any thread, when the request is granted.
    package func wait(_ request: Request, on eventLoop: any EventLoop, wake: @escaping @Sendable () -> Void) {
        update { state, now in
            state.eventLoop = eventLoop
            state.waiterCount += 1
            state.enqueue((request, wake), now: now)
        }
    }

    package func release(_ owner: UInt64) {
        guard isActive.load(ordering: .relaxed) else { return }
        update { state, now in state.remove(now: now) { $0.request.owner == owner } }
    }

    /// At shutdown: waiters refer to their connections, and those to this object.
    package func removeWaiters() {
        _ = update { state, _ in
            (state.waiterCount, state.eventLoop) = (state.granted.count, nil)
            return exchange(&state.queues, with: [:])
        }
    }

    /// The first target that another owner has claimed and that `affects` selects.
    package func first(
        notOf owner: UInt64? = nil, where affects: (RetryToken.Target) -> Bool
    ) -> (target: RetryToken.Target, end: UInt64)? {
        // The search runs outside the lock, because it may walk a large write set.
        for claim in update({ state, _ in state.claims }) where claim.request.owner != owner {
            if let target = claim.request.targets.first(where: affects) { return (target, claim.end) }
        }
        return nil
    }

    /// Expires claims, runs `body`, and wakes the waiters whose turn has come.
    private func update<Result>(_ body: (inout State, _ now: UInt64) -> Result) -> Result {
        lock.lock()
        let now: UInt64 = MonotonicClock.nanoseconds()
        state.remove(now: now) { $0.end <= now }
        let result: Result = body(&state, now)
        let granted: [Waiter] = exchange(&state.granted, with: [])
        state.waiterCount -= granted.count
        isActive.store(!state.claims.isEmpty, ordering: .relaxed)
        if state.timerAt <= now { state.timerAt = .max }
        let end: UInt64 = state.waiterCount > 0 ? state.claims.lazy.map(\.end).min() ?? .max : .max
        let eventLoop: (any EventLoop)? = end < state.timerAt ? state.eventLoop : nil
        if eventLoop != nil { state.timerAt = end }
        lock.unlock()
        eventLoop?.scheduleTask(deadline: .uptimeNanoseconds(end)) { self.update { _, _ in } }
        for waiter: Waiter in granted { waiter.wake() }
        return result
    }
}
