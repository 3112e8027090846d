import HeapModule
import NIOCore

/// The order in which the jobs of one priority run: round robin among the databases that have a job
/// that is due, and within a database earliest due first. A job that has used up its time slice is
/// due at once, after those that were due before.
///
///     wake ──► waiting ──► due ── take ──► running ── finish ──► waiting, or removed
///
/// Times are in `MonotonicClock`.
package struct JobQueue<Key: Hashable> {
    package enum Next: Equatable {
        case run(Key)
        /// Nothing is due before this time; `max` if there is no timer.
        case sleep(until: UInt64)
    }

    private enum State {
        /// Only the timer with this sequence number counts.
        case waiting(sequence: UInt64, due: UInt64)
        case due
        case running(isWoken: Bool)
    }

    private struct Timer: Comparable {
        let due: UInt64
        let sequence: UInt64
        let key: Key

        static func < (left: Timer, right: Timer) -> Bool { (left.due, left.sequence) < (right.due, right.sequence) }
    }

    private let database: (Key) -> String
    private var states: [Key: State] = [:]
    private var timers = Heap<Timer>()
    private var sequence: UInt64 = 0
    private var due: [String: CircularBuffer<Key>] = [:]
    /// The keys of `due`, next first, apart from the one that was served last.
    private var turns = CircularBuffer<String>()
    private var served: String?

    package init(database: @escaping (Key) -> String) { self.database = database }

    package var keys: [Key] { Array(states.keys) }

    /// Adds a job, or makes it due now. A running one runs again, so that no wake-up is lost.
    package mutating func wake(_ key: Key, at now: UInt64) {
        switch states[key] {
        case .running: states[key] = .running(isWoken: true)
        case .due: break
        case .waiting(_, let due) where due <= now: break
        case .waiting, nil: schedule(key, at: now)
        }
    }

    package mutating func take(at now: UInt64) -> Next {
        while let timer = timers.min, timer.due <= now || !isCurrent(timer) {
            timers.removeMin()
            guard isCurrent(timer) else { continue }
            states[timer.key] = .due
            let name: String = database(timer.key)
            if due[name] == nil { turns.append(name) }
            due[name, default: CircularBuffer(initialCapacity: 2)].append(timer.key)
        }
        // Only now, so that it follows the databases that have become due during its turn.
        if let served = served.take() { turns.append(served) }
        guard let name = turns.popFirst(), let key = due[name]?.popFirst() else { return .sleep(until: timers.min?.due ?? .max) }
        if due[name]?.isEmpty == true { due[name] = nil } else { served = name }
        states[key] = .running(isWoken: false)
        return .run(key)
    }

    /// Ends a time slice. Without `due` the job is removed; with `max` it waits for `wake`.
    package mutating func finish(_ key: Key, due: UInt64?, at now: UInt64) {
        guard case .running(let isWoken) = states.removeValue(forKey: key) else { preconditionFailure("the job is not running") }
        if let due { schedule(key, at: isWoken ? now : due) }
    }

    private func isCurrent(_ timer: Timer) -> Bool {
        if case .waiting(timer.sequence, _) = states[timer.key] { true } else { false }
    }

    private mutating func schedule(_ key: Key, at due: UInt64) {
        sequence += 1
        states[key] = .waiting(sequence: sequence, due: due)
        if due != .max { timers.insert(Timer(due: due, sequence: sequence, key: key)) }
        // Each wake-up leaves a timer behind, which may be far from the top.
        if timers.count > 2 * states.count + 64 { timers = Heap(timers.unordered.filter(isCurrent)) }
    }
}
