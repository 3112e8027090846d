import CSupport
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem

/// Finds the first documents of a large group of ties by scanning the collection in key order.
///
/// Ties are ordered by key, but an index with further fields has them in another order, so all of
/// them would have to be read. If they are a large part of the collection, this scan meets the
/// first ones much sooner. They may all have late keys, so it gives up after as many documents as
/// there are ties, and leaves the rest to the index.
final class TieScan {
    /// The documents that one call of `fill` reads at most.
    private static let documentCountMax = 16

    private let documents: CollectionScan
    private let run: IndexRun
    private let top: TopEntries
    private let firstKey: SortSpec.Key
    private let values = IndexValues()
    /// That of the group.
    private var sortKey: [UInt8] = []
    /// The engine's key of the last document that was read; empty: none.
    private var position: [UInt8] = []
    private let scannedCountMax: Int
    private(set) var scannedCount = 0
    /// That of the entry which `fill` has appended last; nil after `park`.
    private(set) var document: StoredValue?

    /// Nil unless that is expected to pay. `tie`: the values of an entry in the group.
    init?(_ run: IndexRun, _ top: TopEntries, tie: UnsafeRawBufferPointer, _ data: IndexStatistics) throws(DocumentError) {
        let fieldCount = top.order.fields.reduce(0) { max($0, run.index.field($1.path)! + 1) }
        let group = run.group(tie, fieldCount: fieldCount)
        // With this many ties, it reads as many documents as the index has entries in the group.
        let breakEven = Int((Double(top.count) * Double(try data.documentCount(in: KeyRange()))).squareRoot())
        let tieCount = try DocumentError.mapping { () throws(StorageError) in try data.count(group, exactUpTo: breakEven + 1) }
        guard tieCount > breakEven else { return nil }
        run.appendSortKey(tie, fields: 0..<top.fieldCount, to: &sortKey)
        var range = run.keyRange
        if let start = top.start, start.sortKey == sortKey {
            let key = Array(start.document.dropFirst(Collection.prefixByteCount))
            range = range.intersection(top.order.isKeyDescending ? KeyRange(upper: key) : KeyRange(lower: key + [0]))
        }
        documents = CollectionScan(
            data.snapshot, data.reader, data.collection, range: range, isBackward: top.order.isKeyDescending)
        (self.run, self.top, firstKey, scannedCountMax) = (run, top, top.order.fields[0], tieCount)
    }

    /// Appends the entry of the next tie if it is near. False: the scan is over, and `top` begins
    /// after the ties that it has found.
    func fill(_ batch: inout IndexBatch) throws(DocumentError) -> Bool {
        document = nil
        guard scannedCount < scannedCountMax, let iterator = try documents.seek(), iterator.isValid else {
            if !position.isEmpty { top.start = (sortKey, position) }
            return false
        }
        // The iterator has stayed at the last tie, to keep its bytes.
        if position.withUnsafeBytes({ areEqual($0, iterator.key) }) { try documents.advance(iterator) }
        for _ in 0..<Self.documentCountMax where iterator.isValid {
            guard let view = DocumentView(key: .none, value: iterator.value, lsn: 0) else {
                throw QueryCursor.damage(iterator.documentKey)
            }
            scannedCount += 1
            position.removeAll(keepingCapacity: true)
            position.append(contentsOf: iterator.key)
            if mayBeTie(view.bytes), let tie = try tie(of: view.bytes) {
                batch.append(.init(values: tie, document: iterator.key))
                document = StoredValue(bytes: iterator.value, lsn: iterator.lsn)
                break
            }
            try documents.advance(iterator)
        }
        return true
    }

    func park() {
        document = nil
        documents.park()
    }

    /// Compares the first field of the sort, which costs less than computing the entries.
    private func mayBeTie(_ document: UnsafeRawBufferPointer) -> Bool {
        let value = firstKey.path.find(in: document)
        return withUnsafeTemporaryAllocation(of: UInt8.self, capacity: Int(NEXA_ORDER_BYTES_MAX)) { room in
            var isCut = false
            let count = nexa_order_collate(
                value?.baseAddress, value?.count ?? 0, firstKey.isDescending, run.index.collation.code, room.baseAddress,
                &isCut)
            let encoded = UnsafeRawBufferPointer(start: room.baseAddress, count: count)
            return sortKey.withUnsafeBytes { areEqual(encoded, .init(rebasing: $0.prefix(count))) }
        }
    }

    /// The values of one of the document's entries that the run has in the group.
    private func tie(of document: UnsafeRawBufferPointer) throws(DocumentError) -> UnsafeRawBufferPointer? {
        try values.load(document, run.index.index!)
        for place in 0..<values.count where run.contains(values[place]) {
            // A document's entries are equal in the fields of the sort.
            return top.hasSortKey(sortKey, values[place], run) ? values[place] : nil
        }
        return nil
    }
}
