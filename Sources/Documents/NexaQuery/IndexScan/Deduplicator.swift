import NexaDocumentModel
import NexaDocuments

/// Lets a scan return a document only at the first of its entries.
///
/// A set of keys decides without the document, until it is full. From then on the document decides:
/// its entries are computed and compared with the bounds, which needs no memory.
final class Deduplicator {
    /// Bounds the time of a rehash.
    private static let countMax = 1 << 19
    /// A document with n entries would cost n² without the set, so such documents are added even
    /// beyond `countMax`.
    private static let wideEntryCountMin = 16

    private var seen: KeySet
    private var isFull = false
    private lazy var values = IndexValues()
    /// The work of `isRepeated` since it was last reset, as bytes for `StepClock`.
    var workByteCount = 0

    init(_ context: WorkContext?) { seen = KeySet(context) }

    /// Removes the known duplicates. Returns how many entries at the end need `isRepeated`.
    func filter(_ batch: inout IndexBatch) -> Int {
        var doubtfulCount = 0
        batch.filter { entry in
            let insertion = seen.insert(entry.document, countMax: isFull ? 0 : Self.countMax)
            if insertion == .full { (isFull, doubtfulCount) = (true, doubtfulCount + 1) }
            return insertion != .present
        }
        return doubtfulCount
    }

    /// Whether the scan has passed another entry of the document at `batch`'s current entry, which
    /// belongs to the last of `runs`.
    func isRepeated(_ document: UnsafeRawBufferPointer, at batch: borrowing IndexBatch, _ runs: ArraySlice<IndexRun>)
        throws(DocumentError) -> Bool
    {
        if seen.contains(batch.documentKey) { return true }
        var loaded: Index?
        for place in runs.indices where runs[place].keyRange.contains(DocumentWorker.documentKey(batch.documentKey)) {
            let (run, isCurrent) = (runs[place], place == runs.endIndex - 1)
            guard let index = run.index.index else {
                if !isCurrent, run.contains(document: batch.documentKey) { return true }
                continue
            }
            if loaded !== index { try values.load(document, index) }
            loaded = index
            // Encoding and sorting an entry takes about as long as reading a few hundred bytes.
            workByteCount += document.count + 256 * values.count
            // A skip scan may have left out the earlier entries, and a duplicate does its caller no
            // harm.
            if run.path.groupFieldCount > 0 {
                if values.count >= Self.wideEntryCountMin { _ = seen.insert(batch.documentKey, countMax: 2 * Self.countMax) }
                return false
            }
            let entries = (0..<values.count).lazy.filter { run.contains(self.values[$0]) }
            guard let first = run.path.order.isBackward ? entries.last : entries.first else { continue }
            if isCurrent, areEqual(values[first], batch.values) { return false }
            if values.count >= Self.wideEntryCountMin { _ = seen.insert(batch.documentKey, countMax: 2 * Self.countMax) }
            return true
        }
        return false
    }
}
