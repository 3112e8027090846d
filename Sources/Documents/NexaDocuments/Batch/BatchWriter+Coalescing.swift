import NexaDocumentModel
import NexaStorage
import NexaWire

/// Batches that write a document several times.
///
/// Change streams report each write of a batch, so the log record normally holds every version. If these
/// exceed the limit of a record or the request's memory, the batch is coalesced: each item is checked
/// against the earlier ones as usual, but only the final version of each document is kept and written,
/// with the difference between its index entries and those of the stored version.
extension BatchWriter {
    /// Builds the record of the planned items in `changes`. Returns whether it is coalesced.
    func buildRecord(_ failures: inout BatchFailures) throws(DocumentError) -> Bool {
        guard scratch.plan.itemsMayMeet else {
            worker.changes.removeAll()
            try applyItems(&failures)
            return false
        }
        let planned: BatchFailures = failures
        let first: Attempt = try applyEveryVersion(&failures, predicts: true)
        if first == .fits { return false }
        failures = planned
        let versionsByteCount: Int = try coalesce(&failures)
        if first == .exceeds || versionsByteCount > worker.budget.recordByteCountMax { return true }
        failures = planned
        if try applyEveryVersion(&failures, predicts: false) == .fits { return false }
        failures = planned
        _ = try coalesce(&failures)
        return true
    }

    private enum Attempt {
        case fits, exceeds, likelyExceeds
    }

    /// With `predicts`, stops early if the record grows at a rate that leads far beyond its limit.
    private func applyEveryVersion(_ failures: inout BatchFailures, predicts: Bool) throws(DocumentError) -> Attempt {
        worker.changes.removeAll()
        var attempt: Attempt = .fits
        do throws(DocumentError) {
            try applyItems(&failures) { (place: Int) throws(DocumentError) -> Bool in
                if predicts, scratch.states.rereadByteCount > 1 << 20,
                    worker.changes.batch.byteCount / (place + 1) * scratch.plan.items.count / 2 > worker.budget.recordByteCountMax
                {
                    attempt = .likelyExceeds
                }
                return attempt == .fits
            }
        } catch {
            guard worker.budget.hasFailed, error.code == .tooLarge, scratch.states.rereadByteCount > 0 else { throw error }
            worker.budget.hasFailed = false
            return .exceeds
        }
        return attempt
    }

    /// Returns the size of all versions together.
    private func coalesce(_ failures: inout BatchFailures) throws(DocumentError) -> Int {
        worker.changes.removeAll()
        worker.pendingValue.removeAll()
        worker.budget.free(.versions)
        let versions = FinalVersions(worker.budget)
        scratch.finalVersions = versions
        worker.changes.indexes.pass = .check
        defer {
            scratch.finalVersions = nil
            worker.changes.indexes.pass = .write
        }
        let empty: WriteBatch.Mark = worker.changes.batch.mark
        var byteCount: Int = 0
        try applyItems(&failures) { (place: Int) throws(DocumentError) -> Bool in
            guard scratch.plan.items[place].operation != .marker,
                let state = scratch.states.find(scratch.plan.items[place], in: scratch.plan)
            else {
                return true
            }
            try versions.set(state.number, to: state.place.map { worker.changes.value(at: $0) } ?? .none, item: place)
            if scratch.plan.items[place].operation != .update { versions.noteReplacement(at: state.number) }
            byteCount += worker.changes.batch.byteCount
            worker.changes.batch.truncate(to: empty)
            return true
        }
        try write(versions)
        return byteCount
    }

    private func write(_ versions: FinalVersions) throws(DocumentError) {
        // A unique value may have moved between documents, and the later operation on an entry wins.
        // So all removals from unique indexes come first.
        for pass: IndexChanges.Pass in [.removeUnique, .writeChecked] {
            worker.changes.indexes.pass = pass
            for place: Int in 0..<versions.count {
                let item: BatchItem = scratch.plan.items[versions.item(at: place)]
                let collection: Collection = scratch.plan.collections[item.collection]
                if pass == .removeUnique, !collection.hasUniqueIndex { continue }
                let engineKey: UnsafeRawBufferPointer = scratch.plan.engineKey(item)
                let value: UnsafeRawBufferPointer = versions[place]
                let old: DocumentView? = try worker.stored(
                    engineKey, hash: item.hash, at: .max, mayBlock: item.options.mayBlock, transaction: item.options.transaction)
                try worker.budget.spend(1 + (value.count + (old?.bytes.count ?? 0)) >> 10)
                if pass == .removeUnique {
                    if let old {
                        try worker.changes.indexes.removeUnique(
                            of: old, replacedBy: value, in: collection, from: worker.changes.batch)
                    }
                } else if !value.isEmpty {
                    let map = UnsafeRawBufferPointer(rebasing: value[1...])
                    let now = UnsafeRawBufferPointer(start: worker.now, count: TimestampFormatter.byteCount)
                    let isOfNow: Bool = StoredLayout(map).map { map[$0.updatedAtOffset...].starts(with: now) } ?? true
                    try worker.changes.put(
                        engineKey, value: value, in: collection, replacing: old, isUpdate: versions.isUpdate(at: place),
                        at: isOfNow ? nil : worker.nowMicroseconds, transaction: item.options.transaction)
                    try versions.set(place, to: .none, item: 0)
                } else if let old {
                    try worker.changes.delete(
                        engineKey, in: collection, old, at: worker.nowMicroseconds, transaction: item.options.transaction)
                }
            }
        }
    }
}
