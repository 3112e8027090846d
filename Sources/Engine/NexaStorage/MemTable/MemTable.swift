import CSupport
import NexaSystem
import NexaTable
import Synchronization

/// What a memtable has for a key at an LSN. The value's bytes live as long as the memtable.
package enum MemTableLookup {
    case value(UnsafeRawBufferPointer, LSN)
    case deleted(LSN)
    case absent
}

/// The newest entries in memory: an arena skiplist of fixed capacity (`nexa_skiplist.h`) with the range tombstones beside it.
///
/// Any number of threads insert at once; readers take no lock and see an entry as soon as its insert has returned. Which of them
/// a reader may show is decided by the caller (`visibleLSN`). With the last reference the memory goes to the pool that it came
/// from, or back to the system. Entries of one key must come in the order of their LSNs, or not at the same time: latches
/// guarantee that.
///
/// `@unchecked Sendable`: the skiplist is made for concurrent use, everything else is immutable or behind its own lock.
package final class MemTable: @unchecked Sendable {
    /// The caller's name for this table.
    package let id: UInt64
    private let list: OpaquePointer
    private let tombstones = MemTableTombstones()
    private let pool: MemTablePool?
    /// What its batches do to the numbers of keys; nil where keys are not counted.
    let tally: EntryTally?
    /// The same, for use without reference counting.
    let borrowedTally: Unmanaged<EntryTally>?

    /// A table whose arena has `capacity` bytes; memory is taken as it is used, or from the pool where that has an arena of this
    /// size.
    package init(capacity: Int, id: UInt64, pool: MemTablePool? = nil, counting: EntryCounting? = nil) throws(StorageError) {
        self.pool = pool
        tally = counting.map(EntryTally.init)
        borrowedTally = tally.map(Unmanaged.passUnretained)
        self.id = id
        if let spare = pool?.take(capacity: capacity) {
            list = spare
            pool?.noteUse(of: spare)
            return
        }
        var list: OpaquePointer?
        let status = nexa_skiplist_create(max(capacity, MemTable.capacityMin), &list)
        guard status == NEXA_OK, let list else {
            throw status == NEXA_TOO_LARGE
                ? .tooLarge(what: "memtable", byteCount: capacity, limit: MemTable.capacityMax)
                : .overloaded(reason: "out of memory allocating \(capacity) bytes for a memtable")
        }
        self.list = list
        pool?.noteUse(of: list)
    }

    deinit {
        if let pool { pool.give(list) } else { nexa_skiplist_destroy(list) }
    }

    package static let capacityMin = 64 << 10
    package static let capacityMax = Int(UInt32.max)
    /// Longest key, in bytes.
    package static let keyByteCountMax = Int(NEXA_KEY_BYTE_COUNT_MAX)

    /// Inserts a put or a delete; in front of an entry with the same key and LSN. False: the table is full, or the key longer
    /// than `keyByteCountMax`; nothing was changed.
    package func insert(kind: OpKind, key: UnsafeRawBufferPointer, value: UnsafeRawBufferPointer, lsn: LSN) -> Bool {
        precondition(kind != .rangeDelete, "range tombstones are kept beside the entries")
        return nexa_skiplist_insert(
            list, key.bytePointer, key.count, lsn, kind.rawValue, value.bytePointer, value.count) == NEXA_OK
    }

    /// Most entries of a run.
    package static var runCountMax: Int { Int(NEXA_SKIPLIST_RUN_MAX) }

    /// Inserts puts and deletes in their order, faster than one by one. False: none was inserted.
    func insert(run: UnsafeBufferPointer<nexa_entry>) -> Bool {
        nexa_skiplist_insert_run(list, run.baseAddress, run.count) == NEXA_OK
    }

    /// Leaves the entries of a new table unordered until `order` or the first walk sorts them all,
    /// which is five times cheaper. Point look-ups work meanwhile; inserts and walks wait for the sort.
    package func deferOrder() { nexa_skiplist_defer_order(list) }
    package var defersOrder: Bool { nexa_skiplist_is_deferring(list) }
    package func order() { nexa_skiplist_order(list) }
    /// Some hundred entries wait for their leaves. Without `linkBacklog` a later insert pauses for them.
    package var hasBacklog: Bool { nexa_skiplist_has_backlog(list) }
    package func linkBacklog() { nexa_skiplist_link_backlog(list) }
    /// Large batches filled the table, and no walk came in their second half.
    var isBulkLoaded: Bool { nexa_skiplist_is_bulk_loaded(list) }

    /// Hides every entry in `[start, end)` with a lower LSN. False: no room for another one.
    package func insertRangeTombstone(start: UnsafeRawBufferPointer, end: UnsafeRawBufferPointer, lsn: LSN) -> Bool {
        tombstones.insert(RangeTombstone(start: Array(start), end: Array(end), lsn: lsn))
    }

    /// The newest point entry of `key` with an LSN of at most `lsn`. Range tombstones: ask `coveringTombstone`.
    package func get(_ key: UnsafeRawBufferPointer, at lsn: LSN) -> MemTableLookup {
        get(key, hash: filterHash(key), at: lsn)
    }

    /// As above, for a caller that has the `filterHash` of the key already.
    package func get(_ key: UnsafeRawBufferPointer, hash: UInt64, at lsn: LSN) -> MemTableLookup {
        var entry = nexa_entry()
        guard nexa_skiplist_get(list, key.bytePointer, key.count, hash, lsn, &entry) else { return .absent }
        if entry.kind == OpKind.delete.rawValue { return .deleted(entry.lsn) }
        return .value(UnsafeRawBufferPointer(start: entry.value, count: Int(entry.value_len)), entry.lsn)
    }

    /// Prefetches the memory with which a look-up or an insert of the key with this `filterHash` begins.
    func prefetch(hash: UInt64) { nexa_skiplist_prefetch(list, hash) }
    /// The second step, some 100 ns later: prefetches the entry. False: the key is not here.
    func prefetchEntry(hash: UInt64) -> Bool { nexa_skiplist_prefetch_entry(list, hash) }

    /// The newest range tombstone with an LSN of at most `lsn` that covers `key`; 0 when none does. One load when there are none.
    package func coveringTombstone(_ key: UnsafeRawBufferPointer, at lsn: LSN) -> LSN {
        if tombstones.isEmpty { return 0 }
        return tombstones.set { isBelow(key, $0.end) && !isBelow(key, $0.start) }.covering(key, at: lsn)
    }

    /// The range tombstones inserted so far.
    package var rangeTombstones: RangeTombstoneSet { tombstones.isEmpty ? .empty : tombstones.set { _ in true } }

    /// At least those that meet `lower..<upper`. Nil: no upper bound.
    func rangeTombstones(from lower: UnsafeRawBufferPointer, below upper: UnsafeRawBufferPointer?) -> RangeTombstoneSet {
        if tombstones.isEmpty { return .empty }
        return tombstones.set { tombstone in
            isBelow(lower, tombstone.end) && (upper.map { isBelow(tombstone.start, $0) } ?? true)
        }
    }

    /// Walks the point entries, also those that are inserted behind its position while it walks.
    package func makeIterator() -> InternalIterator { MemTableIterator(self, list: list) }

    /// Shows the point entries in `lower..<upper`, all versions, until `body` answers false.
    @inline(__always)
    func forEach(from lower: UnsafeRawBufferPointer, below upper: UnsafeRawBufferPointer, _ body: (nexa_entry) -> Bool) {
        var cursor = nexa_skiplist_cursor()
        cursor.list = list
        nexa_skiplist_cursor_seek(&cursor, lower.bytePointer, lower.count, .max)
        while cursor.entry.valid,
            nexa_key_compare(cursor.entry.key, Int(cursor.entry.key_len), upper.bytePointer, upper.count) < 0, body(cursor.entry)
        {
            nexa_skiplist_cursor_next(&cursor)
        }
    }

    /// About how many point entries, deletes and old versions among them, lie in `lower..<upper`.
    func estimatedCount(_ lower: UnsafeRawBufferPointer, _ upper: UnsafeRawBufferPointer) -> Int {
        Int(nexa_skiplist_estimate(list, lower.bytePointer, lower.count, upper.bytePointer, upper.count))
    }

    /// A key `leafCount` times a few dozen entries after `key`; nil: there are no more than that.
    func keyAfter(_ key: UnsafeRawBufferPointer, leafCount: Int) -> UnsafeRawBufferPointer? {
        var entry: nexa_entry = nexa_entry()
        guard nexa_skiplist_after(list, key.bytePointer, key.count, leafCount, &entry) else { return nil }
        return UnsafeRawBufferPointer(start: entry.key, count: Int(entry.key_len))
    }

    /// The same before `key`.
    func keyBefore(_ key: UnsafeRawBufferPointer, leafCount: Int) -> UnsafeRawBufferPointer? {
        var entry = nexa_entry()
        guard nexa_skiplist_before(list, key.bytePointer, key.count, leafCount, &entry) else { return nil }
        return UnsafeRawBufferPointer(start: entry.key, count: Int(entry.key_len))
    }

    static var leafSlotCount: Int { Int(NEXA_SKIPLIST_LEAF_SLOT_COUNT) }

    /// The leaves that may have keys in `lower..<upper`, for `entry(inLeaf:slot:)`.
    func leaves(from lower: [UInt8], below upper: [UInt8]) -> [UInt32] {
        // All but the last are half full. The rest is for concurrent inserts.
        [UInt32](unsafeUninitializedCapacity: entryCount / (Self.leafSlotCount / 2) + 256) { leaves, count in
            count = nexa_skiplist_leaves(list, lower, lower.count, upper, upper.count, leaves.baseAddress, leaves.count)
        }
    }

    /// Nil if the slot is empty.
    func entry(inLeaf leaf: UInt32, slot: Int) -> nexa_entry? {
        var entry = nexa_entry()
        return nexa_skiplist_entry_at(list, leaf, UInt32(slot), &entry) ? entry : nil
    }

    /// Bytes in use.
    package var byteCount: Int { nexa_skiplist_byte_count(list) + tombstones.byteCount }
    /// Bytes of the arena.
    package var capacity: Int { nexa_skiplist_capacity(list) }
    /// Has the memory for the next `byteCount` bytes of entries ready, so that no insert waits for the system. For one thread at
    /// a time.
    package func populate(ahead byteCount: Int) { nexa_skiplist_populate(list, byteCount) }
    /// Bytes that are ready behind the newest entry.
    package var populatedByteCount: Int { Int(clamping: nexa_skiplist_populated_ahead(list)) }
    /// Point entries.
    package var entryCount: Int { Int(nexa_skiplist_entry_count(list)) }
    package var isEmpty: Bool { entryCount == 0 && tombstones.isEmpty }

    /// Upper bound of the arena bytes that one insert of this size takes: lets a caller reserve before it inserts.
    package static func insertByteCountMax(keyByteCount: Int, valueByteCount: Int) -> Int {
        nexa_skiplist_insert_max(keyByteCount, valueByteCount)
    }
}
