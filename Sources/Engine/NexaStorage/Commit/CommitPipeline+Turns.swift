// Admission of large records beside point writes. Commits are acknowledged in LSN order, so a point
// write waits until every earlier record is synced and applied. While there are point writes, that
// wait is kept to one large record. Large records take turns: the next one gets its LSN when the
// last one, and the writes that queued behind it, are acknowledged.
//
// A bulk load that runs alone pays for none of this. The wait for a turn is bounded, so nothing
// starves.

import NexaSystem
import Synchronization

extension CommitPipeline {
    /// A record of this size takes a millisecond to sync and apply.
    static let largeRecordByteCount: Int = 256 << 10
    /// For how long a point write counts.
    private static let yieldNanoseconds: UInt64 = 200_000_000
    private static let turnNanosecondsMax: UInt64 = 50_000_000

    var hasPointWriters: Bool { MonotonicClock.nanoseconds() < yieldsUntil.load(ordering: .relaxed) }

    /// Under the gate, before a large record gets its LSN.
    func awaitTurn() {
        if exchange(&state.pointee.hasPointWrite, with: false) {
            yieldsUntil.store(MonotonicClock.nanoseconds() + Self.yieldNanoseconds, ordering: .relaxed)
        }
        guard hasPointWriters, positions.acknowledged < state.pointee.turnLSN else { return }
        // Records that need no sync would otherwise wait for the log thread's next tick.
        gate.unlock()
        hooks.wakeLog()
        gate.lock()
        let end: UInt64 = MonotonicClock.nanoseconds() + Self.turnNanosecondsMax
        state.pointee.waiterCount += 1
        while positions.acknowledged < state.pointee.turnLSN, case let now = MonotonicClock.nanoseconds(), now < end {
            _ = gate.wait(nanoseconds: end - now)
        }
        state.pointee.waiterCount -= 1
    }

    /// Under the gate.
    func noteLargeRecord(_ lsn: LSN) { (state.pointee.largeLSN, state.pointee.turnLSN) = (lsn, .max) }

    /// Under the gate, after a group is acknowledged.
    func passTurn() {
        guard state.pointee.turnLSN == .max, positions.acknowledged >= state.pointee.largeLSN else { return }
        state.pointee.turnLSN = positions.reserved
    }
}
