import HeapModule

/// The order in which the jobs of one priority run: earliest due first. A job that has used up its
/// time slice is due at once, after those that were due before, which gives round robin.
///
///     add ──► waiting ── take ──► running ── finish ──► waiting, or removed
///
/// Times are in `MonotonicClock`.
package struct JobQueue<Key: Hashable> {
    package enum Next: Equatable {
        case run(Key)
        /// Nothing is due before this time; `max` if there is no waiting job.
        case sleep(until: UInt64)
    }

    private enum State {
        /// Only the timer with this sequence number counts.
        case waiting(sequence: UInt64, due: UInt64)
        case running(isWoken: Bool)
    }

    private struct Timer: Comparable {
        let due: UInt64
        let sequence: UInt64
        let key: Key

        static func < (left: Timer, right: Timer) -> Bool { (left.due, left.sequence) < (right.due, right.sequence) }
    }

    private var states: [Key: State] = [:]
    private var timers = Heap<Timer>()
    private var sequence: UInt64 = 0

    package init() {}

    /// Adds a job, or makes it due now. A running one runs again, so that no wake-up is lost.
    package mutating func wake(_ key: Key, at now: UInt64) {
        switch states[key] {
        case .running: states[key] = .running(isWoken: true)
        case .waiting(_, let due) where due <= now: break
        case .waiting, nil: schedule(key, at: now)
        }
    }

    package mutating func take(at now: UInt64) -> Next {
        while let timer = timers.min {
            guard case .waiting(timer.sequence, _) = states[timer.key] else {
                timers.removeMin()
                continue
            }
            guard timer.due <= now else { return .sleep(until: timer.due) }
            timers.removeMin()
            states[timer.key] = .running(isWoken: false)
            return .run(timer.key)
        }
        return .sleep(until: .max)
    }

    /// Ends a time slice. Without `due` the job is removed.
    package mutating func finish(_ key: Key, due: UInt64?, at now: UInt64) {
        guard case .running(let isWoken) = states.removeValue(forKey: key) else { preconditionFailure("the job is not running") }
        if let due { schedule(key, at: isWoken ? now : due) }
    }

    private mutating func schedule(_ key: Key, at due: UInt64) {
        sequence += 1
        states[key] = .waiting(sequence: sequence, due: due)
        timers.insert(Timer(due: due, sequence: sequence, key: key))
    }
}
