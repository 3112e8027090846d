import CSupport
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaTable
import NexaWire

/// The documents that entries of indexes lead to, at one snapshot, each once, in the order of the entries.
///
/// A document with several entries is returned at the first of them that the scan reads. The document itself tells which one that
/// is, so the scan need not remember the documents that it has returned (but see `WideDocuments`). Confined to one thread at a time.
package final class IndexScan: DocumentSource, SourceDocuments {
    let snapshot: Snapshot
    private let engine: Engine
    private let reader: Reader
    private let collection: Collection
    let runs: [IndexRun]
    /// For DISTINCT: only the first document with each value of the index's first field is returned.
    private let isDistinct: Bool

    /// Documents that are wanted: those of later entries are not prepared until it is known that some of these do not match.
    private let wantedCount: Int

    private var run = 0
    private var order: IntervalOrder
    /// The interval that is walked; nil: the next one has to be found.
    private var interval: IndexRun.Interval?
    private var entries: EngineIterator?
    /// The first entries of an interval, which are read without an iterator, and often all of them.
    private let firstEntries = ShortRange()
    private var hasFirstEntries = false
    /// Where to go on after `park`.
    private var resumeKey: [UInt8]?
    private var isAtEnd = false
    /// The entries that were read ahead, all from one interval.
    private var batch = IndexBatch()
    /// The iterator is at the last entry of the batch.
    private var isBatchEnd = false
    /// How many of the next documents `prepare` has prepared; at 0 it runs again.
    private var preparedCount = 0
    private var neighbours = NeighbourDocuments()
    private var scattered = MultiGet()
    /// The entry of a unique index was looked up.
    private var isLookedUp = false
    /// Entries that the next batch may have.
    private var batchCountMax: Int
    private var document: StoredValue?
    private lazy var values = IndexValues()
    private var context: WorkContext?
    private var wide: WideDocuments?
    private var workByteCount: Int = 0
    /// Entries that were read.
    private(set) var entryCount = 0

    /// From here on only the scan uses the reader. `runs` has at least one element. `count`: how many documents are wanted; nil:
    /// all.
    init(
        _ engine: Engine, _ snapshot: Snapshot, _ reader: Reader, _ collection: Collection, _ runs: [IndexRun],
        count: Int? = nil, isDistinct: Bool = false
    ) {
        self.engine = engine
        self.snapshot = snapshot
        self.reader = reader
        self.collection = collection
        self.runs = runs
        self.isDistinct = isDistinct
        wantedCount = count ?? .max
        batchCountMax = isDistinct ? 1 : max(1, min(count ?? .max, IndexBatch.countMax))
        order = IntervalOrder(runs[0], count: count)
    }

    /// Lets the scan use work memory where that makes it faster.
    @inline(__always)
    func using(_ context: WorkContext) -> IndexScan {
        if self.context == nil { self.context = context }
        return self
    }

    // MARK: The document

    var lsn: LSN { document?.lsn ?? snapshot.lsn }
    var isValid: Bool { !isAtEnd }
    var isPassed: Bool { document == nil }
    var documentKey: UnsafeRawBufferPointer { DocumentWorker.documentKey(batch.documentKey) }
    var value: UnsafeRawBufferPointer { document?.bytes ?? .none }

    func takeWork() -> Int {
        defer { workByteCount = 0 }
        return workByteCount
    }

    // MARK: Walking

    func stand() throws(DocumentError) -> IndexScan? {
        if isAtEnd { return nil }
        // After a pause the document has to be looked up anew, and the prepared ones begin with it.
        if document == nil {
            preparedCount = 0
            try load()
        }
        return isAtEnd ? nil : self
    }

    func advance(_: IndexScan) throws(DocumentError) {
        if !batch.isEmpty {
            batch.pass()
            if isDistinct, document != nil { try passValue() }
        }
        try load()
    }

    /// Looks up the document of the next entry. At the end of an interval it only moves to the next one, so that the budget of a
    /// step also holds where nothing is found.
    private func load() throws(DocumentError) {
        document = nil
        if batch.isEmpty { try fill() }
        if batch.isEmpty { return }
        entryCount += 1
        do throws(StorageError) {
            if preparedCount == 0 { try prepare() }
            preparedCount -= 1
            document = try findDocument()
        } catch { throw DocumentError(error) }
        guard mayRepeat else { return }
        if wide?.contains(batch.documentKey) == true {
            workByteCount += value.count
            document = nil
        } else if try isRepeated() {
            document = nil
            guard values.count >= WideDocuments.entryCountMin, let context else { return }
            if wide == nil { wide = WideDocuments(context) }
            wide!.insert(batch.documentKey)
        }
    }

    /// Reads the next documents: as a range if their keys follow each other, or else as a group.
    private func prepare() throws(StorageError) {
        scattered.removeAll()
        // A transaction reads each through its workspace, and no range between them.
        guard snapshot.transaction == nil else {
            preparedCount = 1
            return
        }
        preparedCount = try neighbours.read(batch, reader, at: snapshot.lsn) { loadBlocks() }
        guard preparedCount == 0 else { return }
        let missingCount = wantedCount - entryCount + 1
        preparedCount = min(batch.count, MultiGet.countMax, missingCount > 0 ? missingCount : .max)
        if preparedCount > 1 { batch.lookUp(preparedCount, in: engine, at: snapshot.lsn, into: &scattered) }
    }

    private func findDocument() throws(StorageError) -> StoredValue? {
        if scattered.count > 0 {
            switch scattered[scattered.count - 1 - preparedCount] {
            case .value(let document): return document
            case .deleted: return nil
            case .undecided: break
            }
        }
        let key = batch.documentKey
        if let document = neighbours.next(key) { return document }
        return try reader.get(key, hash: DocumentWorker.hash(key), at: snapshot.lsn) { loadBlocks() }
    }

    /// The current document has to wait for the disk: reads the wanted ones of the batch with it.
    private func loadBlocks() {
        let missingCount: Int = wantedCount - entryCount + 1
        batch.loadBlocks(missingCount > 0 ? missingCount : .max, engine, at: snapshot.lsn)
    }

    /// Reads the next entries of the interval into the batch. If it stays empty, the scan has only moved to the next interval,
    /// and the caller has to call again.
    private func fill() throws(DocumentError) {
        batch.removeAll()
        preparedCount = 0
        if runs[run].isSingle { return try lookUp() }
        if interval != nil, entries == nil, !hasFirstEntries, !isDistinct, try readFirstEntries() { return }
        do throws(StorageError) {
            if isBatchEnd { try entries?.next() }
            isBatchEnd = false
            guard try findEntry(), let entries, let interval else { return }
            while true {
                guard batch.append(entries.key, entries.value, in: collection) else { break }
                isBatchEnd = batch.count == batchCountMax
                if isBatchEnd { break }
                try entries.next()
                guard entries.isValid, interval.upper.withUnsafeBytes({ isBelow(entries.key, $0) }) else { return }
            }
        } catch { throw DocumentError(error) }
        guard isBatchEnd else { throw damage() }
        if !isDistinct { batchCountMax = IndexBatch.countMax }
    }

    /// Reads the interval, or the first part of it, into the batch. False: an iterator is needed.
    private func readFirstEntries() throws(DocumentError) -> Bool {
        guard let interval else { return false }
        hasFirstEntries = true
        let (first, end) = (resumeKey ?? interval.lower, interval.upper)
        do throws(StorageError) {
            let isRead = try first.span.withUnsafeBytes { lower throws(StorageError) in
                try end.span.withUnsafeBytes { upper throws(StorageError) in
                    try reader.copy(from: lower, below: upper, countMax: batchCountMax + 1, at: snapshot.lsn, to: firstEntries)
                }
            }
            if !isRead { return false }
        } catch { throw DocumentError(error) }
        for place in 0..<firstEntries.count
        where !batch.append(firstEntries.key(place), firstEntries.value(place), in: collection) { throw damage() }
        if let rest = firstEntries.rest {
            resumeKey = Array(rest)
            batchCountMax = IndexBatch.countMax
        } else {
            resumeKey = nil
            self.interval = nil
        }
        return true
    }

    /// Before the first document: reads the first batch, and answers whether all entries are in it.
    func isWithinOneBatch() throws(DocumentError) -> Bool {
        guard runs.count == 1, runs[0].intervals.count == 1, !runs[0].isBackward, !isDistinct else { return false }
        // The first call finds the interval.
        for _ in 0..<2 where batch.isEmpty && !isAtEnd { try fill() }
        return interval == nil
    }

    /// Entries that were read ahead.
    var bufferedCount: Int { batch.count }

    /// Looks up the only entry of the run, whose key is known. The second call ends the run.
    private func lookUp() throws(DocumentError) {
        if isLookedUp { return endRun() }
        isLookedUp = true
        let key = runs[run].intervals[0].lower
        do throws(StorageError) {
            let isWhole = try key.span.withUnsafeBytes { key throws(StorageError) -> Bool in
                guard let entry = try reader.get(key, hash: DocumentWorker.hash(key), at: snapshot.lsn) else { return true }
                return batch.append(key, entry.bytes, in: collection)
            }
            if isWhole { return }
        } catch { throw DocumentError(error) }
        throw damage()
    }

    private func endRun() {
        run += 1
        entries = nil
        isLookedUp = false
        if run == runs.count { isAtEnd = true } else { order = IntervalOrder(runs[run]) }
    }

    private func damage() -> DocumentError {
        DocumentError(
            .corruption, "An entry of index '\(runs[run].index.definition.name)' is damaged; run `nexadb check`")
    }

    /// Whether the iterator is at an entry of the interval. If not, the scan has moved to the next interval or to its end, or has
    /// filled the batch.
    private func findEntry() throws(StorageError) -> Bool {
        if let interval {
            let entries = try opened(at: interval.lower)
            if entries.isValid, interval.upper.withUnsafeBytes({ isBelow(entries.key, $0) }) { return true }
            self.interval = nil
        }
        switch try order.next(reader, at: snapshot.lsn, &batch, collection) {
        case .interval(let next):
            interval = next
            resumeKey = nil
            hasFirstEntries = false
            // Going forwards, the iterator may be at the first entry of the interval already.
            if let entries, !entries.isValid || runs[run].isBackward || next.lower.withUnsafeBytes({ isBelow(entries.key, $0) }) {
                try next.lower.span.withUnsafeBytes { key throws(StorageError) in try entries.seek(to: key) }
            }
        case .batch: break
        case .end: endRun()
        case .damage:
            let name = "index '\(runs[run].index.definition.name)'"
            throw .corruption(Corruption(file: name, offset: 0, reason: "an entry is damaged", remedy: "run `nexadb check`"))
        }
        return false
    }

    /// The iterator over the run's index. A new one begins where the scan was parked, or else at `start`.
    private func opened(at start: [UInt8]) throws(StorageError) -> EngineIterator {
        if let entries { return entries }
        let intervals = runs[run].intervals
        var upper = intervals.last?.upper
        if let rest = runs[run].rest?.upper, upper?.lexicographicallyPrecedes(rest) ?? true { upper = rest }
        let first = resumeKey ?? start
        resumeKey = nil
        let lower = runs[run].isBackward ? intervals.first?.lower ?? first : first
        let fresh = reader.makeIterator(lowerBound: lower, upperBound: upper, at: snapshot.lsn)
        try first.span.withUnsafeBytes { key throws(StorageError) in try fresh.seek(to: key) }
        entries = fresh
        return fresh
    }

    // MARK: One document of each value

    /// Moves the iterator from the last entry of the batch to behind all entries with the same value.
    private func passValue() throws(DocumentError) {
        guard let entries, let end = endOfValue(entries) else { return }
        isBatchEnd = false
        do throws(StorageError) {
            try end.span.withUnsafeBytes { key throws(StorageError) in try entries.seek(to: key) }
        } catch { throw DocumentError(error) }
    }

    /// The key behind all entries with the value of this one. Nil for null: its entry may stand for a missing field, and a later
    /// document may have the value null.
    private func endOfValue(_ entries: EngineIterator) -> [UInt8]? {
        guard let values = IndexEntry.values(entries.key, entries.value) else { return nil }
        let keys = runs[run].index.definition.keys
        let kind = keys[0].isDescending ? ~values[0] : values[0]
        if UInt32(kind) <= NEXA_ORDER_NULL.rawValue { return nil }
        var byteCount = values.count
        if keys.count > 1 {
            var value = EncodedValueReader(Array(values), isDescending: keys[0].isDescending)
            guard value.next() != nil else { return nil }
            byteCount = value.position
        }
        return KeySpace.upperBound(ofPrefix: Array(entries.key[..<(IndexEntry.prefixByteCount + byteCount)]))
    }

    // MARK: Each document once

    /// A document may have several entries.
    package var mayRepeat: Bool { runs.count > 1 || runs[0].mayRepeat }

    private func isRepeated() throws(DocumentError) -> Bool {
        guard let document,
            let view = DocumentView(key: .none, value: document.bytes, lsn: document.lsn)
        else { return false }
        for earlier in runs[..<run] where try firstEntry(of: view, in: earlier) != nil { return true }
        guard runs[run].mayRepeat else { return false }
        return try firstEntry(of: view, in: runs[run]).map { !areEqual(values[$0], batch.values) } ?? false
    }

    /// The place in `values` of the document's first entry that a run meets.
    private func firstEntry(of document: DocumentView, in run: IndexRun) throws(DocumentError) -> Int? {
        try values.load(document.bytes, run.index)
        // Encoding and sorting an entry takes about as long as reading a few hundred bytes.
        workByteCount += document.bytes.count + 256 * values.count
        return (0..<values.count).first { run.meets(values[$0]) }
    }

    // MARK: Entries alone

    /// Counts the entries in the intervals; false: time is up, go on later.
    func countEntries(_ clock: inout StepClock, _ context: WorkContext) throws(DocumentError) -> Bool {
        while !isAtEnd {
            if try clock.isTimeUp(after: 0, context) { return false }
            entryCount += batch.count
            batch.removeAll()
            if runs[run].isSingle {
                try lookUp()
                continue
            }
            do throws(StorageError) {
                if isBatchEnd { try entries?.next() }
                isBatchEnd = false
                guard try findEntry(), let entries, let upper = interval?.upper else { continue }
                var count: Int = 0
                try upper.span.withUnsafeBytes { upper throws(StorageError) in
                    repeat {
                        count += 1
                        try entries.next()
                    } while count < Self.countedAtOnceMax && entries.isValid && compareKeys(entries.key, upper) < 0
                }
                entryCount += count
            } catch { throw DocumentError(error) }
        }
        return true
    }

    private static let countedAtOnceMax: Int = 32

    /// Calls `body` with the key of each entry's document, which is not read, until `entryCount` is `countMax`. False: time is up,
    /// go on later.
    package func forEachKey(
        countMax: Int, _ clock: inout StepClock, _ context: WorkContext, _ body: (UnsafeRawBufferPointer) -> Void
    ) throws(DocumentError) -> Bool {
        while !isAtEnd, entryCount < countMax {
            if try clock.isTimeUp(after: 0, context) { return false }
            if batch.isEmpty { try fill() }
            if batch.isEmpty { continue }
            entryCount += 1
            body(documentKey)
            batch.pass()
        }
        return true
    }

    package func park() {
        // `load` counts its entry again.
        if document != nil { entryCount -= 1 }
        if isDistinct {
            batch.removeAll()
            isLookedUp = false
        }
        if let entries {
            resumeKey = entries.isValid ? Array(entries.key) : interval?.upper
            // The batch is kept, so the iterator has to go on behind its last entry.
            if isBatchEnd && !isDistinct { resumeKey?.append(0) }
        }
        isBatchEnd = false
        entries = nil
        document = nil
        neighbours.removeAll()
        scattered.removeAll()
        preparedCount = 0
        reader.release()
    }
}
