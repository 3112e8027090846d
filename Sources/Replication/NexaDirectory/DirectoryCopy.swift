import NexaReplication
import NexaSystem

/// Copies all entries into the cache, for the time that etcd is down. It reads a page at a time, so
/// that no other work of a round waits for the size of the directory.
struct DirectoryCopy {
    /// So that each node reads about 100 entries per second.
    private static let nanosecondsPerEntry: UInt64 = 10_000_000

    private var pass: (startedAt: UInt64, next: String, count: Int)?
    private var dueAt: UInt64 = 0

    var isInProgress: Bool { pass != nil }

    /// Returns whether it has completed a pass.
    mutating func step(_ state: DirectoryState) throws(SharedRecordFailure) -> Bool {
        let now: UInt64 = MonotonicClock.nanoseconds()
        guard pass != nil || now >= dueAt else { return false }
        let (startedAt, start, before): (UInt64, String, Int) = pass ?? (now, "", 0)
        let (entries, next) = try state.store.page(from: start)
        let count: Int = before + entries.count
        state.with { shared in for (name, stored) in entries { shared.cache.learn(name, stored, askedAt: startedAt) } }
        if let next, count < DirectoryCache.entryCountMax {
            pass = (startedAt, next, count)
            return false
        }
        state.with { $0.cache.forget(before: startedAt) }
        (pass, dueAt) = (nil, startedAt + UInt64(count) * Self.nanosecondsPerEntry)
        return true
    }
}
