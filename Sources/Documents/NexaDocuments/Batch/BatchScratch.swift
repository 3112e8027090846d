import NexaDocumentModel

/// The memory of a `BatchWriter`. A worker reuses it, so that steady batches allocate nothing.
final class BatchScratch {
    var plan = BatchPlan()
    var states = BatchStates()
    /// Set while a batch is coalesced.
    var finalVersions: FinalVersions?
    /// The engine keys that the batch wrote, as ranges of `plan.keys`.
    var writtenKeys: ContiguousArray<Range<Int>> = []
    /// Generated ids for the items without one.
    var ids: DocumentIDGenerator.Run?

    /// Frees what a large batch allocated.
    func trim() {
        plan.begin()
        states.begin(count: 0)
        writtenKeys.removeAll(keepingCapacity: writtenKeys.capacity <= 4096)
    }
}
