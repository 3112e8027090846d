import NexaDocumentModel
import NexaQuery
import NexaSystem
import NexaWire

/// A stream's cursor that has been run to its end into a temporary file, like PostgreSQL's `WITH HOLD` cursor. This frees the
/// memory and the snapshot of a stream whose client is slow while other requests wait for memory, whatever its operators are.
final class SpooledCursor: RowCursor {
    let lsn: LSN
    let isPage: Bool
    private(set) var returnedCount: Int
    private(set) var matchedCount: Int = 0
    private(set) var scannedCount: Int = 0
    private(set) var entryCount = 0
    /// A stream that is spooled gets no index advice.
    var neededCount: Int { scannedCount }
    private(set) var nextPage: [UInt8]?
    let searchPlan: QueryPlan?
    /// Nil once it has been run to its end.
    private var source: (any RowCursor)?
    private let spool: RowSpool
    private let batchSize: Int

    init(_ source: any RowCursor, batchSize: Int, _ context: WorkContext) throws(DocumentError) {
        spool = try RowSpool(context)
        (lsn, isPage, returnedCount, searchPlan) = (source.lsn, source.isPage, source.returnedCount, source.searchPlan)
        self.source = source
        self.batchSize = batchSize
    }

    /// It holds no snapshot any more.
    var isFilled: Bool { source == nil }

    /// Spools for one slice. Returns whether the source has ended.
    func fill() throws(DocumentError) -> Bool {
        guard let source else { return true }
        let budget = StepBudget(
            documentCountMax: batchSize, byteCountMax: RowStream.chunkByteCount, nanoseconds: LongWork.sliceNanoseconds)
        var isDone = false
        try spool.append { chunk throws(DocumentError) in
            let (count, outcome) = try source.next(into: chunk, budget: budget)
            isDone = outcome == .done
            return count
        }
        (scannedCount, entryCount) = (source.scannedCount, source.entryCount)
        guard isDone else { return false }
        (matchedCount, nextPage) = (source.matchedCount, source.nextPage)
        self.source = nil
        try spool.finish()
        return true
    }

    /// Returns one spooled chunk, which is within the stream's budget.
    func next(into output: OutputBytes, budget: StepBudget) throws(DocumentError) -> (count: Int, outcome: StepOutcome) {
        guard try fill() else { return (0, .paused) }
        guard let count = try spool.next(into: output) else { return (0, .done) }
        returnedCount += count
        return (count, .full)
    }

    func park() { source?.park() }
}
