import NexaDocumentModel
import NexaWire

/// Puts entries that come sorted by all fields of an order into the order itself, by sorting each
/// group of ties by document key. A group that does not end within its batch is held back.
final class TieSorter {
    private let order: MatchOrder
    /// A larger group is left to `TopEntries`, which need not keep or even read all of it, or else
    /// to the caller's sort.
    private let groupCountMax: Int
    private var held = IndexBatch()
    private var keys: (left: [UInt8], right: [UInt8]) = ([], [])

    var isEmpty: Bool { held.isEmpty }

    /// `count`: how many documents are wanted.
    init(_ order: MatchOrder, count: Int) {
        (self.order, groupCountMax) = (order, count > TopEntries.countMax ? 1_024 : min(count, IndexBatch.countMax / 2))
    }

    /// Appends the entries that were held back.
    func release(to batch: inout IndexBatch) {
        for offset in 0..<held.count { batch.append(held[offset]) }
        held.removeAll()
    }

    /// Leaves only whole groups in the batch. False: it held back all entries, and they are too
    /// many.
    func sort(_ batch: inout IndexBatch, of runs: [IndexRun], isLast: Bool) -> Bool {
        var start = 0
        let (fields, isDescending) = (order.fields.indices, order.isKeyDescending)
        for offset in 0..<batch.count where offset > 0 && !isTie(batch[offset - 1], batch[offset], fields, runs) {
            batch.sortByDocument(start..<offset, isDescending: isDescending)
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

    @inline(__always)
    private func isTie(_ left: IndexBatch.View, _ right: IndexBatch.View, _ fields: Range<Int>, _ runs: [IndexRun]) -> Bool {
        if left.run == right.run { return runs[left.run].isTie(left.values, right.values, fieldCount: fields.count) }
        keys.left.removeAll(keepingCapacity: true)
        keys.right.removeAll(keepingCapacity: true)
        runs[left.run].appendSortKey(left.values, fields: fields, to: &keys.left)
        runs[right.run].appendSortKey(right.values, fields: fields, to: &keys.right)
        return keys.left == keys.right
    }
}
