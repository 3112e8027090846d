import NexaSystem

/// Memory for decoded blocks. That of a freed block is kept for the next ones, whichever thread reads them.
///
/// The C library keeps freed memory for the threads that allocated it. A thread that reads blocks into a cache which other
/// threads had filled would therefore get fresh pages for each: a third of the processor time of such a read, and more memory
/// than the node may have.
package final class BlockMemory: @unchecked Sendable {
    static let shared = BlockMemory()

    /// Sizes are rounded up to 16 steps for each power of two, so that the memory of one block mostly suits another.
    private static let stepBits = 4
    private static let byteCountMin = 1 << 10
    private static let byteCountMax = 64 << 10
    /// At most this much unused memory is kept.
    private static let keptByteCountMax = 4 << 20

    private let lock = NexaLock()
    /// For each size the first free piece; each of them begins with the address of the next. Touched with the lock held.
    private let first: UnsafeMutablePointer<UnsafeMutableRawPointer?>
    private var keptByteCount = 0

    package init() {
        first = .allocate(capacity: BlockMemory.stepCount)
        first.initialize(repeating: nil, count: BlockMemory.stepCount)
    }

    deinit {
        for step in 0..<BlockMemory.stepCount {
            while let memory = first[step] {
                first[step] = memory.load(as: UnsafeMutableRawPointer?.self)
                memory.deallocate()
            }
        }
        first.deallocate()
    }

    /// What `allocate` takes for a block of so many bytes.
    package static func rounded(_ byteCount: Int) -> Int {
        guard byteCount > byteCountMin, byteCount <= byteCountMax else { return max(byteCount, byteCountMin) }
        let granule = 1 << (Int.bitWidth - 1 - (byteCount - 1).leadingZeroBitCount - stepBits)
        return (byteCount + granule - 1) & ~(granule - 1)
    }

    /// - Parameter byteCount: one that `rounded` answered.
    package func allocate(_ byteCount: Int) -> UnsafeMutableRawPointer {
        #if !DEBUG
            if byteCount <= BlockMemory.byteCountMax, let kept = takeKept(byteCount) { return kept }
        #endif
        if byteCount >= LoadedBlock.largeByteCount { DiskWait.admitLargeBlock() }
        return .allocate(byteCount: byteCount, alignment: 16)
    }

    /// - Parameter byteCount: the one it was allocated with.
    package func free(_ memory: UnsafeMutableRawPointer, _ byteCount: Int) {
        // Debug builds free all memory at once, so that AddressSanitizer notices a block that is used after its end.
        #if !DEBUG
            if byteCount <= BlockMemory.byteCountMax, keep(memory, byteCount) { return }
        #endif
        memory.deallocate()
    }

    private func takeKept(_ byteCount: Int) -> UnsafeMutableRawPointer? {
        let place = first + BlockMemory.step(of: byteCount)
        lock.lock()
        defer { lock.unlock() }
        guard let memory = place.pointee else { return nil }
        place.pointee = memory.load(as: UnsafeMutableRawPointer?.self)
        keptByteCount -= byteCount
        return memory
    }

    private func keep(_ memory: UnsafeMutableRawPointer, _ byteCount: Int) -> Bool {
        let step = BlockMemory.step(of: byteCount)
        let place = first + step
        lock.lock()
        defer { lock.unlock() }
        // Pieces of other sizes are freed to make room: they may come from older tables and never be needed again.
        while keptByteCount + byteCount > BlockMemory.keptByteCountMax {
            guard let other = (0..<BlockMemory.stepCount).first(where: { $0 != step && first[$0] != nil }) else { return false }
            let piece = first[other]!
            first[other] = piece.load(as: UnsafeMutableRawPointer?.self)
            keptByteCount -= BlockMemory.byteCount(ofStep: other)
            piece.deallocate()
        }
        memory.storeBytes(of: place.pointee, as: UnsafeMutableRawPointer?.self)
        place.pointee = memory
        keptByteCount += byteCount
        return true
    }

    private static let stepCount = step(of: byteCountMax) + 1

    private static func byteCount(ofStep step: Int) -> Int {
        let count = 1 << stepBits
        return (byteCountMin / count * (count + step % count)) << (step / count)
    }

    /// The number of a rounded size, from 0.
    private static func step(of byteCount: Int) -> Int {
        let power = Int.bitWidth - 1 - byteCount.leadingZeroBitCount
        let smallest = Int.bitWidth - 1 - byteCountMin.leadingZeroBitCount
        return (power - smallest) * (1 << stepBits) + (byteCount >> (power - stepBits)) - (1 << stepBits)
    }
}
