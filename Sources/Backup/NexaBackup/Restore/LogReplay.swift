import NexaStorage
import NexaSystem
import NexaWAL

/// Reads the WAL of a plan, and checks that it continues the plan's backup.
struct LogReplay {
    /// Records are handed to an engine in batches of this size.
    private static let batchByteCount: Int = 1 << 20

    private let plan: RecoveryPlan
    private(set) var lsn: LSN
    private(set) var chain: UInt64
    /// The time of the last write that was replayed, if known.
    private(set) var time: Int64?

    init(_ plan: RecoveryPlan) {
        self.plan = plan
        (lsn, chain) = (plan.backup.lsn, plan.backup.checkpoint.point.chain)
    }

    /// Passes each record up to the target to `apply`. `poll` may throw to end the replay.
    mutating func run(
        poll: (BackupRestore.Progress) throws(BackupError) -> Void, apply: (ReplicatedRecord) throws(BackupError) -> Void
    ) throws(BackupError) {
        let (plan, decoder): (RecoveryPlan, RecordDecoder) = (plan, RecordDecoder())
        var (lsn, chain, time): (LSN, UInt64, Int64?) = (lsn, chain, time)
        defer { (self.lsn, self.chain, self.time) = (lsn, chain, time) }
        var reported: LSN = lsn
        // Dating a record costs about as much as applying it, so only the last ones are dated.
        let datedLSN: LSN = plan.spans.suffix(2).first?.range.lowerBound ?? 0
        func report() throws(BackupError) {
            try poll(.replaying(recordCount: reported - plan.backup.lsn, total: plan.lsn - plan.backup.lsn))
        }
        _ = try plan.reader.read(plan.spans, poll: report) { record, previousChain, _ throws(BackupError) in
            guard previousChain == chain else {
                throw .damaged("the WAL at LSN \(lsn + 1) does not continue backup \(plan.backup.name): it has another history")
            }
            if lsn == plan.lsn { return false }
            if lsn + 1 >= datedLSN, let date = decoder.date(of: record), date.isExact { time = date.time }
            (lsn, chain) = (record.header.lsn, LogChain.advanced(chain, by: record.header.recordHash))
            try apply(record)
            reported = lsn
            return true
        }
        try report()
    }

    /// Applies the records to the restored backup, as a follower applies its leader's.
    mutating func run(into engine: Engine, poll: (BackupRestore.Progress) throws(BackupError) -> Void) throws(BackupError) {
        var (batch, last): ([UInt8], LSN) = ([], lsn)
        func append() throws(BackupError) {
            defer { batch.removeAll(keepingCapacity: true) }
            guard !batch.isEmpty else { return }
            do throws(ReplicationFault) {
                _ = try batch.span.withUnsafeBytes { bytes throws(ReplicationFault) in try engine.appendReplicated(bytes) }
                engine.wakeLog()
            } catch .storage(let error) {
                throw .storage(error)
            } catch {
                throw .damaged("the WAL up to LSN \(last) cannot be replayed: \(error)")
            }
        }
        try run(poll: poll) { record throws(BackupError) in
            batch.append(contentsOf: record.bytes)
            last = record.header.lsn
            if batch.count >= Self.batchByteCount { try append() }
        }
        try append()
        try BackupError.storing { () throws(StorageError) in try engine.flush() }
    }
}
