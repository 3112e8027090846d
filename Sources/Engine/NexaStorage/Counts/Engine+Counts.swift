/// The number of keys under a prefix: what the tables hold, and what the memtables change. See `EntryCounting`.

import NexaSystem
import NexaTable

extension Engine {
    /// The number of keys whose first four bytes are `prefix` (big-endian), as of `lsn`, which is visible or the caller's own
    /// write. While other threads write, the number may be that of a newer position, which is returned with it: the client's
    /// answer has to wait until that is acknowledged. Nil: the number is not known, see `countTables`.
    package func entryCount(under prefix: UInt32, at lsn: LSN) -> (count: Int, lsn: LSN)? {
        let applied = pipeline.ring.applied
        let view = views.load().view
        guard view.counts.isComplete else { return nil }
        var changes = CountChange()
        for slot in view.memTables {
            if let change = slot.table.tally?.change(under: prefix) { changes = change.followed(by: changes) }
        }
        let newest = CountChange(replaces: true, count: view.counts.count(under: prefix)).followed(by: changes).count
        let later = view.change(under: prefix, behind: lsn, through: applied)
        let reserved = pipeline.positions.reserved
        // No batch was committed meanwhile: everything that was counted had been applied when this began.
        if let later, reserved == applied { return (newest - later, min(lsn, applied)) }
        return (newest, reserved)
    }

    /// Counts what the tables hold, if that is not known: once, in a store that an earlier version wrote. Flushes and compactions
    /// go on. False when there is nothing to do.
    @discardableResult
    package func countTables() throws(StorageError) -> Bool {
        guard let counting = options.counting, let version = versionToCount() else { return false }
        // Memtables are left out: the tables hold everything up to the last flush, and nothing behind it.
        let entries = EngineIterator(
            view: View(memTables: [], version: version, floor: 0, counts: EntryCounts(nil)), lowerBound: nil, upperBound: nil,
            at: .max, TableReadOptions(fillCache: false))
        var found: [UInt32: Int] = [:]
        var byteCount = 0
        var pacer = Pacer()
        try entries.seekToFirst()
        while entries.isValid {
            let key = entries.key
            if key.count >= EntryCounting.prefixByteCount, counting.isCounted(key) {
                found[UInt32(bigEndian: key.loadUnaligned(as: UInt32.self)), default: 0] += 1
            }
            byteCount += key.count + entries.value.count
            if byteCount >= 1 << 20 {
                if background.mustStop { throw .closed }
                pacer.rest(self)
                byteCount = 0
            }
            try entries.next()
        }
        found[0] = nil
        try flushing.withLock { () throws(StorageError) in
            let counts = views.load().view.counts.completed(from: found)
            var edit = VersionEdit()
            edit.counts = counts.stored
            try publish(edit) { $0.with(counts: counts) }
        }
        return true
    }

    /// The tables of this moment, if they have to be counted. From here on the view collects what flushes change.
    private func versionToCount() -> Version? {
        flushing.withLock {
            let view = views.load().view
            guard !view.counts.isComplete else { return nil }
            views.update { $0.with(counts: EntryCounts(nil)) }
            return view.version
        }
    }
}

extension View {
    /// What the batches behind `lsn` did to the number of keys under a prefix; nil: there are too many, or the change of one is
    /// not known by itself.
    fileprivate func change(under prefix: UInt32, behind lsn: LSN, through end: LSN) -> Int? {
        guard lsn < end else { return 0 }
        guard end - lsn < LSN(RecentChanges.capacity) else { return nil }
        var sum = 0
        for lsn in lsn + 1...end {
            guard let slot = memTables.first(where: { $0.firstLSN <= lsn }),
                let count = slot.table.tally?.recent.count(under: prefix, at: lsn)
            else { return nil }
            sum += count
        }
        return sum
    }
}
