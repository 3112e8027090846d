import CSupport
import NexaSystem
import Synchronization

/// What a table has for a key at an LSN. The value's bytes live as long as the pin that was passed.
package enum TableLookup {
    case value(UnsafeRawBufferPointer, LSN)
    case deleted(LSN)
    case absent
}

/// How an iterator reads a table.
package struct TableReadOptions: Sendable {
    /// Blocks are offered to the cache. Off for compactions, checks and other background work.
    package var fillCache = true
    /// Off: a block that is not cached throws `wouldBlock` instead of reading the disk.
    package var mayBlock = true

    package init(fillCache: Bool = true, mayBlock: Bool = true) {
        self.fillCache = fillCache
        self.mayBlock = mayBlock
    }
}

/// An open table: index and filter in memory, data blocks through the cache. Immutable; any number of threads.
///
/// Everything that comes from the file is checked before it is used, and what is damaged throws `corruption` with file and
/// offset.
package final class TableReader: Sendable {
    package let path: String
    package let info: TableInfo
    package let rangeTombstones: RangeTombstoneSet
    package let cache: BlockCache
    package let file: any File
    package let footer: TableFooter
    /// Nil: no data blocks.
    package let index: TableIndex?
    /// Nil: written without one.
    package let filter: TableFilter?
    let dictionaries: TableDictionaries
    let histories: BlockHistories
    /// About what the cache is charged for one of its blocks.
    let blockByteCount: Int
    /// Nil: the table belongs to no open store.
    private let damaged: DamagedTables?

    init(_ opening: TableOpening, file: any File, metadata: TableOpening.Metadata, cache: BlockCache, damaged: DamagedTables?) {
        path = opening.path
        self.file = file
        self.damaged = damaged
        footer = opening.footer
        info = metadata.info
        index = metadata.index
        filter = metadata.filter
        rangeTombstones = metadata.rangeTombstones
        dictionaries = metadata.dictionaries
        self.cache = cache
        let blockCount = metadata.index?.count ?? 0
        histories = BlockHistories(count: blockCount)
        let rawByteCount = (metadata.info.rawKeyByteCount &+ metadata.info.rawValueByteCount) / UInt64(max(blockCount, 1))
        blockByteCount = LoadedBlock.byteCount(rawByteCount: Int(min(rawByteCount, UInt64(NEXA_BLOCK_BYTE_COUNT_MAX))))
    }

    deinit { file.closeOrLog() }

    /// Bytes held in memory as long as the reader lives: index, filter, dictionaries, range
    /// tombstones and what goes with an open file. A shared dictionary counts for each table.
    package var residentByteCount: Int {
        Self.overheadByteCount + (index?.byteCount ?? 0) + (filter?.byteCount ?? 0) + rangeTombstones.residentByteCount
            + dictionaries.byteCount + histories.byteCount
    }

    package var dictionaryCount: Int { dictionaries.views.count }

    /// The reader, its properties and keys, the kernel's file, rounded up.
    private static let overheadByteCount = 2048

    /// The newest point entry of `key` with an LSN of at most `lsn`; `hash` is `filterHash(key)`. Range tombstones: ask
    /// `coveringTombstone`. Without disk access: no lock, no allocation.
    package func get(
        _ key: UnsafeRawBufferPointer, hash: UInt64, at lsn: LSN, pin: inout BlockPin, mayBlock: Bool
    ) throws(StorageError) -> TableLookup {
        if let filter, !filter.mayContain(hash) { return .absent }
        guard let index else { return .absent }
        let ordinal = index.ordinal(key, lsn)
        guard ordinal < index.count else { return .absent }
        var entry = nexa_entry()
        if let block = cache.find(context: footer.fileContext, offset: index.offset(ordinal), promote: true, pin: &pin) {
            nexa_block_get(block, key.bytePointer, key.count, lsn, &entry)
        } else {
            entry = try getAfterMiss(key, at: lsn, ordinal, of: index, pin: &pin, mayBlock: mayBlock)
        }
        guard entry.valid else { return .absent }
        if entry.kind == OpKind.delete.rawValue { return .deleted(entry.lsn) }
        return .value(UnsafeRawBufferPointer(start: entry.value, count: Int(entry.value_len)), entry.lsn)
    }

    /// Prefetches the cache's slot of the block that `get` will read.
    package func expectBlock(_ key: UnsafeRawBufferPointer) -> ExpectedBlock? {
        guard let index else { return nil }
        let ordinal = index.ordinal(key, .max)
        return ordinal < index.count ? cache.expect(context: footer.fileContext, offset: index.offset(ordinal)) : nil
    }

    /// The newest range tombstone with an LSN of at most `lsn` that covers `key`; 0 when none does.
    package func coveringTombstone(_ key: UnsafeRawBufferPointer, at lsn: LSN) -> LSN {
        rangeTombstones.isEmpty ? 0 : rangeTombstones.covering(key, at: lsn)
    }

    // MARK: blocks

    /// A data block from the cache, or read into it.
    @inline(__always)
    package func block(
        _ ordinal: Int, of index: TableIndex, promote: Bool, mayBlock: Bool, pin: inout BlockPin
    ) throws(StorageError) -> UnsafePointer<nexa_block> {
        let offset = index.offset(ordinal)
        if let block = cache.find(context: footer.fileContext, offset: offset, promote: promote, pin: &pin) { return block }
        guard mayBlock else {
            // The page cache may have the block: reading it from there costs less than handing the request to the work pool.
            let block = try cache.findOrLoadAtOnce(context: footer.fileContext, offset: offset, promote: promote, pin: &pin) {
                () throws(StorageError) in try self.readCachedDataBlock(ordinal, of: index)
            }
            guard let block else { throw .wouldBlock }
            return block
        }
        return try cache.findOrLoad(context: footer.fileContext, offset: offset, promote: promote, pin: &pin) {
            () throws(StorageError) in try self.readDataBlock(ordinal, of: index)
        }
    }

    /// Frees what the cache holds of a table that will not be read again.
    package func dropCachedBlocks() {
        guard let index else { return }
        for ordinal in 0..<index.count { cache.drop(context: footer.fileContext, offset: index.offset(ordinal)) }
    }

    func readDataBlock(_ ordinal: Int, of index: TableIndex) throws(StorageError) -> UnsafeMutablePointer<LoadedBlock> {
        let handle = index.handle(ordinal)
        if Int(handle.byteCount) >= LoadedBlock.largeByteCount { return try readLargeDataBlock(handle) }
        let stored = UnsafeMutableRawBufferPointer.allocate(byteCount: Int(handle.byteCount), alignment: 16)
        defer { stored.deallocate() }
        try readDataBlocks(into: stored, at: handle.offset)
        return try decodeDataBlock(UnsafeRawBufferPointer(stored), at: handle.offset)
    }

    private func readLargeDataBlock(_ handle: BlockHandle) throws(StorageError) -> UnsafeMutablePointer<LoadedBlock> {
        cache.largeUseCount.add(1, ordering: .relaxed)
        var failure: StorageError?
        let loaded = LoadedBlock.load(
            storedByteCount: Int(handle.byteCount), rawByteCount: try readTrailer(of: handle).rawByteCount,
            context: footer.fileContext, offset: handle.offset
        ) { stored in
            do throws(StorageError) { try readDataBlocks(into: stored, at: handle.offset) } catch { failure = error }
            return failure == nil
        }
        guard let loaded else { throw failure ?? blockDamage(at: handle.offset) }
        return loaded
    }

    /// Fields of a data block's trailer, unverified.
    func readTrailer(of handle: BlockHandle) throws(StorageError) -> (rawByteCount: Int, checksum: UInt64) {
        var words: (UInt64, UInt64) = (0, 0)
        try withUnsafeMutableBytes(of: &words) { bytes throws(StorageError) in
            try readDataBlocks(into: bytes, at: handle.end - UInt64(bytes.count))
        }
        return (Int(UInt64(littleEndian: words.0) >> 32), UInt64(littleEndian: words.1))
    }

    /// Nil also for a large block, whose reading would hold up an event loop for milliseconds.
    private func readCachedDataBlock(
        _ ordinal: Int, of index: TableIndex
    ) throws(StorageError) -> UnsafeMutablePointer<LoadedBlock>? {
        let handle = index.handle(ordinal)
        guard Int(handle.byteCount) < LoadedBlock.largeByteCount else { return nil }
        let stored = UnsafeMutableRawBufferPointer.allocate(byteCount: Int(handle.byteCount), alignment: 16)
        defer { stored.deallocate() }
        guard file.readCached(into: stored, at: handle.offset) else { return nil }
        return try decodeDataBlock(UnsafeRawBufferPointer(stored), at: handle.offset)
    }

    /// Verifies and decodes the stored bytes of the data block at `offset`. No I/O; records damage.
    package func decodeDataBlock(
        _ stored: UnsafeRawBufferPointer, at offset: UInt64, into scratch: UnsafeMutableRawBufferPointer? = nil
    ) throws(StorageError) -> UnsafeMutablePointer<LoadedBlock> {
        let loaded = LoadedBlock.decode(
            stored, type: .data, context: footer.fileContext, offset: offset, dictionaries: dictionaries.views, scratch: scratch)
        guard let loaded else { throw blockDamage(at: offset) }
        return loaded
    }

    func blockDamage(at offset: UInt64) -> StorageError {
        recorded(TableReader.damage(path, offset, "data block checksum mismatch or invalid format"), offset)
    }

    /// Fills `buffer` with the stored data blocks from `offset` on.
    func readDataBlocks(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(StorageError) {
        do throws(StorageError) {
            try TableReader.readFully(file, path, into: buffer, at: offset)
        } catch {
            throw recorded(error, offset)
        }
    }

    /// Records the error of the data block at `offset` for the store, and returns it.
    private func recorded(_ error: StorageError, _ offset: UInt64) -> StorageError {
        guard let damaged, let index, let ordinal = (0..<index.count).last(where: { index.offset($0) <= offset }) else {
            return error
        }
        let keys = index.keyBounds(ofBlock: ordinal, smallestKey: info.smallest)
        damaged.note(error, table: footer.fileNumber, from: keys.lower, through: keys.upper)
        return error
    }

    package static func readFully(
        _ file: any ReadableFile, _ path: String, into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64
    ) throws(StorageError) {
        let count = try file.read(into: buffer, at: offset)
        guard count == buffer.count else { throw damage(path, offset + UInt64(count), "unexpected end of file") }
    }

    package static func damage(_ path: String, _ offset: UInt64, _ reason: String) -> StorageError {
        .corruption(Corruption(file: path, offset: offset, reason: reason, remedy: remedy))
    }

    static let remedy =
        "`nexadb check` lists all damage. A running member of a cluster repairs itself, as with `nexadb resync HOST:PORT`; "
        + "for a single node, restore a backup"
}
