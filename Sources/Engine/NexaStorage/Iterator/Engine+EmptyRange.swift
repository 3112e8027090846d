// Whether a range of keys is empty: a writer of many new keys in order checks this once, in place of a look-up for each of them.

import NexaSystem

extension Engine {
    /// True: no memtable and no table has an entry whose key lies from `first` to `last`. False: one may be there, if only a
    /// deletion.
    ///
    /// Commits that are under way may be missed: the caller holds the latches of the keys that it asks about. Costs one seek for
    /// each memtable, and for each table that has keys on both sides of `first`; may read a block of those.
    package func isEmpty(
        from first: UnsafeRawBufferPointer, through last: UnsafeRawBufferPointer
    ) throws(StorageError) -> Bool {
        let view = views.load().view
        // The view keeps its tables, which are used below without counting references.
        defer { withExtendedLifetime(view) {} }
        for slot in view.memTables where try slot.table.makeIterator().finds(first, last) { return false }
        for slot in view.version.bounds.level(0) where try slot.finds(first, last) { return false }
        for level in 1..<Version.levelCount {
            let slots = view.version.bounds.level(level)
            // Two tables are enough: if the range reaches the second one, that one's smallest key lies in it.
            for slot in slots.dropFirst(TableBounds.firstIndex(in: slots, notBelow: first)).prefix(2)
            where try slot.finds(first, last) { return false }
        }
        return true
    }
}

extension InternalIterator {
    /// Whether there is an entry from `first` to `last`.
    fileprivate func finds(_ first: UnsafeRawBufferPointer, _ last: UnsafeRawBufferPointer) throws(StorageError) -> Bool {
        try seek(first, .max)
        return isValid && compareKeys(key, last) <= 0
    }
}

extension TableBounds.Slot {
    /// Whether the table may have an entry from `first` to `last`; its file is read only where its bounds do not say.
    fileprivate func finds(_ first: UnsafeRawBufferPointer, _ last: UnsafeRawBufferPointer) throws(StorageError) -> Bool {
        if compareKeys(last, smallest) < 0 || compareKeys(first, largest) > 0 { return false }
        if compareKeys(first, smallest) <= 0 { return true }
        return try table.takeUnretainedValue().reader(mayBlock: true).makeIterator().finds(first, last)
    }
}
