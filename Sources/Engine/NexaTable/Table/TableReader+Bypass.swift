// Reads of blocks that a full cache does not admit. They take no lock, evict nothing, and decode
// into a pin's scratch memory, which stays in the processor's cache. The checksum is verified on
// every read; a lookup checks the block's structure only on the first.

import CSupport
import NexaSystem

extension TableReader {
    /// Records a miss of the block, and returns whether it stays out of the cache.
    package func bypassesCache(_ ordinal: Int) -> Bool {
        guard cache.isFull else { return false }
        let tick = cache.advanceMissClock(by: blockByteCount)
        return !histories[ordinal].noteMiss(at: tick, window: cache.admissionWindow)
    }

    /// The same for a lookup, with the block to read. Large blocks are always admitted: by
    /// their stored size, or by the table's mean decoded size.
    package func bypassedBlock(_ ordinal: Int) -> BlockHandle? {
        guard let handle = index?.handle(ordinal), bypassesCache(ordinal) else { return nil }
        return handle.byteCount <= BlockPin.storedByteCountMax && blockByteCount <= BlockPin.decodedByteCountMax ? handle : nil
    }

    package func prefetchHistory(_ ordinal: Int) { histories.prefetch(ordinal) }

    /// Looks up a key in a block that was not found in the cache. One that has to come from the
    /// disk is always admitted.
    @inline(never)
    func getAfterMiss(
        _ key: UnsafeRawBufferPointer, at lsn: LSN, _ ordinal: Int, of index: TableIndex, pin: inout BlockPin, mayBlock: Bool
    ) throws(StorageError) -> nexa_entry {
        if let handle = bypassedBlock(ordinal) {
            let stored = UnsafeMutableRawBufferPointer(rebasing: pin.takeScratch().stored[..<Int(handle.byteCount)])
            if file.readCached(into: stored, at: handle.offset) {
                cache.countMisses(1)
                return try get(key, at: lsn, in: UnsafeRawBufferPointer(stored), ordinal, offset: handle.offset, pin: &pin)
            }
            guard mayBlock else { throw .wouldBlock }
        }
        var entry = nexa_entry()
        let block = try block(ordinal, of: index, promote: true, mayBlock: mayBlock, pin: &pin)
        nexa_block_get(block, key.bytePointer, key.count, lsn, &entry)
        return entry
    }

    /// Looks up a key in the stored bytes of a block. The value lies in those or in the pin.
    package func get(
        _ key: UnsafeRawBufferPointer, at lsn: LSN, in stored: UnsafeRawBufferPointer, _ ordinal: Int, offset: UInt64,
        pin: inout BlockPin
    ) throws(StorageError) -> nexa_entry {
        var (entry, trailer) = (nexa_entry(), nexa_trailer())
        guard let tail = histories[ordinal].tail else {
            nexa_block_get(try decode(stored, ordinal, offset: offset, pin: &pin), key.bytePointer, key.count, lsn, &entry)
            return entry
        }
        let (bytes, raw) = (stored.bytePointer, pin.takeScratch().decoded)
        guard
            nexa_block_check_stored(bytes, stored.count, BlockType.data.rawValue, footer.fileContext, offset, &trailer)
                == NEXA_OK,
            trailer.raw_len <= raw.count,
            nexa_block_get_stored(
                dictionaries.views.baseAddress, dictionaries.views.count, bytes, stored.count, &trailer, raw.baseAddress,
                tail.valuesOffset,
                info.lsnMin &+ tail.baseLSN, key.bytePointer, key.count, lsn, &entry) == NEXA_OK
        else { throw blockDamage(at: offset) }
        return entry
    }

    /// Decodes a whole block, which the pin then holds.
    func decode(
        _ stored: UnsafeRawBufferPointer, _ ordinal: Int, offset: UInt64, pin: inout BlockPin
    ) throws(StorageError) -> UnsafePointer<nexa_block> {
        let scratch = pin.takeScratch().decoded
        let loaded = try decodeDataBlock(stored, at: offset, into: scratch)
        let block = pin.hold(loaded, in: nil, context: footer.fileContext, offset: offset)
        if block.pointee.raw_len <= scratch.count {
            histories[ordinal].setTail(valuesOffset: block.pointee.values_offset, baseLSN: block.pointee.base_lsn &- info.lsnMin)
        }
        return block
    }

    /// Estimates from a sample the decoded bytes of the blocks that were missed within the last
    /// `tickCount` ticks.
    package func missedByteCount(within tickCount: Int) -> Int {
        let (count, tick) = (index?.count ?? 0, cache.missTick)
        let step = count / 64 + 1
        return stride(from: 0, to: count, by: step).count { histories[$0].age(at: tick) ?? .max <= tickCount } * step
            * blockByteCount
    }
}
