// Reads the blocks of many look-ups into the cache with one wait for the disk.
//
// A batch is only a hint. A block that it cannot read or decode stays out of the cache, and the
// look-up that needs the block reads it again and reports the error.

import CSupport
import NexaSystem
import NexaTable
import Synchronization

/// The blocks that some look-ups need and the cache lacks. Confined to one thread.
package struct BlockBatch: ~Copyable {
    /// The most blocks in flight for one batch.
    package static var countMax: Int { FileRead.batchCountMax }
    /// The most stored bytes in flight for one batch.
    private static var byteCountMax: Int { 512 << 10 }
    /// A larger block is left to its look-up.
    private static var blockByteCountMax: Int { 64 << 10 }

    private struct Block {
        let table: TableReader
        let handle: BlockHandle
    }

    /// Keeps the table files.
    private let view: View
    private let lsn: LSN
    private let cache: BlockCache
    /// Blocks are to stay cached until their look-ups, so a batch fills only a part of the cache.
    private let decodedByteCountMax: Int
    private var blocks: [Block] = []
    private var byteCount: Int = 0
    /// It takes no more blocks.
    package private(set) var isFull: Bool = false

    fileprivate init(_ view: View, at lsn: LSN, _ cache: BlockCache) {
        self.view = view
        self.lsn = lsn
        self.cache = cache
        decodedByteCountMax = min(cache.blockCapacity / 4, 4 << 20)
    }

    /// Adds the first block that a look-up of `key` would miss.
    package mutating func add(_ key: UnsafeRawBufferPointer) {
        let hash: UInt64 = filterHash(key)
        guard !isFull, case .absent = view.find(key, hash: hash, at: lsn) else { return }
        var pin = BlockPin()
        for level: Int in 0..<Version.levelCount {
            for slot in Self.candidates(in: view.version, level: level, for: key) where slot.mayContain(key, hash: hash) {
                guard let table = open(slot.table.takeUnretainedValue()) else { return }
                guard table.filter?.mayContain(hash) ?? true, let handle = table.blockHandle(of: key, at: lsn) else { continue }
                guard let block = cache.find(context: table.footer.fileContext, offset: handle.offset, promote: false, pin: &pin)
                else { return append(handle, of: table) }
                var entry: nexa_entry = nexa_entry()
                if nexa_block_get(block, key.bytePointer, key.count, lsn, &entry) { return }
            }
        }
    }

    /// Prefetches the filters and index rows that `add` reads for a key.
    fileprivate func prefetch(_ key: UnsafeRawBufferPointer) {
        view.prefetch(key, hash: filterHash(key))
    }

    /// Adds the blocks that a seek to `key` would miss, one in each sorted run.
    package mutating func add(seeking key: UnsafeRawBufferPointer) {
        var pin = BlockPin()
        for level: Int in 0..<Version.levelCount {
            for slot in Self.candidates(in: view.version, level: level, for: key)
            where !isFull && compareBytes(key, slot.smallest) >= 0 && compareBytes(key, slot.largest) <= 0 {
                guard let table = open(slot.table.takeUnretainedValue()), let handle = table.blockHandle(of: key, at: .max),
                    cache.find(context: table.footer.fileContext, offset: handle.offset, promote: false, pin: &pin) == nil
                else { continue }
                append(handle, of: table)
            }
        }
    }

    private static func candidates(
        in version: Version, level: Int, for key: UnsafeRawBufferPointer
    ) -> Slice<UnsafeBufferPointer<TableBounds.Slot>> {
        let slots = version.bounds.level(level)
        return level == 0 ? slots[...] : slots[TableBounds.firstIndex(in: slots, notBelow: key)...].prefix(1)
    }

    /// An error ends the batch; the read that needs the table throws it.
    private mutating func open(_ handle: TableHandle) -> TableReader? {
        let table: TableReader? = try? handle.reader(mayBlock: true)
        if table == nil { isFull = true }
        return table
    }

    private mutating func append(_ handle: BlockHandle, of table: TableReader) {
        guard Int(handle.byteCount) <= Self.blockByteCountMax,
            !blocks.contains(where: { $0.handle.offset == handle.offset && $0.table === table })
        else { return }
        blocks.append(Block(table: table, handle: handle))
        byteCount += Int(handle.byteCount)
        // Blocks commonly decode to less than four times their stored size.
        isFull = blocks.count == Self.countMax || byteCount >= min(Self.byteCountMax, decodedByteCountMax / 4)
    }

    fileprivate func load(from fileSystem: any FileSystem) {
        // A look-up reads a single block as fast by itself.
        guard blocks.count > 1 else { return }
        cache.lend(byteCount)
        let memory: UnsafeMutableRawPointer = .allocate(byteCount: byteCount, alignment: 16)
        defer {
            memory.deallocate()
            cache.lend(-byteCount)
        }
        var position: Int = 0
        let reads: [FileRead] = blocks.map { block in
            let buffer = UnsafeMutableRawBufferPointer(start: memory + position, count: Int(block.handle.byteCount))
            position += buffer.count
            return FileRead(block.table.file, into: buffer, at: block.handle.offset)
        }
        var decodedByteCount: Int = 0
        var failedCount: UInt64 = 0
        fileSystem.read(reads) { place, isComplete in
            guard decodedByteCount < decodedByteCountMax else { return }
            if isComplete, let count = insert(UnsafeRawBufferPointer(reads[place].buffer), as: blocks[place]) {
                decodedByteCount += count
            } else {
                failedCount += 1
            }
        }
        cache.reads.batchCount.add(1, ordering: .relaxed)
        cache.reads.batchedBlockCount.add(UInt64(blocks.count), ordering: .relaxed)
        cache.reads.failedBlockCount.add(failedCount, ordering: .relaxed)
    }

    /// Returns the bytes that were decoded; nil if the block is damaged.
    private func insert(_ stored: UnsafeRawBufferPointer, as block: Block) -> Int? {
        var pin = BlockPin()
        var byteCount: Int = 0
        do throws(StorageError) {
            _ = try cache.findOrLoadAtOnce(
                context: block.table.footer.fileContext, offset: block.handle.offset, promote: false, pin: &pin
            ) { () throws(StorageError) in
                let loaded: UnsafeMutablePointer<LoadedBlock> = try block.table.decodeDataBlock(stored, at: block.handle.offset)
                byteCount = loaded.pointee.byteCount
                return loaded
            }
        } catch { return nil }
        return byteCount
    }
}

