/// Decides how much the block cache gives up, and when the C library gives freed memory back, so that the process stays within `memory`.
///
/// The engine counts what it has allocated, but the process has more: connections, sorts, a training, and above all freed memory. The
/// C library keeps that for the thread that allocated it, and can give back only whole pages. When blocks of one size make way for
/// those of another, as documents do for the clusters of a vector index, a quarter of the cache may be holes. So near the limit the
/// cache shrinks until a trim brings the process below it, and grows again slowly.
package struct MemoryPolicy {
    /// The program itself and its stacks. A small `memory` does not count them, as it would leave nothing for the engine.
    private static let programByteCount = 32 << 20
    private static let second: UInt64 = 1_000_000_000

    /// What the block cache leaves unused.
    package private(set) var withheldByteCount = 0
    /// Below the limit by what the process may grow until the next look and during a trim.
    package let targetByteCount: Int
    private let memoryByteCount: Int
    private var changedAt: UInt64 = 0
    /// What the last look has added to `withheldByteCount`.
    private var addedByteCount: Int = 0
    private var lookedAt: UInt64 = 0
    /// What the last trim has left, and when it ended.
    private var trimmed = (byteCount: 0, at: UInt64(0), nanoseconds: UInt64(0))

    package init(memoryByteCount: Int) {
        self.memoryByteCount = memoryByteCount
        targetByteCount =
            memoryByteCount + max(0, 2 * Self.programByteCount - memoryByteCount / 4)
            - min(memoryByteCount / 12, 256 << 20)
    }

    /// Takes the resident bytes of the process, and answers whether to trim now, once the cache has shrunk.
    package mutating func look(resident: Int, now: UInt64) -> Bool {
        (lookedAt, addedByteCount) = (now, 0)
        let (step, withheldMax) = (memoryByteCount / 64, memoryByteCount / 2)
        guard resident > targetByteCount else {
            if resident < targetByteCount - 2 * step, now - changedAt >= Self.second {
                (withheldByteCount, changedAt) = (max(0, withheldByteCount - step), now)
            }
            return false
        }
        if withheldByteCount < withheldMax {
            addedByteCount = min(withheldMax - withheldByteCount, resident - targetByteCount + step)
            (withheldByteCount, changedAt) = (withheldByteCount + addedByteCount, now)
            return true
        }
        // Something else needs the memory. A trim takes some 50 ms for each GiB, during which other threads may wait for the
        // allocator: so the next one waits for growth, or ten seconds, and they take a twentieth of the time at most.
        let rest = now - trimmed.at
        // Growth beyond the limit itself cannot wait that long.
        if resident > max(targetByteCount + memoryByteCount / 12, trimmed.byteCount + 2 * step), rest >= 4 * trimmed.nanoseconds {
            return true
        }
        return rest >= max(Self.second / 2, 19 * trimmed.nanoseconds)
            && (resident > trimmed.byteCount || rest >= 10 * Self.second)
    }

    /// The cache gets back what the trim has shown to be unnecessary. Otherwise it would pay twice
    /// for memory that it lends: blocks evicted for a request stay resident until a trim.
    package mutating func noteTrim(resident: Int, now: UInt64) {
        trimmed = (resident, now, now - lookedAt)
        withheldByteCount -= min(addedByteCount, max(0, targetByteCount - memoryByteCount / 32 - resident))
    }

    /// Until the next look: as long as a process that grows by a byte a nanosecond needs to reach the target.
    package func restNanoseconds(resident: Int) -> UInt64 {
        UInt64(min(max(targetByteCount - resident, 20_000_000), 500_000_000))
    }
}
