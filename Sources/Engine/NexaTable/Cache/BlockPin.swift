import CSupport

/// Keeps one block in memory until it is released or another one takes its place. Reuse one pin for many look-ups: to find the
/// same block again costs nothing.
///
/// Must be released, or dropped, before the cache is freed.
package struct BlockPin: ~Copyable {
    private var slot: UnsafeMutablePointer<CacheSlot>?
    private var loaded: UnsafeMutablePointer<LoadedBlock>?
    private var context: UInt64 = 0
    private var offset: UInt64 = 0
    /// For blocks that bypass the cache; allocated at the first.
    private var scratch: UnsafeMutableRawPointer?

    /// The two parts of the scratch memory. They fit blocks of 16 KiB.
    package static var decodedByteCountMax: Int { 32 << 10 }
    static var storedByteCountMax: Int { 24 << 10 }

    /// Holds nothing.
    package init() {}

    deinit {
        BlockPin.letGo(slot, loaded, scratch)
        scratch?.deallocate()
    }

    /// Releases the block now: pointers into it are invalid afterwards.
    package mutating func release() {
        BlockPin.letGo(slot, loaded, scratch)
        slot = nil
        loaded = nil
    }

    /// Releases the block, and returns the scratch memory with its content unchanged.
    mutating func takeScratch() -> (decoded: UnsafeMutableRawBufferPointer, stored: UnsafeMutableRawBufferPointer) {
        release()
        let start = scratch ?? .allocate(byteCount: Self.decodedByteCountMax + Self.storedByteCountMax, alignment: 16)
        scratch = start
        return (
            .init(start: start, count: Self.decodedByteCountMax),
            .init(start: start + Self.decodedByteCountMax, count: Self.storedByteCountMax)
        )
    }

    /// Prefetches what a search in the block reads first.
    @inline(__always)
    package func prefetch() { slot?.pointee.prefetchBlock() }

    package var isLarge: Bool { (loaded?.pointee.byteCount ?? 0) >= LoadedBlock.largeByteCount }

    private static func letGo(
        _ slot: UnsafeMutablePointer<CacheSlot>?, _ loaded: UnsafeMutablePointer<LoadedBlock>?,
        _ scratch: UnsafeMutableRawPointer?
    ) {
        if let slot {
            slot.pointee.unpin()
        } else if let loaded, UnsafeMutableRawPointer(loaded) != scratch {
            LoadedBlock.free(loaded)
        }
    }

    /// The block, if it is the one at `offset` of the file with that context.
    @inline(__always)
    package func block(context: UInt64, offset: UInt64) -> UnsafePointer<nexa_block>? {
        guard let loaded, self.offset == offset, self.context == context else { return nil }
        return BlockPin.view(loaded)
    }

    /// Takes over a pinned slot, or (slot nil) a block that only this pin owns.
    package mutating func hold(
        _ loaded: UnsafeMutablePointer<LoadedBlock>, in slot: UnsafeMutablePointer<CacheSlot>?, context: UInt64, offset: UInt64
    ) -> UnsafePointer<nexa_block> {
        release()
        self.slot = slot
        self.loaded = loaded
        self.context = context
        self.offset = offset
        return BlockPin.view(loaded)
    }

    @inline(__always)
    private static func view(_ loaded: UnsafeMutablePointer<LoadedBlock>) -> UnsafePointer<nexa_block> {
        // The block is the first member.
        UnsafeRawPointer(loaded).assumingMemoryBound(to: nexa_block.self)
    }
}
