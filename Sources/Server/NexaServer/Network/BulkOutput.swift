import NIOCore
import NexaSystem

/// Limits the time that one turn of an event loop spends on the output of streams and on sockets that
/// had been full. Otherwise a small request would wait for megabytes of each other connection.
struct BulkOutput {
    private static let sliceNanoseconds: UInt64 = 250_000

    /// When the first such work of this turn began; 0 if there was none.
    private var start: UInt64 = 0
    private var deferred = CircularBuffer<() -> Void>()

    var hasDeferred: Bool { !deferred.isEmpty }

    /// Whether the turn has time left. It has for the first piece.
    mutating func mayRun() -> Bool {
        let now: UInt64 = MonotonicClock.nanoseconds()
        if start == 0 { start = now }
        return now - start < Self.sliceNanoseconds
    }

    /// Returns false if the caller should run `work` now.
    mutating func postpone(_ work: @escaping () -> Void) -> Bool {
        guard hasDeferred || !mayRun() else { return false }
        deferred.append(work)
        return true
    }

    /// The oldest work, while there is time. With `isFirst` there always is, so that none starves.
    mutating func next(isFirst: Bool) -> (() -> Void)? { hasDeferred && (mayRun() || isFirst) ? deferred.removeFirst() : nil }

    mutating func endTurn() { start = 0 }
}
