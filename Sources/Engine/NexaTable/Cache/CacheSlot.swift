import CSupport
import Synchronization

/// One slot of the block cache: 64 bytes, one cache line. One word has all of its state:
///
///     meta   bits 0-31 pins | 32-33 heat | 62-63 state (0 empty, 1 claimed, 2 filled)
///
/// The thread that moves the state to `claimed` owns the fields until it stores a new `meta`. A pin is one addition: it counts
/// only if the state was `filled` at that moment; in any other state the owner's next store overwrites it. A filled slot with a
/// pin keeps its fields. `distance` counts the entries whose search goes past this slot: a look-up ends where it is 0.
package struct CacheSlot: ~Copyable {
    let meta = Atomic<UInt64>(0)
    /// Context of the block's file, never 0 in a filled slot. Atomic, because a search reads it before it pins the slot.
    let context = Atomic<UInt64>(0)
    let offset = Atomic<UInt64>(0)
    var loaded: UnsafeMutablePointer<LoadedBlock>?
    let distance = Atomic<Int>(0)
    /// Not counted by an atomic addition, which would cost more: some hits may get lost.
    let hits = Atomic<UInt64>(0)
    /// Addresses of the block and of its restarts, as hints: they may be those of a block that is gone.
    private let start = Atomic<UInt>(0)
    private let restarts = Atomic<UInt>(0)

    static let pinMask: UInt64 = 0xFFFF_FFFF
    static let heatUnit: UInt64 = 1 << 32
    static let heatMask: UInt64 = 3 << 32
    static let claimed: UInt64 = 1 << 62
    static let filled: UInt64 = 2 << 62
    static let stateMask: UInt64 = 3 << 62

    /// Pins the slot if it holds that block; `promote` counts as a use.
    @inline(__always)
    borrowing func pin(context: UInt64, offset: UInt64, promote: Bool) -> Bool {
        guard holds(context, offset) else { return false }
        let before = meta.add(1, ordering: .acquiring).oldValue
        guard before & CacheSlot.stateMask == CacheSlot.filled else { return false }
        guard holds(context, offset) else {
            unpin()
            return false
        }
        if promote {
            // 00 -> 01 -> 11: a block with two uses survives two passes of the clock hand.
            let heat = before & CacheSlot.heatMask
            if heat != CacheSlot.heatMask {
                meta.bitwiseOr((heat << 1 | CacheSlot.heatUnit) & CacheSlot.heatMask, ordering: .relaxed)
            }
        }
        hits.store(hits.load(ordering: .relaxed) &+ 1, ordering: .relaxed)
        return true
    }

    var address: UInt { start.load(ordering: .relaxed) }

    /// Notes where the block lies.
    borrowing func announce(_ loaded: UnsafeMutablePointer<LoadedBlock>) {
        start.store(UInt(bitPattern: loaded), ordering: .relaxed)
        restarts.store(
            UInt(bitPattern: loaded.pointee.block.raw) + UInt(loaded.pointee.block.restarts_offset), ordering: .relaxed)
    }

    @inline(__always)
    borrowing func prefetchBlock() {
        nexa_block_prefetch(
            UnsafeRawPointer(bitPattern: start.load(ordering: .relaxed)),
            UnsafeRawPointer(bitPattern: restarts.load(ordering: .relaxed)))
    }

    /// The block's first 6 KiB at most; nil if the slot holds another one.
    borrowing func lines(context: UInt64, offset: UInt64) -> BlockLines? {
        guard holds(context, offset) else { return nil }
        let first = start.load(ordering: .relaxed)
        return BlockLines(address: first, count: Int(min(restarts.load(ordering: .relaxed) &- first, 6_144) / 64) + 1)
    }

    @inline(__always)
    borrowing func unpin() { meta.subtract(1, ordering: .releasing) }

    /// Takes an empty slot.
    borrowing func claimEmpty() -> Bool {
        let seen = meta.load(ordering: .relaxed)
        guard seen & CacheSlot.stateMask == 0 else { return false }
        return meta.compareExchange(expected: seen, desired: CacheSlot.claimed, ordering: .acquiring).exchanged
    }

    /// Takes a filled slot that no thread pins, whatever its heat.
    borrowing func claimUnpinned() -> Bool {
        claim(context: context.load(ordering: .relaxed), offset: offset.load(ordering: .relaxed))
    }

    /// The block was used since the clock hand last took away its heat.
    var isWarm: Bool { meta.load(ordering: .relaxed) & CacheSlot.heatMask != 0 }

    /// Takes the slot if it holds that block and no thread pins it.
    borrowing func claim(context: UInt64, offset: UInt64) -> Bool {
        guard holds(context, offset) else { return false }
        let seen = meta.load(ordering: .acquiring)
        guard seen & CacheSlot.stateMask == CacheSlot.filled, seen & CacheSlot.pinMask == 0,
            meta.compareExchange(expected: seen, desired: CacheSlot.claimed, ordering: .acquiring).exchanged
        else { return false }
        if holds(context, offset) { return true }
        // Between the two checks the slot was filled with another block.
        meta.store(seen, ordering: .releasing)
        return false
    }

    @inline(__always)
    private borrowing func holds(_ context: UInt64, _ offset: UInt64) -> Bool {
        self.offset.load(ordering: .relaxed) == offset && self.context.load(ordering: .relaxed) == context
    }

    /// Called when the clock hand passes the slot. Takes away some of its heat, or claims a slot that has none and that no thread
    /// pins.
    borrowing func claimCold() -> Bool {
        let seen = meta.load(ordering: .relaxed)
        guard seen & CacheSlot.stateMask == CacheSlot.filled, seen & CacheSlot.pinMask == 0 else { return false }
        let heat = seen & CacheSlot.heatMask
        if heat != 0 {
            let cooler = seen & ~CacheSlot.heatMask | heat >> 1 & CacheSlot.heatMask
            _ = meta.compareExchange(expected: seen, desired: cooler, ordering: .relaxed)
            return false
        }
        return meta.compareExchange(expected: seen, desired: CacheSlot.claimed, ordering: .acquiring).exchanged
    }
}
