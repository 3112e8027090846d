import NexaDocumentModel
import NexaWire

/// Puts entries that come sorted by all fields of an order into the order itself, by sorting each
/// group of ties by document key. A group that does not end within its batch is held back.
final class TieSorter {
    private let order: MatchOrder
    /// A larger group is left to `TopEntries`, which need not keep or even read all of it.
    private let groupCountMax: Int
    private var held = IndexBatch()
    private var sortKey: [UInt8] = []
    private var groupKey: [UInt8] = []

    var isEmpty: Bool { held.isEmpty }

    /// `count`: how many documents are wanted.
    init(_ order: MatchOrder, count: Int) { (self.order, groupCountMax) = (order, min(count, IndexBatch.countMax / 2)) }

    /// Appends the entries that were held back.
    func release(to batch: inout IndexBatch) {
        for offset in 0..<held.count { batch.append(held[offset]) }
        held.removeAll()
    }

    /// Leaves only whole groups in the batch. False: it held back all entries, and they are too many.
    func sort(_ batch: inout IndexBatch, of runs: [IndexRun], isLast: Bool) -> Bool {
        var (start, sortKey, groupKey) = (0, exchange(&sortKey, with: []), exchange(&groupKey, with: []))
        defer { (self.sortKey, self.groupKey) = (sortKey, groupKey) }
        let (fields, isDescending) = (order.fields.indices, order.isKeyDescending)
        for offset in 0..<batch.count {
            sortKey.removeAll(keepingCapacity: true)
            runs[batch[offset].run].appendSortKey(batch[offset].values, fields: fields, to: &sortKey)
            guard offset == 0 || !sortKey.withUnsafeBytes({ key in groupKey.withUnsafeBytes { areEqual(key, $0) } })
            else { continue }
            batch.sortByDocument(start..<offset, isDescending: isDescending)
            swap(&sortKey, &groupKey)
            start = offset
        }
        if isLast {
            batch.sortByDocument(start..<batch.count, isDescending: isDescending)
            return true
        }
        for offset in start..<batch.count { held.append(batch[offset]) }
        batch.truncate(to: start)
        return start > 0 || held.count <= groupCountMax
    }
}
