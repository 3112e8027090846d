import NexaStorage
import NexaSystem
import NexaWAL

/// Applies the WAL of a plan to a restored backup, as a follower applies its leader's.
struct LogReplay {
    /// Records are handed to the engine in batches of this size.
    private static let batchByteCount: Int = 1 << 20

    private let plan: RecoveryPlan
    private let engine: Engine
    private var batch: [UInt8] = []
    private(set) var lsn: LSN
    private var chain: UInt64
    /// The time of the last write that was replayed, if known.
    private(set) var time: Int64?

    init(_ plan: RecoveryPlan, into engine: Engine) {
        self.plan = plan
        self.engine = engine
        (lsn, chain) = (plan.backup.lsn, plan.backup.checkpoint.point.chain)
    }

    /// - Parameter poll: called with the last LSN that is applied; may throw to end the replay.
    mutating func run(poll: (LSN) throws(BackupError) -> Void) throws(BackupError) {
        let (plan, engine, decoder): (RecoveryPlan, Engine, RecordDecoder) = (plan, engine, RecordDecoder())
        // Dating a record costs about as much as applying it, so only the last ones are dated.
        let datedLSN: LSN = plan.spans.suffix(2).first?.range.lowerBound ?? 0
        func report() throws(BackupError) { try poll(engine.appliedLSN) }
        _ = try plan.reader.read(plan.spans, poll: report) { record, previousChain, _ throws(BackupError) in
            guard previousChain == chain else {
                throw .damaged("the WAL at LSN \(lsn + 1) does not continue backup \(plan.backup.name): it has another history")
            }
            if lsn == plan.lsn { return false }
            if lsn + 1 >= datedLSN, let date = decoder.date(of: record), date.isExact { time = date.time }
            batch.append(contentsOf: record.bytes)
            (lsn, chain) = (record.header.lsn, LogChain.advanced(chain, by: record.header.recordHash))
            if batch.count >= Self.batchByteCount { try apply() }
            return true
        }
        try apply()
        try BackupError.storing { () throws(StorageError) in try engine.flush() }
        try poll(plan.lsn)
    }

    private mutating func apply() throws(BackupError) {
        defer { batch.removeAll(keepingCapacity: true) }
        guard !batch.isEmpty else { return }
        do throws(ReplicationFault) {
            _ = try batch.span.withUnsafeBytes { bytes throws(ReplicationFault) in try engine.appendReplicated(bytes) }
            engine.wakeLog()
        } catch .storage(let error) {
            throw .storage(error)
        } catch {
            throw .damaged("the WAL up to LSN \(lsn) cannot be replayed: \(error)")
        }
    }
}
