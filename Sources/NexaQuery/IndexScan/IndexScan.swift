import CSupport
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaTable
import NexaWire

/// The documents that the entries of some runs lead to, at one snapshot, each once. The runs are read
/// one after the other, or merged in their common order. Confined to one thread at a time.
package final class IndexScan: DocumentSource, SourceDocuments {
    /// An incremental sort: the entries are sorted by a prefix of the order, so the scan can end with
    /// the ties of the last match that is needed.
    struct TieLimit {
        let order: MatchOrder
        let fieldCount: Int
        var remainingCount: Int
        /// The sort key of the last match that is needed or, until then, that of the page's start,
        /// whose ties may belong to earlier pages and do not count.
        var sortKey: [UInt8]
    }

    let snapshot: Snapshot
    let runs: [IndexRun]
    private let engine: Engine
    private let source: EntrySource
    /// No more documents are read ahead until it is known that some of these do not match.
    private let wantedCount: Int

    private var run = 0
    private var cursor: EntryCursor
    private let merge: EntryMerge?
    private let deduplicator: Deduplicator?
    private let top: TopEntries?
    private var tieLimit: TieLimit?
    private var sortKey: [UInt8] = []
    private var isAtEnd = false

    /// The entries that were read ahead.
    private var batch = IndexBatch()
    private var batchCountMax: Int
    /// How many entries at the end of the batch may be duplicates.
    private var doubtfulCount = 0
    /// How many of the next documents `prepare` has prepared; at 0 it runs again.
    private var preparedCount = 0
    private var neighbours = NeighbourDocuments()
    private var scattered = MultiGet()
    private var document: StoredValue?
    /// Entries of batches that the scan has reached, and entries that it has dropped.
    private var reachedCount = 0
    private var droppedCount = 0
    private var workByteCount = 0

    /// Index entries that were examined.
    var entryCount: Int { reachedCount + droppedCount + (merge.map { $0.rejectedCount + $0.headCount } ?? cursor.rejectedCount) }
    /// A document may have several entries.
    package var mayRepeat: Bool { deduplicator != nil }

    /// From here on only the scan uses the reader. `runs` is not empty. `count`: how many documents
    /// are wanted; nil: all.
    init(
        _ engine: Engine, _ snapshot: Snapshot, _ source: EntrySource, _ runs: [IndexRun], merge: EntryMerge?,
        _ deduplicator: Deduplicator?, _ top: TopEntries?, _ tieLimit: TieLimit?, count: Int?
    ) {
        (self.engine, self.snapshot, self.source, self.runs) = (engine, snapshot, source, runs)
        (self.merge, self.deduplicator, self.tieLimit, cursor) = (merge, deduplicator, tieLimit, EntryCursor(runs[0]))
        (self.top, wantedCount) = (top, count ?? .max)
        batchCountMax = runs[0].path.groupFieldCount > 0 ? 1 : max(1, min(wantedCount, IndexBatch.countMax))
    }

    // MARK: Documents

    var lsn: LSN { document?.lsn ?? snapshot.lsn }
    var isValid: Bool { !isAtEnd }
    var isPassed: Bool { document == nil }
    var documentKey: UnsafeRawBufferPointer { DocumentWorker.documentKey(batch.documentKey) }
    var value: UnsafeRawBufferPointer { document?.bytes ?? .none }

    func takeWork() -> Int {
        defer { workByteCount = 0 }
        return workByteCount
    }

    func stand() throws(DocumentError) -> IndexScan? {
        if isAtEnd { return nil }
        // After a pause the document has to be fetched again, and the prepared ones begin with it.
        if document == nil {
            preparedCount = 0
            try load()
        }
        return isAtEnd ? nil : self
    }

    func advance(_: IndexScan) throws(DocumentError) {
        if !batch.isEmpty { batch.pass() }
        try load()
    }

    @inline(__always)
    func noteMatch() {
        if tieLimit != nil { countTowardLimit() } else if cursor.run.path.groupFieldCount > 0 { skipGroup() }
    }

    /// Fetches the document of the next entry. It may only move on without finding one, so that the
    /// budget of a step also holds where nothing is found.
    private func load() throws(DocumentError) {
        document = nil
        if batch.isEmpty { try fill() }
        if batch.isEmpty { return }
        if tieLimit?.remainingCount == 0, !isTie() {
            isAtEnd = true
            return
        }
        reachedCount += 1
        do throws(StorageError) {
            if preparedCount == 0 { try prepare() }
            preparedCount -= 1
            document = try fetch()
        } catch { throw DocumentError(error) }
        guard batch.count <= doubtfulCount, let deduplicator, let view = DocumentView(key: .none, value: value, lsn: 0) else {
            return
        }
        if try deduplicator.isRepeated(view.bytes, at: batch, runs[...currentRun]) { document = nil }
        workByteCount += exchange(&deduplicator.workByteCount, with: 0)
    }

    /// Reads the next documents: as a range if their keys follow each other, or else as a group.
    private func prepare() throws(StorageError) {
        scattered.removeAll()
        // A transaction reads each through its workspace, and no range between them.
        guard snapshot.transaction == nil else {
            preparedCount = 1
            return
        }
        preparedCount = try neighbours.read(batch, source.reader, at: snapshot.lsn) { loadBlocks() }
        guard preparedCount == 0 else { return }
        preparedCount = min(batch.count, MultiGet.countMax, missingCount)
        if preparedCount > 1 { batch.lookUp(preparedCount, in: engine, at: snapshot.lsn, into: &scattered) }
    }

    /// How many documents, from the current one on, are worth reading ahead.
    private var missingCount: Int { reachedCount <= wantedCount ? wantedCount - reachedCount + 1 : reachedCount - wantedCount }

    private func fetch() throws(StorageError) -> StoredValue? {
        if scattered.count > 0 {
            switch scattered[scattered.count - 1 - preparedCount] {
            case .value(let document): return document
            case .deleted: return nil
            case .undecided: break
            }
        }
        let key = batch.documentKey
        if let document = neighbours.next(key) { return document }
        return try source.reader.get(key, hash: DocumentWorker.hash(key), at: snapshot.lsn) { loadBlocks() }
    }

    /// The current document has to wait for the disk: reads the wanted ones of the batch with it.
    private func loadBlocks() { batch.loadBlocks(missingCount, engine, at: snapshot.lsn) }

    // MARK: Entries

    private var currentRun: Int { merge == nil ? run : batch.run }
    private var areRunsAtEnd: Bool { merge?.isAtEnd ?? (cursor.isAtEnd && run == runs.count - 1) }
    private var hasUnreadEntries: Bool { !(top?.isAtEnd ?? areRunsAtEnd) }

    /// Replaces the batch by the next entries, of which there may be none before the end.
    private func fill() throws(DocumentError) {
        batch.removeAll()
        preparedCount = 0
        guard beginRun() else { return }
        if top?.isFinished != true { try readEntries() }
        guard let top else { return }
        while !batch.isEmpty, !top.isFinished {
            try top.offer(batch, runs[currentRun])
            batch.pass()
            droppedCount += 1
        }
        batch.removeAll()
        if areRunsAtEnd { top.finish() }
        if top.isFinished { top.fill(&batch) }
        // They are counted again when the scan reaches them.
        droppedCount -= batch.count
        workByteCount += 32 << 10
    }

    private func readEntries() throws(DocumentError) {
        let before = entryCount
        do throws(StorageError) {
            if let merge {
                try merge.fill(&batch, countMax: batchCountMax, source)
            } else {
                try cursor.fill(&batch, countMax: batchCountMax, source)
            }
        } catch { throw DocumentError(error) }
        batchCountMax = min(2 * batchCountMax, IndexBatch.countMax)
        if let deduplicator {
            droppedCount += batch.count
            doubtfulCount = deduplicator.filter(&batch)
            droppedCount -= batch.count
        }
        workByteCount += batch.isEmpty ? 32 << 10 : 1024 * max(0, entryCount - before)
    }

    /// Moves to the next run if the current one has ended. False at the end of the scan.
    private func beginRun() -> Bool {
        isAtEnd = !hasUnreadEntries
        guard !isAtEnd, merge == nil, cursor.isAtEnd, run + 1 < runs.count else { return !isAtEnd }
        droppedCount += cursor.rejectedCount
        run += 1
        cursor = EntryCursor(runs[run])
        return true
    }

    /// Before the first document: reads the first batch, and returns whether all entries are in it.
    func isWithinOneBatch() throws(DocumentError) -> Bool {
        if batch.isEmpty, entryCount == 0 { try fill() }
        return !hasUnreadEntries
    }

    /// Entries that were read ahead.
    var bufferedCount: Int { batch.count }

    /// Whether the current entry has the limit's sort key.
    private func isTie() -> Bool {
        sortKey.removeAll(keepingCapacity: true)
        runs[currentRun].appendSortKey(batch.values, tieLimit!.order, fields: 0..<tieLimit!.fieldCount, to: &sortKey)
        return sortKey == tieLimit!.sortKey
    }

    private func countTowardLimit() {
        guard tieLimit!.remainingCount > 0, !isTie() else { return }
        tieLimit!.remainingCount -= 1
        if tieLimit!.remainingCount == 0 { tieLimit!.sortKey = sortKey }
    }

    /// A skip scan: the current document is the first match of its group, so the others are not needed.
    private func skipGroup() {
        guard let group = cursor.run.skippedGroup(of: batch.values) else { return }
        cursor.skip(group)
        batch.removeNext(beginningWith: group.lower.dropFirst(IndexEntry.prefixByteCount))
        (preparedCount, batchCountMax) = (0, 1)
    }

    // MARK: Entries alone

    /// An index-only scan: passes documents without fetching them, until `count` is `countMax` or the
    /// scan ends. False: time is up.
    func pass(_ count: inout Int, countMax: Int, _ clock: inout StepClock, _ context: WorkContext) throws(DocumentError) -> Bool {
        while !isAtEnd, count < countMax {
            if try clock.isTimeUp(after: takeWork(), context) { return false }
            if batch.count > doubtfulCount {
                let passedCount = min(batch.count - doubtfulCount, countMax - count)
                batch.pass(passedCount)
                (count, reachedCount) = (count + passedCount, reachedCount + passedCount)
            } else if !batch.isEmpty {
                preparedCount = 0
                try load()
                if document.take() != nil { count += 1 }
                batch.pass()
            } else if deduplicator != nil || merge != nil || top != nil || cursor.run.path.order.tieFieldCount != nil {
                try fill()
            } else if beginRun() {
                do throws(StorageError) {
                    let passedCount = try cursor.pass(countMax: min(countMax - count, 512), source)
                    (count, reachedCount) = (count + passedCount, reachedCount + passedCount)
                } catch { throw DocumentError(error) }
                workByteCount += 32 << 10
            }
        }
        return true
    }

    /// Calls `body` with the key of each entry's document, which is not read, until it has been called
    /// `countMax` times in all. A key may occur again. False: time is up.
    package func forEachKey(
        countMax: Int, _ clock: inout StepClock, _ context: WorkContext, _ body: (UnsafeRawBufferPointer) -> Void
    ) throws(DocumentError) -> Bool {
        while !isAtEnd, reachedCount < countMax {
            if try clock.isTimeUp(after: takeWork(), context) { return false }
            if batch.isEmpty { try fill() }
            if batch.isEmpty { continue }
            reachedCount += 1
            body(documentKey)
            batch.pass()
        }
        return true
    }

    package func park() {
        // `load` counts its entry again.
        if document.take() != nil { reachedCount -= 1 }
        cursor.park()
        merge?.park()
        neighbours.removeAll()
        scattered.removeAll()
        preparedCount = 0
        source.reader.release()
    }
}
