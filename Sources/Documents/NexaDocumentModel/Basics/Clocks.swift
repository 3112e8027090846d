/// The three clocks of a node, and what each is for. `MonotonicClock` is in NexaStorage.
///
///     clock           counts sleep   jumps   for
///     WallClock       yes            yes     times that people and documents are told: in documents, events, accounts, backups
///                                            and log lines, and the dates of certificates. No decision depends on a duration
///                                            that it measures.
///     MonotonicClock  no             no      work in progress: deadlines of requests, time slices, waits, and limits of clients'
///                                            connections. While the machine sleeps nothing is executed, and timers stand still.
///     BootTime        yes            no      ages that grow while the machine sleeps: of what a follower shows, of the last
///                                            message from a peer or a quorum, of remembered writes and log-ins.
///
/// If the host of a virtual machine stops it and lets it run on later, perhaps only `WallClock` shows that time has passed.

import Glibc
import NexaSystem

package struct WallClock: Sendable {
    /// Microseconds since 1970-01-01 UTC. May jump.
    package let microseconds: @Sendable () -> Int64
    /// The time by which data expires. In a cluster whose clocks disagree it may be earlier.
    package let expiryMicroseconds: @Sendable () -> Int64

    package init(microseconds: @escaping @Sendable () -> Int64, expiryMicroseconds: (@Sendable () -> Int64)? = nil) {
        self.microseconds = microseconds
        self.expiryMicroseconds = expiryMicroseconds ?? microseconds
    }

    /// The clock of the machine.
    package static let system = WallClock {
        var now = timespec()
        clock_gettime(CLOCK_REALTIME, &now)
        return Int64(now.tv_sec) * 1_000_000 + Int64(now.tv_nsec) / 1000
    }
}

/// Time since the machine started, with the time that it slept.
package enum BootTime {
    package static func nanoseconds() -> UInt64 { MonotonicClock.nanoseconds(of: CLOCK_BOOTTIME) }
    package static func microseconds() -> UInt64 { nanoseconds() / 1000 }
}
