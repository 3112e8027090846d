import Glibc
import NexaSystem

/// Leaves processors and disk to clients between two pieces of a flush or a compaction, of about a mebibyte each: while clients
/// write, and as long as the engine keeps up with them, it rests for as long as the last piece took.
struct Pacer {
    /// For work that nothing waits for: it also rests while clients read, and for longer.
    private let yieldsToReaders: Bool
    private var began = MonotonicClock.nanoseconds()

    /// Longest rest: a piece that took longer was probably interrupted.
    private static let restNanosecondsMax: UInt64 = 4_000_000
    private static let yieldNanosecondsMax: UInt64 = 100_000_000

    init(yieldsToReaders: Bool = false) { self.yieldsToReaders = yieldsToReaders }

    mutating func rest(_ engine: Engine) {
        let background: BackgroundWorkers = engine.background
        // From one half on, the next memtable would delay writers.
        if !background.isManual, engine.pressure < 0.5, background.isBusy || (yieldsToReaders && background.takeReads()) {
            let worked: UInt64 = MonotonicClock.nanoseconds() &- began
            let rest: UInt64 = yieldsToReaders ? min(3 * worked, Self.yieldNanosecondsMax) : min(worked, Self.restNanosecondsMax)
            var time = timespec(tv_sec: 0, tv_nsec: Int(rest))
            nanosleep(&time, nil)
        }
        began = MonotonicClock.nanoseconds()
    }
}
