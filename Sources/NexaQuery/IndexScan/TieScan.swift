import CSupport
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem

/// Finds the first ties of a sort's cutoff by scanning the collection in key order.
///
/// Ties are ordered by key, but an index with further fields has them in another order, so all of
/// them would have to be read. If they are a large part of the collection, this scan meets the
/// first ones much sooner. It takes turns with the index scan, since the ties may all have late
/// keys, and each leaves out what the other has covered. The first to finish ends both.
final class TieScan {
    /// The index entries of one turn, after `documentCountMax` documents.
    static let entryCountMax = 16
    private static let documentCountMax = 64

    private let documents: CollectionScan
    private let run: IndexRun
    private let top: TopEntries
    private let firstKey: SortSpec.Key
    private let values = IndexValues()
    private var sortKey: [UInt8] = []
    /// The engine's key of the last document that was read; empty: none.
    private var position: [UInt8] = []
    private(set) var scannedCount = 0
    var hasTurn = true

    /// Nil unless that is expected to pay. `lastValues`: those of the last entry that the run has
    /// read, which is a tie of the cutoff.
    init?(_ run: IndexRun, _ top: TopEntries, lastValues: UnsafeRawBufferPointer, _ data: IndexStatistics) throws(DocumentError) {
        let fieldCount = top.order.fields.reduce(0) { max($0, run.path.index.field($1.path)! + 1) }
        let group = run.group(lastValues, fieldCount: fieldCount)
        let tieCount = try DocumentError.mapping { () throws(StorageError) in try data.count(group) }
        let documentCount = try data.documentCount(in: KeyRange())
        guard Double(top.count) * Double(documentCount) < Double(tieCount) * Double(tieCount) else { return nil }
        var range = run.path.keyRange
        if let start = top.start, top.cutoff!.sortKey.elementsEqual(start.sortKey) {
            let key = Array(start.document.dropFirst(Collection.prefixByteCount))
            range = range.intersection(top.order.isKeyDescending ? KeyRange(upper: key) : KeyRange(lower: key))
        }
        documents = CollectionScan(
            data.snapshot, data.reader, data.collection, range: range, isBackward: top.order.isKeyDescending)
        (self.run, self.top, firstKey) = (run, top, top.order.fields[0])
    }

    /// Whether the scan has passed the document with this key of the engine.
    func hasPassed(_ document: UnsafeRawBufferPointer) -> Bool {
        !position.isEmpty && position.withUnsafeBytes { compareKeys(document, $0) * (top.order.isKeyDescending ? -1 : 1) <= 0 }
    }

    /// Appends the entries of the next ties, except those that the run has read up to `lastEntry`
    /// (its values and document key). False: no later document is needed.
    func fill(_ batch: inout IndexBatch, after lastEntry: (values: [UInt8], document: [UInt8])) throws(DocumentError) -> Bool {
        guard !hasPassed(top.cutoff!.document), let iterator = try documents.stand(), iterator.isValid else { return false }
        for _ in 0..<Self.documentCountMax where iterator.isValid && batch.count < top.count {
            guard let view = DocumentView(key: .none, value: iterator.value, lsn: 0) else {
                throw QueryCursor.damage(iterator.documentKey)
            }
            scannedCount += 1
            if mayBeTie(view.bytes) { try values.load(view.bytes, run.path.index.index!) } else { values.removeAll() }
            let entries = (0..<values.count).lazy.filter { self.run.contains(self.values[$0]) }
            if let place = run.path.order.isBackward ? entries.last : entries.first, case let first = values[place], isTie(first),
                !precedes(first, iterator.key, lastEntry)
            {
                batch.append(.init(values: first, document: iterator.key))
            }
            position.removeAll(keepingCapacity: true)
            position.append(contentsOf: iterator.key)
            try documents.advance(iterator)
        }
        return true
    }

    func park() { documents.park() }

    /// Compares the first field of the sort, which costs less than computing the entries.
    private func mayBeTie(_ document: UnsafeRawBufferPointer) -> Bool {
        let (value, cutoff) = (firstKey.path.find(in: document), top.cutoff!.sortKey)
        return withUnsafeTemporaryAllocation(of: UInt8.self, capacity: Int(NEXA_ORDER_BYTES_MAX)) { room in
            var isCut = false
            let count = nexa_order_collate(
                value?.baseAddress, value?.count ?? 0, firstKey.isDescending, run.path.index.collation.code, room.baseAddress,
                &isCut)
            return areEqual(UnsafeRawBufferPointer(start: room.baseAddress, count: count), .init(rebasing: cutoff.prefix(count)))
        }
    }

    private func isTie(_ values: UnsafeRawBufferPointer) -> Bool {
        sortKey.removeAll(keepingCapacity: true)
        run.appendSortKey(values, fields: 0..<top.fieldCount, to: &sortKey)
        return sortKey.withUnsafeBytes { areEqual($0, top.cutoff!.sortKey) }
    }

    /// Whether the run reads this entry no later than `last`.
    private func precedes(
        _ values: UnsafeRawBufferPointer, _ document: UnsafeRawBufferPointer, _ last: (values: [UInt8], document: [UInt8])
    ) -> Bool {
        var comparison = last.values.withUnsafeBytes { compareKeys(values, $0) }
        if comparison == 0 { comparison = last.document.withUnsafeBytes { compareKeys(document, $0) } }
        return run.path.order.isBackward ? comparison >= 0 : comparison <= 0
    }
}
