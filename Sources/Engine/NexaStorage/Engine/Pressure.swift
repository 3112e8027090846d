// One number for how hard it is for the engine to keep up with writers, and the delays that it causes them.
//
//     pressure = max(memtables that should be flushed / those there may be,  L0 depth / its limit,  compaction debt / its limit)
//
// Up to one half nothing happens. Above, small writes are limited to a rate that falls from 64 to 1
// MiB/s, and each large batch is delayed by a millisecond. Writers have to stop only when there is
// no memory for another memtable.

import Glibc
import NexaSystem
import NexaWAL
import Synchronization

/// The current pressure, and the delay that writers have yet to take because of it.
final class PressureGauge: Sendable {
    private let bits = Atomic<UInt64>(0)
    /// When the bytes of small writes so far will have been admitted, in `MonotonicClock`.
    private let paidUntil: Atomic<UInt64> = Atomic(0)
    private static let burstNanoseconds: UInt64 = 2_000_000
    private static let sleepNanosecondsMax: UInt64 = 1_000_000

    init() {}

    var value: Double { Double(bitPattern: bits.load(ordering: .relaxed)) }

    func set(_ value: Double) { bits.store(min(max(value, 0), 1).bitPattern, ordering: .relaxed) }

    /// Writers are to be delayed.
    var delays: Bool { value > 0.5 }

    /// Bytes a second that writers may bring at this pressure: 64 MiB/s at one half, 1 MiB/s at one.
    static func admittedByteRate(at pressure: Double) -> Double {
        Double(1 << 20) * exp2(12 * (1 - min(max(pressure, 0.5), 1)))
    }

    /// Whether small writes have used up the admitted rate.
    var isOverdrawn: Bool {
        delays && paidUntil.load(ordering: .relaxed) > MonotonicClock.nanoseconds() + Self.burstNanoseconds
    }

    /// Returns how long the writer of a batch sleeps. Small writes share a token bucket. A large
    /// batch that can sleep pays for itself, so that they do not sleep for its bytes.
    func charge(byteCount: Int, mayBlock: Bool) -> UInt64 {
        guard byteCount < LogOptions.bulkByteCount || !mayBlock else { return Self.sleepNanosecondsMax }
        let now: UInt64 = MonotonicClock.nanoseconds()
        paidUntil.max(now, ordering: .relaxed)
        paidUntil.min(now + 50 * Self.burstNanoseconds, ordering: .relaxed)
        let cost = UInt64(Double(byteCount) * 1e9 / Self.admittedByteRate(at: value))
        let until: UInt64 = paidUntil.add(cost, ordering: .relaxed).newValue
        return min(until - min(until, now + Self.burstNanoseconds), Self.sleepNanosecondsMax)
    }
}

extension Engine {
    /// Computes the pressure from the memtables, L0 and the compaction debt. Called after each edit.
    func updatePressure() {
        // Under a lock, so that an outdated value is not stored last.
        editing.withLock {
            let shape = LevelShape(levels: views.load().view.version.files, policy: CompactionPolicy(options, plan))
            let pressure = pressure(of: shape)
            // A bulk load has twice the limits, and so have the writers that inherit its backlog.
            let isBulk =
                background.isBulkLoading.load(ordering: .relaxed)
                || (background.hasBulkBacklog.load(ordering: .relaxed) && pressure > 0.5)
            background.hasBulkBacklog.store(isBulk, ordering: .relaxed)
            versionPressure.store((isBulk ? pressure / 2 : pressure).bitPattern, ordering: .relaxed)
        }
        updateMemTablePressure(count: pipeline.gate.withLock { pipeline.state.pointee.memTableCount })
    }

    /// The part of the tables.
    func pressure(of shape: LevelShape) -> Double {
        max(
            Double(shape.levelZeroDepth) / Double(options.levelZeroPressureDepth),
            Double(shape.debt) / Double(plan.baseLevelByteCount * 64)
        )
    }

    /// The part that changes with the number of memtables; the part of the tables is remembered.
    func updateMemTablePressure(count: Int) {
        let deferred = plan.deferredMemTableCountMax
        let memTables = Double(max(count - 1 - deferred, 0)) / Double(plan.memTableCountMax - 1 - deferred)
        pressureGauge.set(max(memTables, Double(bitPattern: versionPressure.load(ordering: .relaxed))))
    }

    /// Delays a writer by what its bytes cost at the current pressure.
    func delayWriter(byteCount: Int, mayBlock: Bool = true) {
        let nanoseconds = pressureGauge.charge(byteCount: byteCount, mayBlock: mayBlock)
        guard nanoseconds > 0, mayBlock, !background.isManual else { return }
        counters.delayNanoseconds.add(nanoseconds, ordering: .relaxed)
        var time = timespec(tv_sec: 0, tv_nsec: Int(nanoseconds))
        nanosleep(&time, nil)
    }
}
