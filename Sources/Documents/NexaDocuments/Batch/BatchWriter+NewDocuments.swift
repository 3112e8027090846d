import NexaDocumentModel
import NexaStorage
import NexaWire

/// Batches of new documents, as bulk loads send them. The log record is built and compressed before
/// any latch is taken, on the assumption that no key exists. Under the latches that assumption is
/// checked and the record committed, so batches run in parallel and other writers wait briefly. If a
/// key exists, the record is discarded and the items are applied under the latches.
extension BatchWriter {
    /// A smaller batch holds few latches, and not for long.
    private static let itemCountMin: Int = 64
    /// Keys that are looked up to predict whether a batch is new.
    private static let sampleCount: Int = 8
    /// After a wrong prediction, this many batches have all their keys looked up in advance.
    private static let distrustedBatchCount: Int = 16
    /// Keys whose filter lines fit the processor's cache together.
    private static let probedCountMax = 1024

    /// Builds the record of the planned batch in `changes` if its keys are probably new. The caller
    /// has to check `preparedKeysAreFree` under the latches. False: the items have to be applied
    /// under the latches.
    func prepareNewDocuments(_ options: WriteOptions) throws(DocumentError) -> Bool {
        let count: Int = scratch.plan.items.count
        guard options.mayBlock, count >= Self.itemCountMin, options.transaction == nil else { return false }
        if scratch.plan.itemsMayMeet {
            try worker.budget.reserve(.states, count * BatchStates.slotsByteCount)
            scratch.plan.hasDistinctKeys = scratch.states.hashesDiffer(in: scratch.plan)
        }
        guard !scratch.plan.itemsMayMeet, !scratch.plan.hasUndeclaredVectors,
            !scratch.plan.collections.contains(where: \.hasUniqueIndex)
        else {
            return false
        }
        let step: Int = scratch.plan.distrustedBatchCount > 0 ? 1 : count / Self.sampleCount
        guard try keysAreFree(step: step) else { return false }
        if step == 1 { scratch.plan.distrustedBatchCount -= 1 }
        scratch.plan.hasNewKeysOnly = true
        worker.changes.removeAll()
        // Errors are not reported here: the items are applied again under the latches, which finds them again.
        var failures = BatchFailures(isAtomic: true, isOrdered: true)
        do throws(DocumentError) {
            if scratch.plan.hasPlainDocumentsOnly, !scratch.plan.collections[0].hasDelegatedIndexes {
                try putNewDocuments(in: scratch.plan.collections[0])
            } else {
                try applyItems(&failures)
            }
            return true
        } catch {
            guard worker.budget.hasFailed else { return false }
            // A document that replaces another one may need fewer index entries than a new one.
            guard error.code == .tooLarge, try !keysAreFree(step: 1) else { throw error }
            worker.budget.hasFailed = false
            return false
        }
    }

    /// Compresses and hashes the prepared record.
    func sealNewDocuments() throws(DocumentError) {
        if worker.changes.batch.byteCount > 64 << 10 { try worker.reserveCommit(worker.changes.batch.byteCount) }
        worker.engine.prepare(worker.changes.batch)
    }

    /// Whether the prepared record is valid as far as its keys are concerned. Under the latches.
    func preparedKeysAreFree() throws(DocumentError) -> Bool {
        if try keysAreFree(step: 1) { return true }
        scratch.plan.distrustedBatchCount = Self.distrustedBatchCount
        return false
    }

    /// What `applyItems` does for plain documents with new keys, without its decisions for each item.
    private func putNewDocuments(in collection: Collection) throws(DocumentError) {
        scratch.writtenKeys.removeAll(keepingCapacity: scratch.writtenKeys.capacity <= 4096)
        scratch.writtenKeys.reserveCapacity(scratch.plan.items.count)
        let indexes: [Index] = collection.keptIndexes
        // If a unique index was created meanwhile, the record is discarded under the latches.
        let entries = NewEntries(indexes, worker.changes.indexes)
        let isGeospatial: Bool = indexes.contains(where: \.definition.isGeospatial)
        if collection.hasTTL { worker.changes.indexes.noteWrite(to: collection) }
        let (batch, budget) = (worker.changes.batch, worker.budget)
        for number: Int in 0..<scratch.plan.items.count {
            let item: BatchItem = scratch.plan.items[number]
            let engineKey: UnsafeRawBufferPointer = scratch.plan.engineKey(item)
            try budget.spend(2)
            let flags = scratch.plan.collectRuns(of: item, into: &worker.changes.splice)
            let place: Range<Int> = try worker.changes.put(
                engineKey, in: collection, replacing: nil, flags: flags, at: worker.now,
                times: scratch.plan.times(of: item, replacing: nil), addsEntries: false, transaction: nil)
            let key: UnsafeRawBufferPointer = DocumentWorker.documentKey(engineKey)
            if !indexes.isEmpty, try isGeospatial ? true : !entries.put(place, key, to: batch, budget) {
                try worker.changes.indexes.put(
                    worker.changes.value(at: place), key, replacing: nil, in: collection, to: batch, transaction: nil)
            }
            scratch.writtenKeys.append(item.keyOffset..<(item.keyOffset + item.keyByteCount))
        }
        for index: Index in entries.multikeyIndexes {
            try worker.changes.indexes.note(.hasArrays, of: index, to: batch, transaction: nil)
        }
    }

    /// Whether nothing is stored under every `step`th key.
    private func keysAreFree(step: Int) throws(DocumentError) -> Bool {
        if try rangeIsFree() { return true }
        for start in stride(from: 0, to: scratch.plan.items.count, by: step * Self.probedCountMax) {
            let places = stride(from: start, to: min(start + step * Self.probedCountMax, scratch.plan.items.count), by: step)
            let keys = places.map { scratch.plan.engineKey(scratch.plan.items[$0]) }
            let hashes = places.map { scratch.plan.items[$0].hash }
            for (place, mayExist) in worker.engine.mayExist(keys, hashes: hashes).enumerated() {
                try worker.budget.spend()
                if mayExist,
                    try worker.stored(keys[place], hash: hashes[place], at: .max, mayBlock: true, transaction: nil) != nil
                {
                    return false
                }
            }
        }
        return true
    }

    /// One check of the range of ascending keys replaces a look-up of each. It needs ordered
    /// memtables, which costs more than it saves where there are index entries.
    private func rangeIsFree() throws(DocumentError) -> Bool {
        guard scratch.plan.isAscending, !scratch.plan.collections.contains(where: \.hasEntries),
            let first = scratch.plan.items.first,
            let last = scratch.plan.items.last
        else { return false }
        do { return try worker.engine.isEmpty(from: scratch.plan.engineKey(first), through: scratch.plan.engineKey(last)) } catch
        {
            throw DocumentError(error)
        }
    }
}
