import NexaStorage

/// Batches of new documents, as imports send them: many keys in ascending order, in a range where nothing is stored yet. They are
/// put together before any latch is taken, so that other batches wait only for the commit. One check of the whole range of keys
/// replaces a look-up of each key.
extension DocumentWorker {
    /// With fewer items, a look-up of each key costs no more.
    private static let itemCountMin = 64

    /// Puts the planned batch together in `changes` if nothing is stored in the range of its keys. The caller has to check
    /// `keysAreFree` again under the latches. False: the items have to be applied under the latches.
    func prepareNewDocuments(_ options: WriteOptions) throws(DocumentError) -> Bool {
        guard options.mayBlock, plan.items.count >= Self.itemCountMin, plan.isAscending, !plan.hasUndeclaredVectors,
            !plan.collections.contains(where: \.hasUniqueIndex), try keysAreFree()
        else { return false }
        plan.hasNewKeysOnly = true
        changes.removeAll()
        // Errors are not reported here: the items are applied again under the latches, which finds them again.
        var failures = BatchFailures(isAtomic: true, isOrdered: true)
        do throws(DocumentError) {
            try applyItems(&failures)
            return true
        } catch {
            if budget.hasFailed { throw error }
            return false
        }
    }

    /// Whether no collection was dropped, and nothing is stored from the first key of the plan to its last one.
    func keysAreFree() throws(DocumentError) -> Bool {
        guard let first = plan.items.first, let last = plan.items.last, !plan.collections.contains(where: \.isDropped) else {
            return false
        }
        do { return try engine.isEmpty(from: plan.engineKey(first), through: plan.engineKey(last)) } catch {
            throw DocumentError(error)
        }
    }
}
