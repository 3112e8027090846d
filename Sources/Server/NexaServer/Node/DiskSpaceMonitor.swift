/// Detects that a WAL that ran out of space despite the disk budget has space again.
/// The node then restarts in the same process: its in-memory state may be ahead of the failed WAL,
/// and recovery rebuilds it from the disk.
///
/// This applies only to out-of-space errors. After any other I/O error, writes are refused until an
/// operator restarts the node: the disk may fail again, and in a cluster another node can lead.

import Logging
import NexaStorage

struct DiskSpaceMonitor: Sendable {
    private static let interval: Duration = .seconds(1)
    /// The minimum time between restarts, so that a disk that refills at once causes no restart
    /// loop.
    private static let pause: Duration = .seconds(10)

    let engine: Engine
    let logger: Logger
    /// When the node last restarted after a full disk.
    let lastStart: ContinuousClock.Instant?

    /// Returns true when the node should restart, false if the task is cancelled.
    func waitForRecovery() async -> Bool {
        var isKnown = false
        while true {
            do { try await Task.sleep(for: Self.interval) } catch { return false }
            guard engine.isDiskFull else { continue }
            let byteCount = engine.startByteCount
            if !isKnown {
                isKnown = true
                logger.error(
                    "the disk is full: writes are refused until space is freed",
                    metadata: ["needed_mebibytes": "\(byteCount >> 20 + 1)", "data_dir": "\(engine.layout.directory)"])
            }
            if let lastStart, lastStart.duration(to: .now) < Self.pause { continue }
            if engine.canAllocate(byteCount) { return true }
        }
    }
}
