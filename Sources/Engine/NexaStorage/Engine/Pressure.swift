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

/// A token bucket, kept as the time at which all bytes so far will have been admitted (GCRA).
struct AdmissionBucket: ~Copyable, Sendable {
    let burstNanoseconds: UInt64
    /// Debt beyond this is forgiven.
    let debtNanosecondsMax: UInt64
    private let paidUntil = Atomic<UInt64>(0)

    init(burstNanoseconds: UInt64, debtNanosecondsMax: UInt64) {
        self.burstNanoseconds = burstNanoseconds
        self.debtNanosecondsMax = debtNanosecondsMax
    }

    /// How far the writers are ahead of the rate, beyond the burst.
    var debtNanoseconds: UInt64 {
        let until = paidUntil.load(ordering: .relaxed)
        return min(until - min(until, MonotonicClock.nanoseconds() + burstNanoseconds), debtNanosecondsMax)
    }

    func charge(byteCount: Int, byteRate: Double) {
        let now = MonotonicClock.nanoseconds()
        paidUntil.max(now, ordering: .relaxed)
        paidUntil.min(now + debtNanosecondsMax, ordering: .relaxed)
        paidUntil.add(UInt64(Double(byteCount) * 1e9 / byteRate), ordering: .relaxed)
    }
}

/// The current pressure, and the delay that writers have yet to take because of it.
final class PressureGauge: Sendable {
    private let bits = Atomic<UInt64>(0)
    /// Large batches have their own bucket, so that small writes do not sleep for their bytes.
    let small = AdmissionBucket(burstNanoseconds: 2_000_000, debtNanosecondsMax: 100_000_000)
    let bulk = AdmissionBucket(burstNanoseconds: 50_000_000, debtNanosecondsMax: 400_000_000)
    /// The longest sleep of a writer that holds latches.
    static let sleepNanosecondsMax: UInt64 = 1_000_000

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
    var isOverdrawn: Bool { delays && small.debtNanoseconds > 0 }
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

    /// Charges a commit at the current pressure, and delays its writer briefly.
    func delayWriter(byteCount: Int, mayBlock: Bool = true) {
        guard byteCount >= LogOptions.bulkByteCount, mayBlock else {
            pressureGauge.small.charge(byteCount: byteCount, byteRate: PressureGauge.admittedByteRate(at: pressure))
            if mayBlock { delay(min(pressureGauge.small.debtNanoseconds, PressureGauge.sleepNanosecondsMax)) }
            return
        }
        let backlog = Double(bitPattern: versionPressure.load(ordering: .relaxed))
        if backlog > 0.5 {
            pressureGauge.bulk.charge(byteCount: byteCount, byteRate: 4 * PressureGauge.admittedByteRate(at: backlog))
        }
        delay(PressureGauge.sleepNanosecondsMax)
    }

    /// Whether writes of this size come faster than they are admitted. Clients back off for as long
    /// as they are told to, so the pressure alone would take them far below that rate.
    package func exceedsAdmittedRate(byteCount: Int) -> Bool {
        byteCount < LogOptions.bulkByteCount ? pressureGauge.isOverdrawn : bulkDelayNanoseconds > 0
    }

    /// The pause that keeps large commits at the pace of compaction, which bounds L0.
    package var bulkDelayNanoseconds: UInt64 { pressureGauge.delays ? pressureGauge.bulk.debtNanoseconds : 0 }

    /// Takes that pause. Call it after a large commit, without latches.
    package func throttleBulkWriter() { delay(bulkDelayNanoseconds) }

    private func delay(_ nanoseconds: UInt64) {
        guard nanoseconds > 0, !background.isManual else { return }
        counters.delayNanoseconds.add(nanoseconds, ordering: .relaxed)
        var time = timespec(tv_sec: 0, tv_nsec: Int(nanoseconds))
        nanosleep(&time, nil)
    }
}
