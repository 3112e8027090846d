import CSupport
import Synchronization

/// Blocks of removed tables, and of the tables that replace them.
extension BlockCache {
    /// Frees a block that will not be needed again, if it is here. One that is pinned stays until the clock hand of the eviction
    /// finds it.
    func drop(context: UInt64, offset: UInt64) {
        let hash = BlockCache.hash(context, offset)
        let step = BlockCache.step(hash)
        var index = Int(truncatingIfNeeded: hash) & mask
        for _ in 0...mask {
            let slot = slots + index
            let wasRead = slot.pointee.isWarm
            if slot.pointee.claim(context: context, offset: offset) {
                if wasRead { vacated.add(slot.pointee.loaded!.pointee.byteCount, ordering: .relaxed) }
                return empty(slot, at: index)
            }
            if slot.pointee.distance.load(ordering: .acquiring) == 0 { return }
            index = (index &+ step) & mask
        }
    }

    /// Caches a copy of a block that is being written: a read that finds it in the cache costs a fifth of one that has to take it
    /// from the file. Such copies take only room that no other block needs, or as much as blocks that had been read and were
    /// dropped with their tables.
    func replace(context: UInt64, offset: UInt64, raw: UnsafeRawBufferPointer) {
        let byteCount = LoadedBlock.byteCount(rawByteCount: raw.count)
        let left = vacated.load(ordering: .relaxed)
        guard left >= byteCount || hasRoom(for: byteCount), let loaded = LoadedBlock.copy(raw) else { return }
        vacated.subtract(min(left, byteCount), ordering: .relaxed)
        if let slot = insert(loaded, context: context, offset: offset) { slot.pointee.unpin() } else { LoadedBlock.free(loaded) }
    }
}

/// Prefetching for look-ups that follow soon.
extension BlockCache {
    /// Prefetches the slot where the search for a block begins.
    @inline(__always)
    package func expect(context: UInt64, offset: UInt64) -> ExpectedBlock {
        let slot = slots + Int(truncatingIfNeeded: BlockCache.hash(context, offset)) & mask
        nexa_block_prefetch_slot(slot)
        return ExpectedBlock(slot: slot)
    }

    /// Of a block that a scan reads next; none unless it is in one of the first slots of its search.
    package func lines(context: UInt64, offset: UInt64) -> BlockLines {
        let hash: UInt64 = BlockCache.hash(context, offset)
        for probe in 0..<3 {
            let slot = slots + (Int(truncatingIfNeeded: hash) &+ probe &* BlockCache.step(hash)) & mask
            if let lines = slot.pointee.lines(context: context, offset: offset) { return lines }
            if slot.pointee.distance.load(ordering: .relaxed) == 0 { break }
        }
        return .none
    }
}

/// The cache lines of a block that are still to be prefetched. The block need not exist any more.
package struct BlockLines {
    var address: UInt
    package var count: Int

    package static var none: BlockLines { BlockLines(address: 0, count: 0) }

    /// Prefetches at least `wanted` more lines, in groups of four.
    @inline(__always)
    package mutating func prefetch(_ wanted: Int) {
        var (next, left) = (address, count)
        let end = max(left &- wanted, 0)
        while left > end {
            for line: UInt in 0..<4 { nexa_block_prefetch_slot(UnsafeRawPointer(bitPattern: next &+ 64 &* line)) }
            (next, left) = (next &+ 256, left &- 4)
        }
        (address, count) = (next, left)
    }
}

/// A block that will be read soon, if the cache has it.
package struct ExpectedBlock {
    fileprivate let slot: UnsafeMutablePointer<CacheSlot>

    /// Prefetches the block, some 100 ns after its slot.
    @inline(__always)
    package func prefetch() { slot.pointee.prefetchBlock() }
}
