// Point look-up in a view. Sources are visited newest first. `cover` is the newest range tombstone found so far that covers the
// key: the entries of older sources have lower LSNs.

import CSupport
import NexaSystem
import NexaTable

extension View {
    /// Prefetches the first memory that a look-up of such a key goes to in each of the newer sources.
    func prefetch(hash: UInt64) {
        for table in tables { table._withUnsafeGuaranteedRef { $0.prefetch(hash: hash) } }
        for slot in version.bounds.level(0) { slot.table._withUnsafeGuaranteedRef { $0.prefetchFilter(hash) } }
    }

    /// The same in all sources, except for the tables of other collections and indexes.
    func prefetch(_ key: UnsafeRawBufferPointer, hash: UInt64) {
        for table in tables { table._withUnsafeGuaranteedRef { $0.prefetch(hash: hash) } }
        version.prefetch(key, hash: hash)
    }

    /// Prefetches the key's entry in the newest memtable that has one; false: none has.
    func prefetchEntry(hash: UInt64) -> Bool {
        for table in tables where table._withUnsafeGuaranteedRef({ $0.prefetchEntry(hash: hash) }) { return true }
        return false
    }

    /// The newest version of `key`, whose `filterHash` is `hash`, at or below `lsn` in the memtables; when it is absent, the
    /// tables of `version` may have one.
    @inline(__always)
    func find(_ key: UnsafeRawBufferPointer, hash: UInt64, at lsn: LSN) -> MemTableLookup {
        for table in tables {
            let (cover, found) = table._withUnsafeGuaranteedRef { table in
                (table.coveringTombstone(key, at: lsn), table.get(key, hash: hash, at: lsn))
            }
            switch found {
            case .value(_, let lsn): return lsn >= cover ? found : .deleted(cover)
            case .deleted: return found
            case .absent: if cover > 0 { return .deleted(cover) }
            }
        }
        return .absent
    }
}

extension Version {
    /// Prefetches the key's lines of the filters, and of the indexes below L0.
    fileprivate func prefetch(_ key: UnsafeRawBufferPointer, hash: UInt64) {
        let prefix = nexa_key_prefix(key.bytePointer, key.count)
        for slot in bounds.level(0) where slot.spans(prefix) { slot.table._withUnsafeGuaranteedRef { $0.prefetchFilter(hash) } }
        for level in bounds.lowerLevels {
            let slots = bounds.level(level)
            let index = TableBounds.firstIndex(in: slots, notBelow: key, prefix: prefix)
            guard index < slots.count, slots[index].begins(atOrBefore: key, prefix: prefix) else { continue }
            slots[index].table._withUnsafeGuaranteedRef { $0.prefetch(key, hash: hash) }
        }
    }

    /// Prefetches the place of the block in which `get` will find the key, if the bounds and filters are right.
    func expectBlock(_ key: UnsafeRawBufferPointer, hash: UInt64) -> ExpectedBlock? {
        let prefix = nexa_key_prefix(key.bytePointer, key.count)
        for slot in bounds.level(0) where slot.spans(prefix) && slot.mayContain(key, hash: hash) {
            return slot.table._withUnsafeGuaranteedRef { $0.expectBlock(key) }
        }
        for level in bounds.lowerLevels {
            let slots = bounds.level(level)
            guard slots.count > 0 else { continue }
            let index = TableBounds.firstIndex(in: slots, notBelow: key, prefix: prefix)
            if index < slots.count, slots[index].begins(atOrBefore: key, prefix: prefix), slots[index].filterAllows(hash) {
                return slots[index].table._withUnsafeGuaranteedRef { $0.expectBlock(key) }
            }
        }
        return nil
    }

    /// The newest version of `key` at or below `lsn` in the tables, unless it is a deletion.
    func get(
        _ key: UnsafeRawBufferPointer, hash: UInt64, at lsn: LSN, pin: inout BlockPin, mayBlock: Bool
    ) throws(StorageError) -> StoredValue? {
        // Tables of L0 overlap and are ordered by their newest entry; a key's versions are ordered with them.
        let prefix = nexa_key_prefix(key.bytePointer, key.count)
        for slot in bounds.level(0) where slot.spans(prefix) && slot.filterAllows(hash) && slot.includes(key) {
            let table = slot.table.takeUnretainedValue()
            switch try table.find(key, hash: hash, at: lsn, pin: &pin, mayBlock: mayBlock) {
            case .value(let value): return value
            case .deleted: return nil
            case .absent: continue
            }
        }
        for level in bounds.lowerLevels {
            let slots = bounds.level(level)
            guard slots.count > 0 else { continue }
            var index = TableBounds.firstIndex(in: slots, notBelow: key, prefix: prefix)
            // More than one table only where a range tombstone ends at the next table's first key.
            while index < slots.count, slots[index].begins(atOrBefore: key, prefix: prefix) {
                if slots[index].filterAllows(hash) {
                    let table = slots[index].table.takeUnretainedValue()
                    switch try table.find(key, hash: hash, at: lsn, pin: &pin, mayBlock: mayBlock) {
                    case .value(let value): return value
                    case .deleted: return nil
                    case .absent: break
                    }
                }
                index += 1
            }
        }
        return nil
    }
}

extension TableHandle {
    /// What a table says of a key, its own range tombstones applied.
    enum Finding {
        case value(StoredValue)
        case deleted
        case absent
    }

    @inline(__always)
    func find(
        _ key: UnsafeRawBufferPointer, hash: UInt64, at lsn: LSN, pin: inout BlockPin, mayBlock: Bool
    ) throws(StorageError) -> Finding {
        let reader = try reader(mayBlock: mayBlock)
        let cover = file.tombstoneCount > 0 ? reader.coveringTombstone(key, at: lsn) : 0
        switch try reader.get(key, hash: hash, at: lsn, pin: &pin, mayBlock: mayBlock) {
        case .value(let bytes, let found): return found >= cover ? .value(StoredValue(bytes: bytes, lsn: found)) : .deleted
        case .deleted: return .deleted
        case .absent: return cover > 0 ? .deleted : .absent
        }
    }
}
