import NexaDocumentModel

/// Lets an index with truncated values provide an order for as long as the scan meets none in a
/// field of that order. At the first one, the scan is replaced by one that continues after the
/// last returned entry and leaves the sort to its caller (`PlanCandidate.presorting`).
final class TruncationWatch {
    private let order: MatchOrder
    private let makeRest: (_ start: ScanPosition?) -> EntryStream
    private var position: ScanPosition?
    private var sortKey: [UInt8] = []
    /// The scan has to be replaced.
    private(set) var isDue = false

    init(_ order: MatchOrder, start: ScanPosition?, makeRest: @escaping (_ start: ScanPosition?) -> EntryStream) {
        (self.order, position, self.makeRest) = (order, start, makeRest)
    }

    /// To be called for each entry before it is sorted or returned.
    func inspect(_ values: UnsafeRawBufferPointer, _ run: IndexRun) {
        guard values.count > MatchOrder.keptByteCount else { return }
        sortKey.removeAll(keepingCapacity: true)
        run.appendSortKey(values, fields: order.fields.indices, to: &sortKey)
        // A field `_id` may be what breaks the ties.
        if order.truncate(&sortKey) || run.index.hasTruncatedID(in: values) { isDue = true }
    }

    /// All matches up to this entry have been returned.
    func pass(_ entry: IndexBatch.View, _ run: IndexRun) { position = ScanPosition(entry, run, order) }

    func rest() -> EntryStream { makeRest(position) }
}

extension PlannedIndex {
    fileprivate func hasTruncatedID(in values: UnsafeRawBufferPointer) -> Bool {
        guard let field = keys.firstIndex(where: \.path.isID) else { return false }
        return keys.contains(where: \.isSpherical) || value(of: field, in: values).count > MatchOrder.keptByteCount
    }
}
