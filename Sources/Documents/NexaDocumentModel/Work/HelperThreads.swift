import Glibc
import NexaSystem

/// Threads that take over parts of a scan while cores are idle. Any thread may call.
package protocol HelperThreads: Sendable {
    /// Whether `start` would succeed now.
    var isAvailable: Bool { get }
    /// Calls `step` on a helper thread until it returns false or the core is needed for other work.
    /// Does nothing if no core is idle.
    func start(_ step: @escaping @Sendable () -> Bool)
    /// Reports whether a thread that runs beside its helpers had to share its core.
    func report(isContended: Bool)
}

/// Measures whether a thread has had its core to itself. Waiting for the disk counts as sharing, so
/// a scan that the disk limits does not multiply its reads. Confined to the thread that made it.
package struct CoreMeter {
    /// In a shorter time, one interrupt would count as contention.
    private static let nanosecondsMin: UInt64 = 200_000

    private let start: UInt64 = MonotonicClock.nanoseconds()
    private let used: UInt64 = CoreMeter.processorNanoseconds(CLOCK_THREAD_CPUTIME_ID)

    package init() {}

    /// The thread did not run for more than an eighth of the time; nil: too early to tell.
    package var isContended: Bool? {
        let elapsed: UInt64 = MonotonicClock.nanoseconds() - start
        guard elapsed >= Self.nanosecondsMin else { return nil }
        return Self.processorNanoseconds(CLOCK_THREAD_CPUTIME_ID) - used < elapsed - elapsed / 8
    }

    /// Costs a system call.
    package static func processorNanoseconds(_ clock: clockid_t) -> UInt64 {
        var time: timespec = timespec()
        clock_gettime(clock, &time)
        return UInt64(time.tv_sec) * 1_000_000_000 + UInt64(time.tv_nsec)
    }
}
