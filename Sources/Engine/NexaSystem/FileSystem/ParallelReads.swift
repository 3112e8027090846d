/// Executes batches of reads on the real disk: each on an io_uring instance of its own, or on shared
/// threads where there is none.
final class ParallelReads: Sendable {
    /// Each ring takes a descriptor and 16 KiB. Further concurrent batches use the threads.
    private static let ringCountMax: Int = 32

    private let threads = ReadThreads()
    private let lock = NexaLock()
    // Guarded by `lock`.
    nonisolated(unsafe) private var knownMethod: ReadMethod?
    nonisolated(unsafe) private var idleRings: [ReadRing] = []
    nonisolated(unsafe) private var ringCount: Int = 0

    init(allowsIOUring: Bool) { knownMethod = allowsIOUring ? nil : .threads }

    /// The first call probes the kernel.
    var method: ReadMethod {
        lock.withLock {
            if let knownMethod { return knownMethod }
            let method: ReadMethod = ReadRing() == nil ? .threads : .ioUring
            knownMethod = method
            return method
        }
    }

    func read(_ reads: [FileRead], mayBlock: Bool, completion: (Int, Bool) -> Void) {
        guard method == .ioUring, let ring = takeRing() else {
            return mayBlock ? threads.read(reads, completion: completion) : FileRead.executeCached(reads, completion: completion)
        }
        ring.read(reads, mayBlock: mayBlock, completion: completion)
        lock.withLock { if ring.isBroken { ringCount -= 1 } else { idleRings.append(ring) } }
    }

    private func takeRing() -> ReadRing? {
        lock.withLock {
            if let ring = idleRings.popLast() { return ring }
            guard ringCount < Self.ringCountMax, Descriptors.areSpare, let ring = ReadRing() else { return nil }
            ringCount += 1
            return ring
        }
    }
}
