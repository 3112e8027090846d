import CSupport
import Glibc
import NexaSystem
import Synchronization

/// Decoded, checked blocks in memory, found by (file context, offset).
///
/// - The byte capacity is a hard limit: bytes are reserved before a block goes in. When all the others are pinned, the new block
///   is not cached, and only its pin owns it.
/// - The metadata of open tables (indexes and filters) is charged to the cache (`charge`): blocks get that much less, but at
///   least an eighth of the capacity. So the memory limit holds while this metadata takes less than seven eighths of the cache;
///   beyond that, only the metadata grows.
/// - A hit takes no lock: one addition to the slot's state word pins, one subtraction unpins it.
/// - Eviction is the CLOCK algorithm with two bits for recent uses (the heat). A block begins without any, so one that is read
///   once is evicted at the next pass of the clock hand, and one that was used twice survives two more.
/// - Once it is full, lookups and scans admit only blocks that are reused: see `BlockHistory`.
/// - A missing block is read by one thread; the others wait for it.
///
/// Open addressing in a table of fixed size; the slots are described in `CacheSlot`. `@unchecked Sendable`: the slots are raw
/// memory under the protocol of their state word.
package final class BlockCache: @unchecked Sendable {
    package let capacity: Int
    let slots: UnsafeMutablePointer<CacheSlot>
    private let slotMemory: UnsafeMutableRawPointer
    let mask: Int
    private let entryCountMax: Int
    private let used = Atomic<Int>(0)
    private let charged = Atomic<Int>(0)
    /// Bytes that `CacheShare`s have taken, and those that are `withheld`.
    private let lent = Atomic<Int>(0)
    private let withheld = Atomic<Int>(0)
    private let entryCount = Atomic<Int>(0)
    private let hand = Atomic<Int>(0)
    private let misses = Atomic<UInt64>(0)
    /// Decoded bytes of the misses of a full cache: the clock of `BlockHistory`.
    private let missedByteCount = Atomic<UInt64>(0)
    private let evictions = Atomic<UInt64>(0)
    private let uncached = Atomic<UInt64>(0)
    /// Bytes of blocks that had been read and were dropped with their tables: see `replace`.
    let vacated = Atomic<Int>(0)
    /// How often a large block was loaded or entered by an iterator.
    package let largeUseCount = Atomic<UInt64>(0)
    package let reads = ReadCounters()
    private let flights: [BlockFlights]

    /// - Parameters:
    ///   - capacity: bytes of blocks, their headers included.
    ///   - blockByteCount: typical size of a block; decides how many slots there are, 64 bytes each.
    package init(capacity: Int, blockByteCount: Int = 4 << 10) {
        self.capacity = max(capacity, 0)
        let wanted = max(self.capacity / max(blockByteCount * 2 / 3, 1024), 64)
        let count = 1 << (Int.bitWidth - (wanted - 1).leadingZeroBitCount)
        mask = count - 1
        entryCountMax = count / 4 * 3
        // An empty slot is all zeros. calloc gets these from the system, which provides each page when a slot in it is first
        // written: the slots of a cache that is not full take little memory, and an open takes no time for them.
        slotMemory = calloc(count + 1, MemoryLayout<CacheSlot>.stride)
        let start = UnsafeMutableRawPointer(bitPattern: (UInt(bitPattern: slotMemory) + 63) & ~63)!
        slots = start.bindMemory(to: CacheSlot.self, capacity: count)
        flights = (0..<16).map { _ in BlockFlights() }
    }

    deinit {
        for index in 0...mask {
            let slot = slots + index
            let meta = slot.pointee.meta.load(ordering: .acquiring)
            precondition(
                meta & CacheSlot.stateMask != CacheSlot.filled || meta & CacheSlot.pinMask == 0, "a block pin outlived its cache")
            if let loaded = slot.pointee.loaded { LoadedBlock.free(loaded) }
            slot.deinitialize(count: 1)
        }
        free(slotMemory)
    }

    // MARK: looking up

    /// The block, if it is in memory; pins it. No lock, no allocation.
    @inline(__always)
    package func find(context: UInt64, offset: UInt64, promote: Bool, pin: inout BlockPin) -> UnsafePointer<nexa_block>? {
        if let block = pin.block(context: context, offset: offset) { return block }
        let hash = BlockCache.hash(context, offset)
        let step = BlockCache.step(hash)
        var index = Int(truncatingIfNeeded: hash) & mask
        for _ in 0...mask {
            let slot = slots + index
            if slot.pointee.pin(context: context, offset: offset, promote: promote) {
                return pin.hold(slot.pointee.loaded!, in: slot, context: context, offset: offset)
            }
            if slot.pointee.distance.load(ordering: .acquiring) == 0 { return nil }
            index = (index &+ step) & mask
        }
        return nil
    }

    /// The block, read by `load` if it is not in memory: once, however many threads ask.
    @inline(never)
    func findOrLoad<E>(
        context: UInt64, offset: UInt64, promote: Bool, pin: inout BlockPin,
        load: () throws(E) -> UnsafeMutablePointer<LoadedBlock>
    ) throws(E) -> UnsafePointer<nexa_block> {
        let flight = flights[Int(truncatingIfNeeded: BlockCache.hash(context, offset) >> 48) % flights.count]
        flight.condition.lock()
        while true {
            if let block = find(context: context, offset: offset, promote: promote, pin: &pin) {
                flight.condition.unlock()
                return block
            }
            if flight.start(context, offset) { break }
            flight.condition.wait()
        }
        flight.condition.unlock()
        defer {
            flight.condition.lock()
            flight.land(context, offset)
            flight.condition.unlock()
            flight.condition.broadcast()
        }
        misses.add(1, ordering: .relaxed)
        let loaded = try load()
        return pin.hold(loaded, in: insert(loaded, context: context, offset: offset), context: context, offset: offset)
    }

    /// The same for a thread that must not wait: nil when another thread is reading the block, or `load` does not get it at once.
    @inline(never)
    package func findOrLoadAtOnce<E>(
        context: UInt64, offset: UInt64, promote: Bool, pin: inout BlockPin,
        load: () throws(E) -> UnsafeMutablePointer<LoadedBlock>?
    ) throws(E) -> UnsafePointer<nexa_block>? {
        let flight = flights[Int(truncatingIfNeeded: BlockCache.hash(context, offset) >> 48) % flights.count]
        guard flight.condition.withLock({ flight.start(context, offset) }) else { return nil }
        defer {
            flight.condition.withLock { flight.land(context, offset) }
            flight.condition.broadcast()
        }
        // Another thread may have finished reading the block since the first search.
        if let block = find(context: context, offset: offset, promote: promote, pin: &pin) { return block }
        guard let loaded = try load() else { return nil }
        misses.add(1, ordering: .relaxed)
        return pin.hold(loaded, in: insert(loaded, context: context, offset: offset), context: context, offset: offset)
    }

    static func hash(_ context: UInt64, _ offset: UInt64) -> UInt64 {
        var word = (context ^ offset &* 0x9E37_79B9_7F4A_7C15) &* 0xBF58_476D_1CE4_E5B9
        word ^= word >> 32
        return word
    }

    /// Odd, so that it reaches every slot.
    static func step(_ hash: UInt64) -> Int { Int(truncatingIfNeeded: hash >> 40) | 1 }

    // MARK: admission

    /// The last sixteenth is left to blocks that are reused. Otherwise any block would fill the
    /// memory that one request returns, only to be evicted for the next.
    package var isFull: Bool { !hasRoom(for: blockCapacity / 16 + 1) }

    private var tickByteCount: Int { capacity / BlockHistory.ticksPerCapacity + 1 }

    /// The ticks for which an admitted block would stay without a hit.
    var admissionWindow: Int { blockCapacity / tickByteCount }

    package var missTick: UInt64 { missedByteCount.load(ordering: .relaxed) / UInt64(tickByteCount) }

    /// Returns the new `missTick`.
    func advanceMissClock(by byteCount: Int) -> UInt64 {
        missedByteCount.wrappingAdd(UInt64(byteCount), ordering: .relaxed).newValue / UInt64(tickByteCount)
    }

    /// Counts blocks that were read without being admitted.
    package func countMisses(_ count: Int) { misses.add(UInt64(count), ordering: .relaxed) }

    // MARK: filling and evicting

    /// Puts a block in, pinned once, and answers its slot; nil when all other blocks are pinned and leave no room.
    func insert(_ loaded: UnsafeMutablePointer<LoadedBlock>, context: UInt64, offset: UInt64) -> UnsafeMutablePointer<
        CacheSlot
    >? {
        guard reserve(loaded.pointee.byteCount) else {
            uncached.add(1, ordering: .relaxed)
            return nil
        }
        if byteCount % Self.heapStep < loaded.pointee.byteCount, !isFull { Self.extendHeap() }
        let hash = BlockCache.hash(context, offset)
        let step = BlockCache.step(hash)
        var index = Int(truncatingIfNeeded: hash) & mask
        // Reserved entries leave at least a quarter of the slots empty, so this ends.
        while true {
            let slot = slots + index
            if slot.pointee.claimEmpty() {
                slot.pointee.loaded = loaded
                slot.pointee.announce(loaded)
                slot.pointee.offset.store(offset, ordering: .relaxed)
                slot.pointee.context.store(context, ordering: .relaxed)
                slot.pointee.meta.store(CacheSlot.filled | 1, ordering: .releasing)
                return slot
            }
            slot.pointee.distance.add(1, ordering: .acquiringAndReleasing)
            index = (index &+ step) & mask
        }
    }

    private static let heapStep: Int = 256 << 10

    /// glibc extends a thread's arena by only what an allocation needs, which costs a growing cache
    /// one `mprotect` per block. A freed chunk leaves the arena extended, and its pages untouched.
    @inline(never)
    private static func extendHeap() {
        let chunk: UnsafeMutableRawPointer? = malloc(2 * heapStep)
        // Without a use, the compiler removes both calls.
        _ = malloc_usable_size(chunk)
        free(chunk)
    }

    /// Bytes that are left for blocks beside the slots, the metadata of open tables and what is lent.
    package var blockCapacity: Int {
        max(capacity - slotByteCount - charged.load(ordering: .relaxed) - lent.load(ordering: .relaxed), capacity / 8)
    }

    /// Bytes that are lent but that the blocks, at their minimum, could not give up.
    package var overdrawnByteCount: Int { max(0, lent.load(ordering: .relaxed) - (capacity - capacity / 8)) }

    private var slotByteCount: Int { (mask + 1) * MemoryLayout<CacheSlot>.stride }

    /// Bytes that open tables hold beside their blocks.
    package var chargedByteCount: Int { charged.load(ordering: .relaxed) }

    /// The metadata of open tables takes more than a quarter of the capacity.
    package var isScarce: Bool { chargedByteCount > capacity / 4 }

    /// Counts memory that is held outside of the blocks, and evicts blocks that have no room any more.
    package func charge(_ byteCount: Int) {
        charged.add(byteCount, ordering: .relaxed)
        evictSurplus()
    }

    /// The same for a `CacheShare`; a negative number gives memory back. It does not make the cache scarce, since it is limited.
    package func lend(_ byteCount: Int) {
        lent.add(byteCount, ordering: .relaxed)
        if byteCount > 0 { evictSurplus() }
    }

    /// Leaves so many bytes unused from now on, in place of the last number.
    package func withhold(_ byteCount: Int) {
        let more = byteCount - withheld.exchange(byteCount, ordering: .relaxed)
        lent.add(more, ordering: .relaxed)
        guard more > 0 else { return }
        evictRegions()
        evictSurplus()
    }

    /// Evicts about the surplus by address, in regions of 128 KiB. The system can take back only
    /// whole pages, and blocks in the order of the clock would free few until half of them are gone.
    private func evictRegions() {
        let (before, limit) = (byteCount, blockCapacity)
        guard before > limit else { return }
        let (first, count) = (UInt(truncatingIfNeeded: evictions.load(ordering: .relaxed)), (before - limit) * 256 / before + 1)
        for index in 0...mask where (slots[index].address >> 17 &+ first) % 256 < count {
            guard byteCount > limit - limit / 32 else { return }
            guard slots[index].claimUnpinned() else { continue }
            empty(slots + index, at: index)
            evictions.add(1, ordering: .relaxed)
        }
    }

    private func evictSurplus() {
        var patience = 3 * (mask + 1)
        while used.load(ordering: .relaxed) > blockCapacity, evictOne(&patience) {}
    }

    /// Ends the charge for memory that was freed.
    package func discharge(_ byteCount: Int) { charged.subtract(byteCount, ordering: .relaxed) }

    /// Reserves the bytes and one entry, evicting blocks until they fit. False: all blocks that are left are pinned.
    private func reserve(_ byteCount: Int) -> Bool {
        let capacity = blockCapacity
        guard byteCount <= capacity else { return false }
        // After two passes of the clock hand no block has heat left; the third evicts every one that is not pinned.
        var patience = 3 * (mask + 1)
        while true {
            let bytes = used.load(ordering: .relaxed)
            let entries = entryCount.load(ordering: .relaxed)
            if bytes + byteCount <= capacity, entries < entryCountMax {
                guard used.compareExchange(expected: bytes, desired: bytes + byteCount, ordering: .relaxed).exchanged else {
                    continue
                }
                if entryCount.add(1, ordering: .relaxed).newValue <= entryCountMax { return true }
                release(byteCount)
                continue
            }
            guard evictOne(&patience) else { return false }
        }
    }

    /// A block of this size fits without the eviction of another one.
    func hasRoom(for byteCount: Int) -> Bool {
        used.load(ordering: .relaxed) + byteCount <= blockCapacity && entryCount.load(ordering: .relaxed) < entryCountMax
    }

    private func release(_ byteCount: Int) {
        entryCount.subtract(1, ordering: .relaxed)
        used.subtract(byteCount, ordering: .relaxed)
    }

    private func evictOne(_ patience: inout Int) -> Bool {
        while patience > 0 {
            patience -= 1
            let index = hand.add(1, ordering: .relaxed).oldValue & mask
            let slot = slots + index
            guard slot.pointee.claimCold() else { continue }
            empty(slot, at: index)
            evictions.add(1, ordering: .relaxed)
            return true
        }
        return false
    }

    /// Frees the block of a claimed slot.
    func empty(_ slot: UnsafeMutablePointer<CacheSlot>, at index: Int) {
        let loaded = slot.pointee.loaded!
        let hash = BlockCache.hash(slot.pointee.context.load(ordering: .relaxed), slot.pointee.offset.load(ordering: .relaxed))
        slot.pointee.loaded = nil
        slot.pointee.context.store(0, ordering: .relaxed)
        slot.pointee.offset.store(0, ordering: .relaxed)
        slot.pointee.meta.store(0, ordering: .releasing)
        let step = BlockCache.step(hash)
        var passed = Int(truncatingIfNeeded: hash) & mask
        while passed != index {
            (slots + passed).pointee.distance.subtract(1, ordering: .releasing)
            passed = (passed &+ step) & mask
        }
        release(loaded.pointee.byteCount)
        LoadedBlock.free(loaded)
    }

    // MARK: what is in it

    package struct Statistics: Sendable, Equatable {
        package var hits: UInt64 = 0
        package var misses: UInt64 = 0
        package var evictions: UInt64 = 0
        package var byteCount = 0
        package var entryCount = 0
        /// Blocks that were not cached because all others were pinned.
        package var uncached: UInt64 = 0
    }

    package var missCount: UInt64 { misses.load(ordering: .relaxed) }

    /// Bytes of cached blocks, limited to `blockCapacity`.
    package var byteCount: Int { used.load(ordering: .relaxed) }

    /// Counts since the start. Walks the slots, for a millisecond or two at most: for metrics, not for hot paths.
    package var statistics: Statistics {
        var result = Statistics()
        // The hash spreads blocks evenly over the slots, so in a large cache the hits of some slots tell those of all.
        let looked = min(mask + 1, 1 << 18)
        for index in 0..<looked { result.hits &+= (slots + index).pointee.hits.load(ordering: .relaxed) }
        result.hits &*= UInt64((mask + 1) / looked)
        result.misses = misses.load(ordering: .relaxed)
        result.evictions = evictions.load(ordering: .relaxed)
        result.byteCount = byteCount
        result.entryCount = entryCount.load(ordering: .relaxed)
        result.uncached = uncached.load(ordering: .relaxed)
        return result
    }
}

/// The blocks that are being read at this moment; threads that want one of them wait on the condition. One of several, by hash.
///
/// `@unchecked Sendable`: the list is only touched with the condition's lock held.
final class BlockFlights: @unchecked Sendable {
    let condition = NexaCondition()
    private var keys: [(context: UInt64, offset: UInt64)] = []

    /// True: the caller reads the block and calls `land`. False: another thread does.
    func start(_ context: UInt64, _ offset: UInt64) -> Bool {
        if keys.contains(where: { $0.context == context && $0.offset == offset }) { return false }
        keys.append((context, offset))
        return true
    }

    func land(_ context: UInt64, _ offset: UInt64) {
        keys.removeAll { $0.context == context && $0.offset == offset }
    }
}