extension TableReader {
    fileprivate func blockHandle(of key: UnsafeRawBufferPointer, at lsn: LSN) -> BlockHandle? {
        guard let index else { return nil }
        let ordinal: Int = index.ordinal(key, lsn)
        return ordinal < index.count ? index.handle(ordinal) : nil
    }
}

extension Engine {
    /// Reads the blocks that `collect` adds into the cache, in parallel. Waits for the disk.
    package func loadBlocks(at lsn: LSN, _ collect: (inout BlockBatch) -> Void) {
        var batch = BlockBatch(views.load().view, at: lsn, tableStore.cache)
        collect(&batch)
        batch.load(from: tableStore.fileSystem)
    }

    /// The same for look-ups of the first `BlockBatch.countMax` of `count` keys.
    @inline(never)
    package func loadBlocks(_ count: Int, at lsn: LSN, key: (Int) -> UnsafeRawBufferPointer) {
        guard count > 1 else { return }
        loadBlocks(at: lsn) { batch in
            let end: Int = min(count, BlockBatch.countMax)
            for place: Int in 0..<end where !batch.isFull {
                if place + 4 < end { batch.prefetch(key(place + 4)) }
                batch.add(key(place))
            }
        }
    }

    /// Block cache misses of all threads. It does not change while all reads hit.
    package var blockMissCount: UInt64 { tableStore.cache.missCount }
}

extension Reader {
    /// As `get`, but calls `willWait` before it waits for the disk, so that the caller can load the
    /// blocks of its next look-ups along with this one. A cache hit costs the same as in `get`.
    @inline(__always)
    package func get(
        _ key: UnsafeRawBufferPointer, hash: UInt64, at lsn: LSN, willWait: () -> Void
    ) throws(StorageError) -> StoredValue? {
        do throws(StorageError) {
            return try get(key, hash: hash, at: lsn, mayBlock: false)
        } catch {
            guard case .wouldBlock = error, mayBlock else { throw error }
        }
        willWait()
        return try get(key, hash: hash, at: lsn, mayBlock: true)
    }

    /// The same for `copy`.
    @inline(__always)
    package func copy(
        from lower: UnsafeRawBufferPointer, below upper: UnsafeRawBufferPointer, countMax: Int, at lsn: LSN,
        to range: ShortRange, willWait: () -> Void
    ) throws(StorageError) -> Bool {
        do throws(StorageError) {
            return try copy(from: lower, below: upper, countMax: countMax, at: lsn, mayBlock: false, to: range)
        } catch {
            guard case .wouldBlock = error, mayBlock else { throw error }
        }
        willWait()
        return try copy(from: lower, below: upper, countMax: countMax, at: lsn, mayBlock: true, to: range)
    }
}
