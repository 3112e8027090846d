import Glibc

/// The system's clocks in nanoseconds as plain integers.
@usableFromInline
package enum MonotonicClock {
    /// What `clock` says; by default the time since an arbitrary start, without the time that the machine slept.
    @inlinable
    package static func nanoseconds(of clock: clockid_t = CLOCK_MONOTONIC) -> UInt64 {
        var now = timespec()
        clock_gettime(clock, &now)
        return UInt64(now.tv_sec) * 1_000_000_000 + UInt64(now.tv_nsec)
    }
}
