// Ordered reads over one view: what a key shows at one LSN, with deletions and range deletions applied, in key order.
// Tables outside the bounds are left out; those within are opened by the first seek.

import CSupport
import NexaSystem
import NexaTable
import NexaWorkspace

/// An iterator over user keys. Confined to a thread; keeps its view alive until it is dropped.
@usableFromInline
package final class EngineIterator {
    private var view: View
    private let lowerBound: [UInt8]?
    private let upperBound: [UInt8]?
    private let position: LSN
    private let options: TableReadOptions
    private var merged: UserIterator?
    /// `merged` and its entry, which are used without reference counting.
    private var borrowed: Unmanaged<UserIterator>?
    @usableFromInline var entry: UnsafeMutablePointer<nexa_entry>!
    /// All writes up to its position are in the view, so no memtable gets an entry that it would show.
    var isSettled: Bool = false
    /// Nil where the view is not the engine's own.
    var skipping: SkippedEntries?
    /// Its writes are merged in, and what is walked is recorded in its read set.
    var transaction: TransactionView?
    /// The range of the read set that began with the last seek. It reaches to the bound until the
    /// next seek or the iterator's end narrows it, so a step has nothing to record.
    private var readRange: Int?

    init(view: View, lowerBound: [UInt8]?, upperBound: [UInt8]?, at lsn: LSN, _ options: TableReadOptions) {
        self.view = view
        self.lowerBound = lowerBound
        self.upperBound = upperBound
        position = lsn
        self.options = options
    }

    deinit { narrowReadRange() }

    private func narrowReadRange() {
        guard let range = readRange.take() else { return }
        transaction?.workspace.reads?.endScan(range, at: isValid ? key : nil, isReverse: merged?.isReverse == true)
    }

    @inline(never)
    private func recordSeek(to start: [UInt8], below end: [UInt8]? = nil) {
        narrowReadRange()
        guard let upperBound else { preconditionFailure("a transaction scans only within a collection or index") }
        readRange = transaction?.workspace.reads?.beginScan(
            from: start, below: end.map { isBelow($0, upperBound) ? $0 : upperBound } ?? upperBound)
    }

    /// The iterator is at an entry.
    package var isValid: Bool { borrowed?._withUnsafeGuaranteedRef { $0.isValid } ?? false }
    /// Key of the entry; valid until the iterator moves.
    @inlinable package var key: UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(start: entry.pointee.key, count: Int(entry.pointee.key_len))
    }
    /// Value of the entry; valid until the iterator moves.
    @inlinable package var value: UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(start: entry.pointee.value, count: Int(entry.pointee.value_len))
    }
    /// LSN of the write that made the entry.
    @inlinable package var lsn: UInt64 { entry.pointee.lsn }
    /// Deleted keys that were passed over so far: each costs as much as an entry, until a compaction drops it.
    package var deletedCount: Int { merged?.deletedCount ?? 0 }

    /// For an iterator that may live long; call it before the first seek. Releases the memtables
    /// that have nothing within the bounds, at the cost of one seek in each.
    package func releaseUnneededMemTables() {
        guard merged == nil, isSettled else { return }
        let needed: [MemTableSlot] = view.memTables.filter { !$0.table.isEmpty && overlaps($0.table) }
        view = View(memTables: needed, version: view.version, floor: view.floor, counts: view.counts)
    }

    private func overlaps(_ table: MemTable) -> Bool {
        guard tombstones(of: table).isEmpty else { return true }
        let entries: InternalIterator = table.makeIterator()
        guard (try? (lowerBound ?? []).withUnsafeBytes({ try entries.seek($0, .max) })) != nil else { return true }
        return entries.isValid && (upperBound.map { entries.key.lexicographicallyPrecedes($0) } ?? true)
    }

    private func tombstones(of table: MemTable) -> RangeTombstoneSet {
        (lowerBound ?? []).withUnsafeBytes { lower in
            guard let upperBound else { return table.rangeTombstones(from: lower, below: nil) }
            return upperBound.withUnsafeBytes { table.rangeTombstones(from: lower, below: $0) }
        }
    }

    /// To the first entry within the bounds.
    package func seekToFirst() throws(StorageError) {
        if transaction != nil { recordSeek(to: lowerBound ?? []) }
        try opened().seekToFirst()
        entry = standing.entry
    }

    /// To the first entry at or after `key`.
    package func seek(to key: UnsafeRawBufferPointer) throws(StorageError) {
        if transaction != nil { recordSeek(to: Array(key)) }
        try opened().seek(to: key)
        entry = standing.entry
    }

    /// To the last entry below `key`, within the bounds. Only `prev` may follow, up to the next seek.
    package func seek(below key: UnsafeRawBufferPointer) throws(StorageError) {
        if transaction != nil { recordSeek(to: lowerBound ?? [], below: Array(key)) }
        try opened().seek(below: key)
        entry = standing.entry
    }

    /// To the previous entry; the iterator must be valid.
    package func prev() throws(StorageError) { try step(isReverse: true) }

    /// To the next entry; the iterator must be valid.
    package func next() throws(StorageError) { try step(isReverse: false) }

    @inline(__always)
    private func step(isReverse: Bool) throws(StorageError) {
        var failure: StorageError?
        borrowed!._withUnsafeGuaranteedRef { merged in
            do throws(StorageError) { if isReverse { try merged.prev() } else { try merged.next() } } catch { failure = error }
        }
        if let failure { throw failure }
    }

    private var standing: UserIterator {
        guard let merged else { preconditionFailure("the iterator was not positioned") }
        return merged
    }

    private func opened() throws(StorageError) -> UserIterator {
        if let merged { return merged }
        var children: [InternalIterator] = []
        var tombstones: [RangeTombstoneSet] = []
        for slot in view.memTables where !slot.table.isEmpty {
            children.append(slot.table.makeIterator())
            tombstones.append(self.tombstones(of: slot.table))
        }
        for level in 0..<Version.levelCount {
            var readers: [TableReader] = []
            for table in view.version.tables(inLevel: level, lowerBound: lowerBound, upperBound: upperBound) {
                let reader = try table.reader(mayBlock: options.mayBlock)
                readers.append(reader)
                if !reader.rangeTombstones.isEmpty { tombstones.append(reader.rangeTombstones) }
            }
            if level == 0 || readers.count == 1 {
                for reader in readers { children.append(reader.makeIterator(options)) }
            } else if !readers.isEmpty {
                children.append(LevelIterator(readers, options: options))
            }
        }
        let source: InternalIterator = children.count == 1 ? children[0] : MergingIterator(children)
        var iterator = UserIterator(
            source: source, tombstones: tombstones.filter { !$0.isEmpty }, at: position, lowerBound: lowerBound,
            upperBound: upperBound)
        iterator.runs.skipping = skipping
        iterator.runs.use(skipping?.emptyRanges, at: position, isSettled: isSettled)
        if let transaction, transaction.version > 0 {
            let overlay = OverlayIterator(iterator, transaction)
            iterator = UserIterator(source: overlay, tombstones: [], at: .max, lowerBound: lowerBound, upperBound: upperBound)
            iterator.runs.use(transaction.emptyRanges, at: LSN(transaction.version), isSettled: true)
        }
        (merged, borrowed) = (iterator, .passUnretained(iterator))
        return iterator
    }
}
