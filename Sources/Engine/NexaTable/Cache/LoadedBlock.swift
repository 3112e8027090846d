import CSupport
import NexaSystem

/// A decoded, checked block in memory of its own:
///
///     LoadedBlock | raw bytes: keys, values, restarts | prefixes: u64 * restarts
///
/// A search touches both ends first: the common start of the keys stands next to the header, the prefixes next to the restarts.
/// Made by the thread that read it, then owned by a cache slot or, when it is not cached, by its pin.
package struct LoadedBlock {
    /// The view that searches take; it points into the same allocation.
    var block: nexa_block
    /// Bytes of the whole allocation: what the cache is charged.
    package var byteCount: Int

    /// A block from this size on holds one large value. No second copy of it is kept anywhere.
    static var largeByteCount: Int { 512 << 10 }

    private static var headerByteCount: Int { (MemoryLayout<LoadedBlock>.size + 63) & ~63 }

    /// Decodes and checks a stored block as it was read from `offset` of the file with that context. Nil: damaged.
    /// If it fits `scratch`, it lies there and must not be freed.
    static func decode(
        _ stored: UnsafeRawBufferPointer, type: BlockType, context: UInt64, offset: UInt64,
        dictionaries: UnsafeBufferPointer<nexa_dictionary>,
        scratch: UnsafeMutableRawBufferPointer?
    ) -> UnsafeMutablePointer<LoadedBlock>? {
        var trailer = nexa_trailer()
        let bytes = stored.bytePointer
        guard nexa_block_check_stored(bytes, stored.count, type.rawValue, context, offset, &trailer) == NEXA_OK else {
            return nil
        }
        return make(rawByteCount: Int(trailer.raw_len), scratch: scratch) {
            nexa_block_expand_with(dictionaries.baseAddress, dictionaries.count, bytes, stored.count, &trailer, $0) == NEXA_OK
        }
    }

    /// As `decode`, for a large data block that `read` reads, in one allocation. A raw payload stays
    /// where it was read to. A compressed one is read to the end and decompressed in place, for which
    /// LZ4 needs a margin of 1/256; the room of the prefixes is ten times that.
    ///
    /// - Parameter rawByteCount: from the trailer, not yet verified.
    static func load(
        storedByteCount: Int, rawByteCount: Int, context: UInt64, offset: UInt64, read: (UnsafeMutableRawBufferPointer) -> Bool
    ) -> UnsafeMutablePointer<LoadedBlock>? {
        let payloadByteCount: Int = storedByteCount - Int(NEXA_TRAILER_BYTE_COUNT)
        guard payloadByteCount <= rawByteCount, rawByteCount <= NEXA_BLOCK_BYTE_COUNT_MAX else { return nil }
        let isRaw: Bool = payloadByteCount == rawByteCount
        return make(rawByteCount: rawByteCount) { raw in
            let stored = isRaw ? raw : raw + rawByteCount + prefixCapacity(rawByteCount: rawByteCount) * 8 - storedByteCount
            var trailer = nexa_trailer()
            guard read(UnsafeMutableRawBufferPointer(start: stored, count: storedByteCount)),
                nexa_block_check_stored(stored, storedByteCount, BlockType.data.rawValue, context, offset, &trailer) == NEXA_OK,
                Int(trailer.raw_len) == rawByteCount, isRaw == (Int(trailer.codec) == Int(NEXA_CODEC_RAW))
            else { return false }
            return isRaw || nexa_block_expand(stored, storedByteCount, &trailer, raw) == NEXA_OK
        }
    }

    /// A copy of a raw block. Nil: damaged.
    static func copy(_ raw: UnsafeRawBufferPointer) -> UnsafeMutablePointer<LoadedBlock>? {
        make(rawByteCount: raw.count) { target in
            UnsafeMutableRawPointer(target).copyMemory(from: raw.baseAddress!, byteCount: raw.count)
            return true
        }
    }

    /// Room for the prefixes of a block of index entries, some 12 bytes each; one with more restarts is searched without.
    private static func prefixCapacity(rawByteCount: Int) -> Int { rawByteCount / 192 + 4 }

    private static func prefixesOffset(rawByteCount: Int) -> Int { (headerByteCount + rawByteCount + 7) & ~7 }

    /// What the cache is charged for a block with so many raw bytes.
    static func byteCount(rawByteCount: Int) -> Int {
        BlockMemory.rounded(prefixesOffset(rawByteCount: rawByteCount) + prefixCapacity(rawByteCount: rawByteCount) * 8)
    }

    /// A block whose raw bytes `fill` writes; nil if that fails or they are no block.
    @inline(__always)
    private static func make(
        rawByteCount: Int, scratch: UnsafeMutableRawBufferPointer? = nil, fill: (UnsafeMutablePointer<UInt8>) -> Bool
    ) -> UnsafeMutablePointer<LoadedBlock>? {
        let prefixCapacity = prefixCapacity(rawByteCount: rawByteCount)
        let prefixesOffset = prefixesOffset(rawByteCount: rawByteCount)
        let byteCount = byteCount(rawByteCount: rawByteCount)
        let borrowed = scratch.flatMap { byteCount <= $0.count ? $0.baseAddress : nil }
        let memory = borrowed ?? BlockMemory.shared.allocate(byteCount)
        let loaded = memory.bindMemory(to: LoadedBlock.self, capacity: 1)
        let raw = (memory + headerByteCount).assumingMemoryBound(to: UInt8.self)
        let prefixes = (memory + prefixesOffset).assumingMemoryBound(to: UInt64.self)
        loaded.initialize(to: LoadedBlock(block: nexa_block(), byteCount: byteCount))
        guard fill(raw), openRawBlock(raw, rawByteCount, prefixes, prefixCapacity, &loaded.pointee.block) else {
            if borrowed == nil { BlockMemory.shared.free(memory, byteCount) }
            return nil
        }
        return loaded
    }

    static func free(_ loaded: UnsafeMutablePointer<LoadedBlock>) {
        BlockMemory.shared.free(UnsafeMutableRawPointer(loaded), loaded.pointee.byteCount)
    }
}

/// `nexa_block_open` with the scratch memory that it needs. False: damaged.
func openRawBlock(
    _ raw: UnsafePointer<UInt8>, _ rawByteCount: Int, _ prefixes: UnsafeMutablePointer<UInt64>?, _ prefixCapacity: Int,
    _ block: UnsafeMutablePointer<nexa_block>
) -> Bool {
    var shape = nexa_block_shape()
    guard nexa_block_read_shape(raw, rawByteCount, &shape) == NEXA_OK else { return false }
    let scratchByteCount = Int(shape.key_len_max) + Int(NEXA_KEY_BUFFER_SLACK)
    return withUnsafeTemporaryAllocation(of: UInt8.self, capacity: scratchByteCount) { scratch in
        nexa_block_open(raw, rawByteCount, scratch.baseAddress, scratch.count, prefixes, prefixCapacity, block) == NEXA_OK
    }
}
