import Glibc
import Logging
import NexaCommands
import NexaSystem
import Synchronization

/// Counts and logs the turns in which an event loop kept its connections waiting for long.
final class StallMonitor: Sendable {
    /// One thread's part. Reading a thread's CPU time is a system call, so it is read only after a
    /// stall and every few milliseconds; the reported time may include that much of earlier turns.
    struct Watch {
        private static let stallNanoseconds: UInt64 = 100_000_000
        private static let readingNanoseconds: UInt64 = 20_000_000

        private var readAt: UInt64 = 0
        private var cpuNanoseconds: UInt64 = 0

        /// Call on a thread before its first turn.
        mutating func reset() { cpuNanoseconds = MonotonicClock.nanoseconds(of: CLOCK_THREAD_CPUTIME_ID) }

        @inline(__always)
        mutating func turnEnded(at now: UInt64, after nanoseconds: UInt64, _ monitor: StallMonitor) {
            guard now &- readAt >= Self.readingNanoseconds else { return }
            let before: UInt64 = cpuNanoseconds
            reset()
            readAt = now
            if nanoseconds >= Self.stallNanoseconds { monitor.report(nanoseconds, cpu: cpuNanoseconds &- before) }
        }
    }

    private let logger: Logger
    /// The lock makes its writers one.
    private let metrics: Mutex<LoopMetrics>

    init(_ node: NodeContext) {
        logger = node.logger
        metrics = Mutex(node.telemetry.makeMetrics())
    }

    private func report(_ nanoseconds: UInt64, cpu: UInt64) {
        metrics.withLock { $0.add(to: .stalls) }
        logger.notice(
            "event loop stalled",
            metadata: ["milliseconds": "\(nanoseconds / 1_000_000)", "cpu_milliseconds": "\(min(cpu, nanoseconds) / 1_000_000)"])
    }
}
