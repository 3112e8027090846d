import CSupport
import Glibc
import Synchronization

/// What a table remembers of a data block outside the cache, in one word:
///
///     bits 0-2 consecutive recent misses | 3-15 time of the last | 16-28 values offset | 29-63 base LSN
///
/// The misses decide admission to a full cache, by reuse distance as in LRU-K (O'Neil, O'Neil and
/// Weikum, 1993). The rest repeats the block's tail, which would otherwise be decompressed last.
package struct BlockHistory {
    /// Time is the decoded bytes of all misses so far, in this many ticks per cache capacity. It
    /// wraps after 128 capacities, which makes one old miss in 128 look recent.
    package static var ticksPerCapacity: Int { 64 }
    private static var fieldMask: UInt64 { 0x1FFF }

    fileprivate var word: UInt64 = 0

    package init() {}

    /// Ticks since the last miss; nil before the first.
    func age(at tick: UInt64) -> Int? { word & 7 == 0 ? nil : Int((tick &- word >> 3) & Self.fieldMask) }

    /// Records a miss, and returns whether to admit the block: if it would have been a hit five
    /// times in a row in a cache of `window` ticks, or twice within one tick. Uniform
    /// reads of three times the cache's size then replace a block in one of a hundred misses.
    package mutating func noteMiss(at tick: UInt64, window: Int) -> Bool {
        let age = age(at: tick) ?? .max
        let count = age > window ? 1 : word & 7 + (age == 0 ? 3 : 1)
        word = word & ~0xFFFF | (tick & Self.fieldMask) << 3 | min(count, 5)
        return count > 5
    }

    /// Nil until the whole block was decoded and checked. The LSN counts from the table's lowest.
    var tail: (valuesOffset: UInt32, baseLSN: UInt64)? {
        word >> 16 == 0 ? nil : (UInt32(word >> 16 & Self.fieldMask), word >> 29)
    }

    /// Ignores numbers that do not fit; such a block is always decoded whole.
    mutating func setTail(valuesOffset: UInt32, baseLSN: UInt64) {
        guard valuesOffset <= Self.fieldMask, baseLSN >> 35 == 0 else { return }
        word = word & 0xFFFF | UInt64(valuesOffset) << 16 | baseLSN << 29
    }
}

/// The histories of a table's blocks, by ordinal. Concurrent updates may overwrite each other, but
/// every stored word is valid. `@unchecked Sendable`: the words are atomic.
struct BlockHistories: ~Copyable, @unchecked Sendable {
    let byteCount: Int
    private let words: UnsafeMutablePointer<Atomic<UInt64>>

    init(count: Int) {
        byteCount = count * 8
        words = calloc(max(count, 1), 8).bindMemory(to: Atomic<UInt64>.self, capacity: count)
    }

    deinit { free(words) }

    subscript(ordinal: Int) -> BlockHistory {
        get {
            var history = BlockHistory()
            history.word = words[ordinal].load(ordering: .relaxed)
            return history
        }
        nonmutating set { words[ordinal].store(newValue.word, ordering: .relaxed) }
    }

    func prefetch(_ ordinal: Int) { nexa_block_prefetch_slot(words + ordinal) }
}
