/// Paces a request that is repeated until it has a response. The default is due at once.
struct RetryTimer: Sendable {
    private(set) var dueAt: Microseconds = 0

    func isDue(at now: Microseconds) -> Bool { now >= dueAt }

    mutating func restart(at now: Microseconds, interval: Microseconds) { dueAt = now + interval }

    /// Returns whether the timer was due, and restarts it if so.
    mutating func fire(at now: Microseconds, interval: Microseconds) -> Bool {
        guard isDue(at: now) else { return false }
        restart(at: now, interval: interval)
        return true
    }
}
