import NexaDocumentModel
import NexaWire

/// Puts entries that come sorted by all fields of an order into the order itself, by sorting each
/// group of ties by document key. A group that does not end within its batch is held back.
final class TieSorter {
    private let order: MatchOrder
    /// A larger group is left to a `TieScan` or `TopEntries`, which need not keep or even read all
    /// of it, or else to the caller's sort.
    private let groupCountMax: Int
    /// A document may have several entries, which then are in one group.
    private let mayRepeat: Bool
    private(set) var held = IndexBatch()
    private var memory: MemoryReservation
    private var keys: (left: [UInt8], right: [UInt8]) = ([], [])

    init(_ top: TopEntries, mayRepeat: Bool, _ context: WorkContext) {
        (order, groupCountMax, self.mayRepeat) = (top.order, top.isBounded ? top.count : 1_024, mayRepeat)
        memory = MemoryReservation(context, for: "The sort")
    }

    /// Appends the entries that were held back.
    func release(to batch: inout IndexBatch) {
        batch.append(held, from: 0)
        held.removeAll()
    }

    /// Replaces the next entries by the groups that have ended. False: there are none, and the
    /// group that is held back is too large.
    func sort(_ batch: inout IndexBatch, of runs: [IndexRun], isLast: Bool) throws(DocumentError) -> Bool {
        let (fields, isDescending) = (order.fields.indices, order.isKeyDescending)
        if !held.isEmpty {
            let isContinued = !isLast && (batch.isEmpty || isTie(held[0], batch[batch.count - 1], fields, runs))
            held.append(batch, from: 0)
            batch.removeAll()
            // A small group needs no reservation. Both batches keep their capacity.
            if held.byteCount > 32 << 10 { try memory.grow(to: max(memory.byteCount, 3 * held.byteCount)) }
            if isContinued { return held.count <= groupCountMax }
            swap(&batch, &held)
        }
        var start = 0
        for offset in 0..<batch.count where offset > 0 && !isTie(batch[offset - 1], batch[offset], fields, runs) {
            batch.sortByDocument(start..<offset, isDescending: isDescending)
            start = offset
        }
        if isLast {
            batch.sortByDocument(start..<batch.count, isDescending: isDescending)
        } else {
            held.append(batch, from: start)
            batch.truncate(to: start)
        }
        if mayRepeat { batch.removeAdjacentDuplicates() }
        return !batch.isEmpty || held.count <= groupCountMax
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
