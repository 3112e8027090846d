import CSupport
import NexaSystem
import NexaTable
import Synchronization

/// Walks tables that do not overlap, given in key order, as one run; a single table is a run of
/// one. Holds one block at a time, and in reverse also the one that it has just left, unless that
/// is large.
///
/// Within a block a step is one C call that writes the entry in place; the cache is needed only at the end of a block.
package final class LevelIterator: InternalIterator {
    private let tables: [TableReader]
    private let options: TableReadOptions
    private let cursor: UnsafeMutablePointer<nexa_block_cursor>
    private var keyBuffer: UnsafeMutablePointer<UInt8>
    private var pin = BlockPin()
    private var previousPin = BlockPin()
    private var readAhead: TableReadAhead
    /// Where the current block is.
    private var tableIndex = 0
    private var ordinal = 0
    /// `tables[tableIndex]` while the cursor is on a block. Threads that scan one table would slow
    /// each other down by counting references to it.
    private var attached: Unmanaged<TableReader>?
    /// Steps from block to block so far.
    private var stepCount = 0
    /// The next block is prefetched a few lines per entry: all at once would exhaust the processor's
    /// fill buffers and stall it.
    private var ahead = BlockLines.none
    private var lineCountPerEntry = 0

    private static var keyCapacityMin: Int { 256 }
    private static var slotPrefetchCount: Int { 8 }

    /// - Parameter tables: in key order, each with all keys below those of the next.
    package init(_ tables: [TableReader], options: TableReadOptions = TableReadOptions()) {
        self.tables = tables
        self.options = options
        // There may be many queries at once, each with an iterator for every level.
        readAhead = options.fillCache ? TableReadAhead(chunkByteCountMax: 64 << 10) : TableReadAhead()
        keyBuffer = .allocate(capacity: LevelIterator.keyCapacityMin)
        cursor = .allocate(capacity: 1)
        cursor.initialize(to: nexa_block_cursor())
        cursor.pointee.key_buffer = keyBuffer
        cursor.pointee.key_capacity = LevelIterator.keyCapacityMin
        // The entry is the first member of the cursor.
        super.init(entry: UnsafeMutableRawPointer(cursor).assumingMemoryBound(to: nexa_entry.self))
    }

    deinit {
        // Before the tables are released: the last one may free the cache.
        pin.release()
        previousPin.release()
        keyBuffer.deallocate()
        cursor.deallocate()
    }

    package override func seekToFirst() throws(StorageError) {
        entry.pointee.valid = false
        tableIndex = -1
        try enterNextTable()
    }

    package override func seek(_ key: UnsafeRawBufferPointer, _ lsn: LSN) throws(StorageError) {
        entry.pointee.valid = false
        tableIndex = firstTable(endingAtOrAfter: key)
        try seekInTable(key, lsn)
    }

    package override func next() throws(StorageError) {
        if ahead.count > 0 { ahead.prefetch(lineCountPerEntry) }
        nexa_block_cursor_next(cursor)
        if !entry.pointee.valid { try enterNextBlock() }
    }

    override func skipHidden(to end: UnsafeRawBufferPointer, by tombstone: LSN) throws(StorageError) -> Bool {
        guard entry.pointee.valid, tables[tableIndex].info.lsnMax < tombstone else { return false }
        // Tables that the tombstone covers whole and that hold nothing newer are not even opened.
        while tableIndex < tables.count, tables[tableIndex].info.lsnMax < tombstone,
            isBelow(tables[tableIndex].info.largest, end)
        {
            tableIndex += 1
        }
        entry.pointee.valid = false
        guard tableIndex < tables.count else { return true }
        if tables[tableIndex].info.lsnMax < tombstone {
            try seekInTable(end, .max)
        } else {
            tableIndex -= 1
            try enterNextTable()
        }
        return true
    }

    package override func seek(below key: UnsafeRawBufferPointer) throws(StorageError) {
        entry.pointee.valid = false
        tableIndex = firstTable(endingAtOrAfter: key)
        ordinal = 0
        if tableIndex < tables.count, let index = tables[tableIndex].index {
            ordinal = index.ordinal(key, .max)
            if ordinal < index.count {
                try attach()
                nexa_block_cursor_seek(cursor, key.bytePointer, key.count, .max)
                return try prev()
            }
        }
        try enterPreviousBlock()
    }

    package override func prev() throws(StorageError) {
        if ahead.count > 0 { ahead.prefetch(lineCountPerEntry) }
        nexa_block_cursor_prev(cursor)
        if !entry.pointee.valid { try enterPreviousBlock() }
    }

    override func skipHidden(below start: UnsafeRawBufferPointer, by tombstone: LSN) throws(StorageError) -> Bool {
        guard entry.pointee.valid, tables[tableIndex].info.lsnMax < tombstone else { return false }
        // An earlier table may hold newer entries.
        var first = tableIndex
        while first > 0, tables[first - 1].info.lsnMax < tombstone { first -= 1 }
        try tables[first].info.smallest.withBytes { (smallest) throws(StorageError) in
            try seek(below: compareKeys(smallest, start) > 0 ? smallest : start)
        }
        return true
    }

    override func releaseValue() {
        pin.release()
        (holdsLargeBlock, isValueReleased) = (false, true)
    }

    override func reloadValue() throws(StorageError) {
        let (key, lsn): ([UInt8], LSN) = (Array(self.key), self.lsn)
        try attach()
        nexa_block_cursor_seek(cursor, key, key.count, lsn)
    }

    // MARK: tables

    private func firstTable(endingAtOrAfter key: UnsafeRawBufferPointer) -> Int {
        var low = 0
        var high = tables.count
        while low < high {
            let middle = (low + high) / 2
            let isBelowKey = tables[middle].info.largest.withUnsafeBytes { compareKeys($0, key) < 0 }
            if isBelowKey { low = middle + 1 } else { high = middle }
        }
        return low
    }

    /// In this table or, where it ends before the target, a later one. (The end of a range tombstone can be the bound of a table
    /// and the first key of the next: that one has to be searched as well.)
    private func seekInTable(_ key: UnsafeRawBufferPointer, _ lsn: LSN) throws(StorageError) {
        while tableIndex < tables.count {
            if let index = tables[tableIndex].index {
                ordinal = index.ordinal(key, lsn)
                if ordinal < index.count {
                    try attach()
                    nexa_block_cursor_seek(cursor, key.bytePointer, key.count, lsn)
                    if entry.pointee.valid { return }
                    if ordinal + 1 < index.count { return try enterNextBlock() }
                }
            }
            tableIndex += 1
        }
    }

    private func enterNextTable() throws(StorageError) {
        repeat { tableIndex += 1 } while tableIndex < tables.count && tables[tableIndex].index == nil
        guard tableIndex < tables.count else { return }
        ordinal = 0
        try attach()
        nexa_block_cursor_first(cursor)
    }

    // MARK: blocks

    private func enterNextBlock() throws(StorageError) {
        guard ordinal + 1 < attached!._withUnsafeGuaranteedRef({ $0.index!.count }) else { return try enterNextTable() }
        ordinal += 1
        if holdsLargeBlock || !attached!._withUnsafeGuaranteedRef({ attachCached(in: $0, $0.index!) }) {
            try attach(isStep: true)
        }
        nexa_block_cursor_first(cursor)
        attached!._withUnsafeGuaranteedRef { prefetch(in: $0, $0.index!, direction: 1) }
    }

    /// Cached blocks are scattered in memory, where the processor cannot predict the next one.
    @inline(__always)
    private func prefetch(in table: TableReader, _ index: TableIndex, direction: Int) {
        func offset(_ distance: Int) -> UInt64 { index.offset(max(0, min(ordinal + direction * distance, index.count - 1))) }
        let (context, count): (UInt64, Int) = (table.footer.fileContext, Self.slotPrefetchCount)
        // The slots of a large cache miss the TLB, which stalls even a prefetch. A long scan
        // therefore asks for several at once, so that the page walks overlap.
        stepCount += 1
        if stepCount % count == 0 {
            for distance in 2..<2 + count { _ = table.cache.expect(context: context, offset: offset(distance)) }
        } else if stepCount < count {
            _ = table.cache.expect(context: context, offset: offset(2))
        }
        ahead = table.cache.lines(context: context, offset: offset(1))
        lineCountPerEntry = Int(UInt32(ahead.count) / cursor.pointee.block.pointee.entry_count) + 1
        ahead.prefetch(lineCountPerEntry)
    }

    /// To the last entry before the block at (tableIndex, ordinal), which need not exist.
    private func enterPreviousBlock() throws(StorageError) {
        while ordinal == 0 {
            guard tableIndex > 0 else { return }
            tableIndex -= 1
            ordinal = tables[tableIndex].index?.count ?? 0
        }
        ordinal -= 1
        if keepsValueOnPrev { swap(&pin, &previousPin) }
        try attach(isStep: true, isReverse: true)
        nexa_block_cursor_last(cursor)
        attached!._withUnsafeGuaranteedRef { prefetch(in: $0, $0.index!, direction: -1) }
    }

    /// Puts the cursor on the block at (tableIndex, ordinal), invalid. The block of a seek is
    /// always admitted to the cache.
    private func attach(isStep: Bool = false, isReverse: Bool = false) throws(StorageError) {
        let table = tables[tableIndex]
        guard let index = table.index else { return }
        if holdsLargeBlock, pin.block(context: table.footer.fileContext, offset: index.offset(ordinal)) == nil { releaseValue() }
        attached = .passUnretained(table)
        if attachCached(in: table, index) { return }
        let block: UnsafePointer<nexa_block>
        if !options.fillCache || (isStep && options.mayBlock && table.bypassesCache(ordinal)) {
            guard options.mayBlock else { throw .wouldBlock }
            if options.fillCache { table.cache.countMisses(1) }
            block = try readAhead.block(ordinal, of: index, in: table, isReverse: isReverse, pin: &pin)
        } else {
            if options.mayBlock { readAhead.window.willRead(ordinal, of: index, in: table, isReverse: isReverse) }
            block = try table.block(ordinal, of: index, promote: true, mayBlock: options.mayBlock, pin: &pin)
        }
        attach(block, of: table)
    }

    /// False if the block is not in the cache.
    @inline(__always)
    private func attachCached(in table: TableReader, _ index: TableIndex) -> Bool {
        guard
            let block = table.cache.find(
                context: table.footer.fileContext, offset: index.offset(ordinal), promote: options.fillCache, pin: &pin)
        else { return false }
        attach(block, of: table)
        return true
    }

    @inline(__always)
    private func attach(_ block: UnsafePointer<nexa_block>, of table: TableReader) {
        (holdsLargeBlock, isValueReleased) = (pin.isLarge, false)
        keepsValueOnPrev = !holdsLargeBlock
        if holdsLargeBlock { table.cache.largeUseCount.add(1, ordering: .relaxed) }
        growKeyBuffer(Int(block.pointee.key_len_max) + Int(NEXA_KEY_BUFFER_SLACK))
        let status = nexa_block_cursor_attach(cursor, block)
        precondition(status == NEXA_OK, "the key buffer was grown to the block's longest key")
    }

    private func growKeyBuffer(_ byteCount: Int) {
        guard byteCount > cursor.pointee.key_capacity else { return }
        keyBuffer.deallocate()
        let capacity = max(byteCount, 2 * cursor.pointee.key_capacity)
        keyBuffer = .allocate(capacity: capacity)
        cursor.pointee.key_buffer = keyBuffer
        cursor.pointee.key_capacity = capacity
    }
}

extension TableReader {
    /// Walks the point entries; keeps the reader alive.
    package func makeIterator(_ options: TableReadOptions = TableReadOptions()) -> InternalIterator {
        LevelIterator([self], options: options)
    }
}
