import CSupport
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaTable
import NexaWire

/// The documents that an `EntryStream` leads to, at one snapshot. Confined to one thread at a time.
package final class IndexScan: DocumentSource, StoredDocuments {
    let snapshot: Snapshot
    private let engine: Engine
    private let reader: Reader
    /// No more documents are read ahead until it is known that some of these do not match.
    private let wantedCount: Int

    private var entries: EntryStream
    private var isAtEnd = false
    /// The entries that were read ahead.
    private var batch = IndexBatch()
    /// How many of the next documents `prepare` has prepared; at 0 it runs again.
    private var preparedCount = 0
    private var neighbours = NeighbourDocuments()
    private var scattered = MultiGet()
    /// For the current batch, and its part that stands in for `scattered`.
    private var parallel: ParallelFetch?
    private var copies: ParallelFetch.Group?
    /// Nil: it gets no helpers.
    private var helperMemory: MemoryReservation?
    /// The documents that were looked up in groups, and the bytes of those that a group has found.
    private var scatteredTotal = (count: 0, byteCount: 0)
    private var document: StoredValue?
    /// The current entry was found to be a duplicate, which may have taken a whole step.
    private var isRepeated = false
    /// The entries of batches that the scan has reached.
    private var reachedCount = 0
    private var workByteCount = 0

    /// The matches of exact runs are only counted, in `certainCount`.
    var countsExactRuns = false
    var certainCount = 0
    /// Stands in for the documents of a covered query.
    var covered: CoveredFields?
    private(set) var isFetched = false

    var runs: [IndexRun] { entries.runs }
    /// Index entries that were examined.
    var entryCount: Int { reachedCount + entries.unreturnedCount }
    /// Documents that were read without a fetch.
    var scannedCount: Int { entries.scannedCount }
    /// See `EntryStream.needsSort`.
    var needsSort: Bool {
        get { entries.needsSort }
        set { entries.needsSort = newValue }
    }
    /// A document may have several entries.
    package var mayRepeat: Bool { entries.deduplicator != nil }

    /// From here on only the scan uses the reader. `count`: how many documents are wanted; nil:
    /// all.
    init(_ entries: EntryStream, _ data: IndexStatistics, count: Int?) {
        (self.entries, engine, snapshot, reader, wantedCount) = (entries, data.engine, data.snapshot, data.reader, count ?? .max)
    }

    deinit { parallel?.cancel() }

    func allowHelpers(_ context: WorkContext) {
        if helperMemory == nil { helperMemory = MemoryReservation(context, for: "The scan") }
    }

    /// Counts a use of each index.
    func noteUse() {
        let (runs, now) = (runs, WallClock.system.microseconds())
        for place in runs.indices where place == 0 || runs[place - 1].index.index !== runs[place].index.index {
            runs[place].index.index?.header.noteUse(at: now)
        }
    }

    // MARK: Documents

    var lsn: LSN { document?.lsn ?? snapshot.lsn }
    var isValid: Bool { !isAtEnd }
    var isSkipped: Bool { document == nil }
    var documentKey: UnsafeRawBufferPointer { DocumentWorker.documentKey(batch.documentKey) }
    var value: UnsafeRawBufferPointer { document?.bytes ?? .none }

    func takeWork() -> Int {
        defer { workByteCount = 0 }
        return workByteCount
    }

    func seek() throws(DocumentError) -> IndexScan? {
        if isAtEnd { return nil }
        // After a pause the document has to be fetched again, and the prepared ones begin with it.
        if document == nil, !isRepeated {
            preparedCount = 0
            // A filter that has paused within the document goes on with the same bytes.
            try load(mayRestore: !isFetched)
        }
        return isAtEnd ? nil : self
    }

    func advance(_: IndexScan) throws(DocumentError) {
        if !batch.isEmpty { batch.pass() }
        try load()
    }

    @inline(__always)
    func noteMatch() throws(DocumentError) {
        if entries.observesMatches, try entries.noteMatch(&batch) { preparedCount = 0 }
    }

    /// Fetches the document of the next entry. It may only move on without finding one, so that the
    /// budget of a step also holds where nothing is found.
    private func load(mayRestore: Bool = true) throws(DocumentError) {
        (document, isRepeated, isFetched) = (nil, false, false)
        if batch.isEmpty { try fill() }
        if batch.isEmpty { return }
        reachedCount += 1
        document = entries.scannedDocument
        if document != nil { return }
        // Documents that were read ahead for an entry that cannot be restored are used up first.
        if mayRestore, preparedCount == 0, batch.count > entries.doubtfulCount,
            let value = covered?.restore(batch, run: entries.run(of: batch))
        {
            document = StoredValue(bytes: value, lsn: snapshot.lsn)
            return
        }
        isFetched = true
        do throws(StorageError) {
            if preparedCount == 0 { try prepare() }
            preparedCount -= 1
            document = try fetch()
        } catch { throw DocumentError(error) }
        guard batch.count <= entries.doubtfulCount, let deduplicator = entries.deduplicator,
            let view = DocumentView(key: .none, value: value, lsn: 0)
        else {
            return
        }
        if try deduplicator.isRepeated(view.bytes, at: batch, entries.runs(through: batch)) {
            (document, isRepeated) = (nil, true)
        }
        workByteCount += exchange(&deduplicator.workByteCount, with: 0)
    }

    /// Reads the next documents: as a range if their keys follow each other, or else as a group.
    private func prepare() throws(StorageError) {
        scattered.removeAll()
        copies = parallel?.take(remainingCount: batch.count, &scattered)
        if let copies {
            preparedCount = copies.count
            return
        }
        // A transaction reads each through its workspace, and no range between them.
        guard snapshot.transaction == nil else {
            preparedCount = 1
            return
        }
        preparedCount = try neighbours.read(batch, reader, at: snapshot.lsn) { loadBlocks() }
        guard preparedCount == 0 else { return }
        preparedCount = min(batch.count, MultiGet.countMax, missingCount)
        scatteredTotal.count += preparedCount
        if preparedCount > 1 { batch.lookUp(preparedCount, in: engine, at: snapshot.lsn, into: &scattered) }
    }

    /// How many documents, from the current one on, are worth reading ahead.
    private var missingCount: Int { reachedCount <= wantedCount ? wantedCount - reachedCount + 1 : reachedCount - wantedCount }

    private func fetch() throws(StorageError) -> StoredValue? {
        if scattered.count > 0 {
            switch scattered[scattered.count - 1 - preparedCount] {
            case .value(let document):
                scatteredTotal.byteCount &+= document.bytes.count
                return document
            case .deleted: return nil
            case .undecided: break
            }
        } else if let copies, let document = copies[copies.count - 1 - preparedCount] {
            return document
        }
        let key = batch.documentKey
        if let document = neighbours.next(key) { return document }
        return try reader.get(key, hash: DocumentWorker.hash(key), at: snapshot.lsn) { loadBlocks() }
    }

    /// The current document has to wait for the disk: reads the wanted ones of the batch with it.
    private func loadBlocks() { batch.loadBlocks(missingCount, engine, at: snapshot.lsn) }

    // MARK: Helpers

    /// Whether the scan has fetched many small, scattered documents and will fetch those of a whole
    /// batch. This does not depend on the load, so neither do the entries that a query examines.
    private var suitsHelpers: Bool {
        guard scatteredTotal.count > 0, let parallelism = helperMemory?.context.parallelism else { return false }
        return scatteredTotal.count >= parallelism.serialDocumentCount / 32 && missingCount >= ParallelFetch.entryCountMax
            && batch.byteCount <= 256 * batch.passedCount && covered == nil && !countsExactRuns && !entries.observesMatches
    }

    @inline(never)
    private func startHelpers() {
        guard let context = helperMemory?.context, let parallelism = context.parallelism, batch.count > IndexBatch.countMax,
            scatteredTotal.byteCount <= scatteredTotal.count * ParallelFetch.documentByteCountMax,
            context.mayStartHelper, !context.accountant.isContended,
            helperMemory!.tryGrow(to: ParallelFetch.byteCount(for: batch))
        else { return }
        let fetch = ParallelFetch(batch, engine, snapshot)
        for _ in 0..<min(parallelism.helperCountMax, ParallelFetch.helperCountMax) { parallelism.threads.start { fetch.step() } }
        parallel = fetch
    }

    private func stopHelpers() {
        parallel.take()?.cancel()
        copies = nil
        helperMemory?.shrink()
    }

    // MARK: Entries

    private func fill() throws(DocumentError) {
        preparedCount = 0
        if parallel != nil { stopHelpers() }
        isAtEnd = entries.isAtEnd
        if isAtEnd { return batch.removeAll() }
        let before = entries.unreturnedCount
        let isParallel = suitsHelpers
        if isParallel { entries.widenNextBatch(to: ParallelFetch.entryCountMax) }
        try entries.fill(&batch)
        if isParallel { startHelpers() }
        if countsExactRuns, !batch.isEmpty, !entries.isAtOutliers, entries.runs(through: batch).last!.path.bounds.isExact {
            let count = batch.count - entries.doubtfulCount
            batch.pass(count)
            (certainCount, reachedCount) = (certainCount + count, reachedCount + count)
        }
        workByteCount +=
            batch.isEmpty || entries.scannedDocument != nil ? 32 << 10 : 1024 * max(0, entries.unreturnedCount - before)
    }

    /// Before the first document: reads the first batch, and returns whether all entries are in it.
    func isWithinOneBatch() throws(DocumentError) -> Bool {
        if batch.isEmpty, entryCount == 0 { try fill() }
        return entries.isAtEnd
    }

    /// Entries that were read ahead.
    var bufferedCount: Int { batch.count }

    // MARK: Entries alone

    /// An index-only scan: passes documents without fetching them, until `count` is `countMax` or
    /// the scan ends. False: time is up.
    func pass(_ count: inout Int, countMax: Int, _ clock: inout StepClock, _ context: WorkContext) throws(DocumentError) -> Bool {
        while !isAtEnd, count < countMax {
            if try clock.isTimeUp(after: takeWork(), context) || entries.needsSort { return false }
            if batch.count > entries.doubtfulCount {
                let passedCount = min(batch.count - entries.doubtfulCount, countMax - count)
                batch.pass(passedCount)
                (count, reachedCount) = (count + passedCount, reachedCount + passedCount)
            } else if !batch.isEmpty {
                preparedCount = 0
                try load()
                if document.take() != nil { count += 1 }
                batch.pass()
                isRepeated = false
            } else if !entries.isAtEnd, let passedCount = try entries.pass(countMax: min(countMax - count, 512)) {
                (count, reachedCount) = (count + passedCount, reachedCount + passedCount)
                workByteCount += 32 << 10
            } else {
                try fill()
            }
        }
        return true
    }

    /// Calls `body` with the key of each entry's document, which is not read, until it has been
    /// called `countMax` times in all. A key may occur again. False: time is up.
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
        entries.park()
        if parallel != nil { stopHelpers() }
        neighbours.removeAll()
        scattered.removeAll()
        preparedCount = 0
        reader.release()
    }
}
