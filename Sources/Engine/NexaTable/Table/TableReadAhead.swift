import NexaSystem

/// Reads blocks of a table for one walk that does not fill the cache: while the walk goes forward, one read fetches many blocks.
package struct TableReadAhead: ~Copyable {
    /// Size of one read of a sequential walk.
    static let chunkByteCount = 256 << 10

    private var buffer = UnsafeMutableRawBufferPointer(start: nil, count: 0)
    /// The first `filled` bytes of the buffer are those of the file with this context, from `start` on.
    private var context: UInt64 = 0
    private var start: UInt64 = 0
    private var filled = 0
    private var window = ReadAheadWindow()

    package init() {}

    deinit { buffer.deallocate() }

    /// The block, owned by the caller.
    package mutating func block(
        _ ordinal: Int, of index: TableIndex, in table: TableReader
    ) throws(StorageError) -> UnsafeMutablePointer<LoadedBlock> {
        if Int(index.handle(ordinal).byteCount) >= LoadedBlock.largeByteCount {
            return try table.readDataBlock(ordinal, of: index)
        }
        return try table.decodeDataBlock(try stored(ordinal, of: index, in: table), at: index.offset(ordinal))
    }

    /// The block as it is on disk; valid until the next call.
    mutating func stored(_ ordinal: Int, of index: TableIndex, in table: TableReader) throws(StorageError)
        -> UnsafeRawBufferPointer
    {
        let handle = index.handle(ordinal)
        window.willRead(ordinal, of: index, in: table)
        if !holds(handle, of: table) { try fill(from: ordinal, of: index, in: table) }
        let position = Int(handle.offset - start)
        return UnsafeRawBufferPointer(rebasing: buffer[position..<(position + Int(handle.byteCount))])
    }

    private func holds(_ handle: BlockHandle, of table: TableReader) -> Bool {
        context == table.footer.fileContext && handle.offset >= start && handle.end <= start + UInt64(filled)
    }

    private mutating func fill(from ordinal: Int, of index: TableIndex, in table: TableReader) throws(StorageError) {
        let first = index.handle(ordinal)
        // A walk that has read the block before will go on, so more is read ahead; any other reads only the block that it needs.
        let isSequential = context == table.footer.fileContext && start + UInt64(filled) == first.offset || first.offset == 0
        var end = first.end
        var following = ordinal + 1
        while isSequential, following < index.count,
            index.handle(following).end - first.offset <= UInt64(TableReadAhead.chunkByteCount)
        {
            end = index.handle(following).end
            following += 1
        }
        filled = 0
        let byteCount = Int(end - first.offset)
        if byteCount > buffer.count {
            buffer.deallocate()
            buffer = .allocate(byteCount: byteCount, alignment: 4096)
        }
        try table.readDataBlocks(into: UnsafeMutableRawBufferPointer(rebasing: buffer[..<byteCount]), at: first.offset)
        context = table.footer.fileContext
        start = first.offset
        filled = byteCount
    }
}
