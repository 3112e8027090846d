import NexaDocumentModel
import NexaStorage
import NexaSystem
import Synchronization

/// The retention time and size limit of the idempotency table.
package struct IdempotencyOptions: Sendable {
    /// A record is retained for at least this long, and at most about twice as long.
    package var windowMicroseconds: Int64 = 600_000_000
    /// The size limit of the table. At the limit the older period is dropped early, so a retry within
    /// the window may be executed again.
    package var byteCountMax: Int = .max

    package init() {}
}

/// Deduplicates retried writes by `op_id`. Records are kept in two generations: the newest *period*
/// and the one before it.
///
/// A record is an ordinary engine entry in the write's own batch. It survives a crash exactly if
/// the write does, is replicated with it, and is found on the new leader after a failover. Only the
/// state of the period is kept in memory.
///
/// When the newest period is as old as the window or holds half of the byte limit, a *rotation*
/// starts the next period and drops all but its predecessor with one range delete. Only the leader
/// rotates; followers apply its WAL record.
///
/// Invariants:
/// - Only one of two copies of a request executes: each holds its operation's latch from lookup to
///   commit. Operation latches are acquired before key latches and the catalog lock.
/// - A rotation holds all operation latches, so records are only added to the newest period.
package final class IdempotencyTable: Sendable {
    let latches = KeyLatches()
    private let engine: Engine
    private let clock: WallClock
    /// Microseconds on `BootTime`.
    private let age: @Sendable () -> UInt64
    private let options: IdempotencyOptions
    /// 0 if no write was ever recorded.
    private let newestPeriod: Atomic<UInt32>
    /// The start of the newest period, on `BootTime`; negative if it precedes the boot.
    private let began: Atomic<Int64>
    /// The bytes that this process has written in the newest period. Starts at 0 after a restart or
    /// promotion.
    private let byteCount = Atomic<Int>(0)
    private let repeats = Atomic<UInt64>(0)
    private let rotations = Atomic<UInt64>(0)

    init(
        engine: Engine, clock: WallClock, age: @escaping @Sendable () -> UInt64, options: IdempotencyOptions
    ) throws(StorageError) {
        self.engine = engine
        self.clock = clock
        self.age = age
        self.options = options
        let reader = engine.makeReader()
        let prefix = IdempotencyRecord.prefix
        let value = try prefix.span.withUnsafeBytes { key throws(StorageError) in
            try reader.get(key, at: .max)
        }
        let stored = value.flatMap { IdempotencyRecord.period($0.bytes) }
        newestPeriod = Atomic(stored?.period ?? 0)
        // Only the wall-clock start of the period is stored. If the clock was set back since, the
        // period counts as new.
        let passed = stored.map { clock.microseconds().subtractingReportingOverflow($0.began).partialValue } ?? 0
        began = Atomic(Int64(age()) - max(0, min(passed, options.windowMicroseconds)))
    }

    /// The newest period. Stable while an operation latch is held.
    var period: UInt32 { newestPeriod.load(ordering: .acquiring) }

    /// The older one first.
    var retainedPeriods: Range<UInt32> {
        let newest: UInt32 = period
        return (max(newest, 2) - 1)..<(newest + 1)
    }

    var windowMicroseconds: Int64 { options.windowMicroseconds }

    /// Adds a write's record to its batch. The caller holds the operation's latch.
    func remember(
        _ note: OperationNote, outcome: UnsafeRawBufferPointer, at microseconds: Int64, _ durability: Durability,
        in batch: WriteBatch
    ) {
        let valueByteCount = IdempotencyRecord.headerByteCount + outcome.count
        withUnsafeTemporaryAllocation(byteCount: IdempotencyRecord.keyByteCount, alignment: 8) { key in
            IdempotencyRecord.writeKey(note.id, period: period, to: key.baseAddress!)
            batch.put(key: UnsafeRawBufferPointer(key), valueByteCount: valueByteCount) { value in
                note.writeHeader(to: value.baseAddress!, microseconds: microseconds, durability: durability)
                UnsafeMutableRawBufferPointer(rebasing: value[IdempotencyRecord.headerByteCount...]).copyMemory(from: outcome)
            }
        }
        let receiptByteCount: Int = note.id.hasTag ? Receipt.put(note.id, period: period, at: microseconds, in: batch) : 0
        byteCount.add(IdempotencyRecord.keyByteCount + valueByteCount + receiptByteCount, ordering: .relaxed)
    }

    /// Adds the receipts of a `MoveChunk` to the newest period. The caller syncs the WAL.
    func adopt(_ receipts: ArraySlice<NexaStorage.BatchOperation>) throws(DocumentError) {
        if isDue { try DocumentError.mapping { () throws(StorageError) in try rotate() } }
        // Any latch keeps a rotation out.
        try latches.withLatch(0) { () throws(DocumentError) -> Void in
            let (batch, start): (WriteBatch, [UInt8]) = (WriteBatch(reserve: 4 << 10), IdempotencyRecord.start(ofPeriod: period))
            for receipt in receipts {
                let key: [UInt8] = start + Array(receipt.key[start.count...])
                key.withUnsafeBytes { batch.put(key: $0, value: receipt.value) }
            }
            _ = try DocumentError.mapping { () throws(StorageError) in try engine.commit(batch, durability: .os) }
            byteCount.add(receipts.count * (Receipt.keyByteCount + Receipt.valueByteCount), ordering: .relaxed)
        }
    }

    package func noteRepeat() { repeats.add(1, ordering: .relaxed) }

    // MARK: Metrics

    /// Retries that were deduplicated.
    package var repeatCount: UInt64 { repeats.load(ordering: .relaxed) }
    /// Rotations performed as leader.
    package var rotationCount: UInt64 { rotations.load(ordering: .relaxed) }
    /// Bytes that this process has added to the newest period.
    package var newestByteCount: Int { byteCount.load(ordering: .relaxed) }

    // MARK: Rotation

    /// Whether a rotation is due: the newest period has reached the window or half of the byte
    /// limit.
    var isDue: Bool {
        period == 0 || Int64(age()) - began.load(ordering: .relaxed) >= options.windowMicroseconds
            || byteCount.load(ordering: .relaxed) >= options.byteCountMax / 2
    }

    /// Starts the next period if that is due. Syncs the WAL: if the rotation were lost, records
    /// written after it would not be found.
    func rotate() throws(StorageError) {
        try latches.withAllLatches { () throws(StorageError) in
            guard isDue else { return }
            let ending = period
            let batch = WriteBatch(reserve: 64)
            IdempotencyRecord.prefix.withUnsafeBytes { key in
                IdempotencyRecord.periodValue(ending + 1, began: clock.microseconds()).withUnsafeBytes {
                    batch.put(key: key, value: $0)
                }
            }
            if ending > 1 {
                IdempotencyRecord.start(ofPeriod: 0).withUnsafeBytes { start in
                    IdempotencyRecord.start(ofPeriod: ending).withUnsafeBytes { batch.deleteRange(start: start, end: $0) }
                }
            }
            _ = try engine.commit(batch, changesCatalog: true, durability: .disk)
            try engine.syncLog()
            set(ending + 1)
            rotations.add(1, ordering: .relaxed)
        }
    }

    /// Applies a rotation in a catalog record from the leader. Called in LSN order.
    func follow(_ payload: UnsafeRawBufferPointer) {
        var cursor = BatchCursor(payload)
        while let operation = try? cursor.next() {
            guard operation.kind == .put, operation.key.elementsEqual(IdempotencyRecord.prefix),
                let stored = IdempotencyRecord.period(operation.value)
            else { continue }
            set(stored.period)
        }
    }

    private func set(_ period: UInt32) {
        began.store(Int64(age()), ordering: .relaxed)
        byteCount.store(0, ordering: .relaxed)
        newestPeriod.store(period, ordering: .releasing)
    }
}
