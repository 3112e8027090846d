// One number for how hard it is for the engine to keep up with writers, and the delays that it causes them.
//
//     pressure = max(memtables that should be flushed / those there may be,  L0 depth / its limit,  compaction debt / its limit)
//
// Up to one half nothing happens. Above, small writes are limited to a rate that falls from 64 to 1
// MiB/s, and each large batch is delayed by a millisecond. If compaction lags, large batches are
// also limited to four times that rate. Writers have to stop only when there is no memory for
// another memtable.

import Glibc
import NexaSystem
import NexaWAL
import Synchronization

/// The current pressure, and the delay that writers have yet to take because of it.
final class PressureGauge: Sendable {
    private let bits = Atomic<UInt64>(0)
    /// When the bytes of small writes so far will have been admitted, in `MonotonicClock`.
    private let paidUntil: Atomic<UInt64> = Atomic(0)
    /// The same for large batches.
    private let bulkPaidUntil = Atomic<UInt64>(0)
    private static let bulkSleepNanosecondsMax: UInt64 = 500_000_000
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

    /// The same for large batches.
    var isBulkOverdrawn: Bool { bulkPaidUntil.load(ordering: .relaxed) > MonotonicClock.nanoseconds() }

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

    /// Returns how long a large batch waits for those admitted before it.
    func admit(byteCount: Int, at pressure: Double) -> UInt64 {
        let now = MonotonicClock.nanoseconds()
        bulkPaidUntil.max(now, ordering: .relaxed)
        bulkPaidUntil.min(now + Self.bulkSleepNanosecondsMax, ordering: .relaxed)
        let cost = UInt64(Double(byteCount) * 1e9 / (4 * Self.admittedByteRate(at: pressure)))
        return min(max(bulkPaidUntil.add(cost, ordering: .relaxed).oldValue, now) - now, Self.bulkSleepNanosecondsMax)
    }
}

extension Engine {
    /// Computes the pressure from the memtables, L0 and the compaction debt. Called after each edit.
    func updatePressure() {
        // Under a lock, so that an outdated value is not stored last.
        editing.withLock {
            let shape = LevelShape(levels: views.load().view.version.files, policy: CompactionPolicy(options, plan))
            let pressure = pressure(of: shape)
            // A bulk load has higher limits, and so have the writers that inherit its backlog.
            let isBulk =
                background.isBulkLoading.load(ordering: .relaxed)
                || (background.hasBulkBacklog.load(ordering: .relaxed) && pressure > 0.5)
            background.hasBulkBacklog.store(isBulk, ordering: .relaxed)
            versionPressure.store(
                (isBulk ? pressure / CompactionPolicy.tieredTolerance : pressure).bitPattern, ordering: .relaxed)
        }
        updateMemTablePressure(count: pipeline.gate.withLock { pipeline.state.pointee.memTableCount })
    }

    /// The part of the tables.
    func pressure(of shape: LevelShape) -> Double {
        max(
            Double(shape.levelZeroDepth) / Double(options.levelZeroPressureDepth),
            Double(shape.debt) / Double(CompactionPolicy(options, plan).debtByteCountMax)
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
        if mayBlock { delay(nanoseconds) }
    }

    /// Whether writes of this size come faster than they are admitted. Clients back off for as long
    /// as they are told to, so the pressure alone would take them far below that rate.
    package func exceedsAdmittedRate(byteCount: Int) -> Bool {
        byteCount < LogOptions.bulkByteCount ? pressureGauge.isOverdrawn : pressureGauge.isBulkOverdrawn
    }

    /// Slows large batches to the pace of compaction, which bounds L0. The caller holds no latch.
    package func throttleBatch(byteCount: Int) {
        let pressure = Double(bitPattern: versionPressure.load(ordering: .relaxed))
        guard pressure > 0.5, byteCount >= LogOptions.bulkByteCount else { return }
        delay(pressureGauge.admit(byteCount: byteCount, at: pressure))
    }

    private func delay(_ nanoseconds: UInt64) {
        guard nanoseconds > 0, !background.isManual else { return }
        counters.delayNanoseconds.add(nanoseconds, ordering: .relaxed)
        var time = timespec(tv_sec: 0, tv_nsec: Int(nanoseconds))
        nanosleep(&time, nil)
    }
}
