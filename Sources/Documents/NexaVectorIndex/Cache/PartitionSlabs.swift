import Glibc
import NexaStorage
import Synchronization

/// Allocates cached partitions from transparent huge pages. A search touches hundreds of scattered
/// cache lines, each a TLB miss with 4 KiB pages.
///
/// It is a bump allocator: a slab is freed when all its partitions are. To bound the waste, it
/// serves only an index that fits the share three times, and only one and a half times that index's
/// size. Everything else, such as a partition that has grown, comes from the heap.
final class PartitionSlabs: Sendable {
    /// One huge page, charged to the share. `@unchecked Sendable`: its parts have one owner each.
    final class Slab: @unchecked Sendable {
        static let byteCount: Int = 2 << 20

        fileprivate let start: UnsafeMutableRawPointer
        private let mapping: UnsafeMutableRawPointer
        private let share: CacheShare

        fileprivate init?(_ share: CacheShare) {
            guard share.reserve(Self.byteCount) else { return nil }
            // Twice the size, for alignment. The rest is never touched.
            guard let mapping = mmap(nil, 2 * Self.byteCount, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0),
                mapping != MAP_FAILED
            else {
                share.release(Self.byteCount)
                return nil
            }
            (self.mapping, self.share) = (mapping, share)
            start = mapping + (-Int(bitPattern: mapping) & (Self.byteCount - 1))
            // Without huge pages the memory works all the same.
            _ = madvise(start, Self.byteCount, MADV_HUGEPAGE)
        }

        deinit {
            munmap(mapping, 2 * Self.byteCount)
            share.release(Self.byteCount)
        }
    }

    private struct State {
        var slab: Slab?
        var usedByteCount: Int = Slab.byteCount
        var slabsLeft: Int
    }

    private let share: CacheShare
    private let state: Mutex<State>

    /// `indexByteCount`: about the size of all partitions.
    init(indexByteCount: Int, _ share: CacheShare) {
        self.share = share
        let isWorthwhile: Bool = indexByteCount >= 4 * Slab.byteCount && indexByteCount <= share.capacity / 3
        state = Mutex(State(slabsLeft: isWorthwhile ? 3 * indexByteCount / 2 / Slab.byteCount : 0))
    }

    /// 64-aligned memory that is valid while the slab lives; nil: use the heap.
    func allocate(_ byteCount: Int) -> (memory: UnsafeMutableRawPointer, slab: Slab)? {
        guard byteCount <= Slab.byteCount / 8 else { return nil }
        let found: (offset: Int, slab: Slab)? = state.withLock { state in
            if state.usedByteCount + byteCount > Slab.byteCount {
                state.slab = state.slabsLeft > 0 ? Slab(share) : nil
                (state.usedByteCount, state.slabsLeft) = (0, state.slabsLeft - 1)
            }
            defer { state.usedByteCount += (byteCount + 63) & ~63 }
            return state.slab.map { (state.usedByteCount, $0) }
        }
        return found.map { ($0.slab.start + $0.offset, $0.slab) }
    }
}
