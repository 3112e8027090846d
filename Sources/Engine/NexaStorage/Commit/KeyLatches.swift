import NexaSystem
import Synchronization

/// Latches on keys, identified by their hashes. A conditional write reads the newest state, decides
/// and commits under the latch of its key, so two of them never decide on the same state. A section
/// may commit, but must not wait for durability.
///
/// A write of few keys locks their *stripes*, in ascending order. A large one would need every
/// stripe, so it enters a FIFO queue with its exact keys instead. It is granted when no earlier
/// entry shares a key, and then passes through its stripes once, to wait for their current holders.
/// Whoever locks a stripe afterwards sees the grant, and queues too if it has one of those keys.
///
/// Nobody waits in the queue while holding a stripe, so latches cannot deadlock.
package final class KeyLatches: Sendable {
    @inlinable package static var stripeCount: Int { 1024 }
    /// More keys than this go through the queue.
    private static let stripedKeyCountMax: Int = 16
    /// How long an event loop spins for a stripe. A section without I/O takes microseconds.
    private static let patienceNanoseconds: UInt64 = 200_000

    private let locks = NexaLockArray(count: stripeCount)
    private let queueLock = NexaCondition()
    nonisolated(unsafe) private var queue: [LatchedKeys] = []  // guarded by `queueLock`
    /// Whether `queue` has entries: all that a point write pays for it otherwise.
    private let hasQueue: Atomic<Bool> = Atomic(false)

    package init() {}

    @inlinable
    package static func stripe(of keyHash: UInt64) -> Int { Int(keyHash & UInt64(stripeCount - 1)) }

    // MARK: One key

    package func withLatch<Result, Failure: Error>(
        _ keyHash: UInt64, _ body: () throws(Failure) -> Result
    ) throws(Failure) -> Result {
        take(keyHash)
        defer { release(keyHash) }
        return try body()
    }

    /// For a thread that must not block: returns nil, without running `body`, if the latch is busy.
    package func withLatchIfSoon<Result, Failure: Error>(
        _ keyHash: UInt64, _ body: () throws(Failure) -> Result
    ) throws(Failure) -> Result? {
        guard takeIfSoon(keyHash) else { return nil }
        defer { release(keyHash) }
        return try body()
    }

    package func take(_ keyHash: UInt64) {
        locks.lock(Self.stripe(of: keyHash))
        guard isGranted(CollectionOfOne(keyHash)) else { return }
        release(keyHash)
        whileGranted(LatchedKeys([keyHash])) { locks.lock(Self.stripe(of: keyHash)) }
    }

    package func takeIfSoon(_ keyHash: UInt64) -> Bool {
        guard locks.lock(Self.stripe(of: keyHash), spinningAtMost: Self.patienceNanoseconds) else { return false }
        guard isGranted(CollectionOfOne(keyHash)) else { return true }
        release(keyHash)
        return false
    }

    package func release(_ keyHash: UInt64) { locks.unlock(Self.stripe(of: keyHash)) }

    // MARK: Many keys

    /// `keyHashes` may be in any order and have duplicates.
    package func withLatches<Result, Failure: Error>(
        _ keyHashes: [UInt64], _ body: () throws(Failure) -> Result
    ) throws(Failure) -> Result {
        let stripes = Stripes(keyHashes)
        if keyHashes.count <= Self.stripedKeyCountMax {
            stripes.each { locks.lock($0) }
            defer { stripes.each { locks.unlock($0) } }
            if !isGranted(keyHashes) { return try body() }
        }
        return try whileGranted(LatchedKeys(keyHashes)) { () throws(Failure) in
            stripes.each(pass)
            return try body()
        }
    }

    /// For a thread that must not block: returns nil, without running `body`, if a latch is busy.
    package func withLatchesIfSoon<Result, Failure: Error>(
        _ keyHashes: [UInt64], _ body: () throws(Failure) -> Result
    ) throws(Failure) -> Result? {
        let stripes = Stripes(keyHashes)
        var busy: Int = .max
        stripes.each { if busy == .max, !locks.lock($0, spinningAtMost: Self.patienceNanoseconds) { busy = $0 } }
        defer { stripes.each { if $0 < busy { locks.unlock($0) } } }
        return busy != .max || isGranted(keyHashes) ? nil : try body()
    }

    /// Runs `body` while no other section runs.
    package func withAllLatches<Result, Failure: Error>(_ body: () throws(Failure) -> Result) throws(Failure) -> Result {
        try whileGranted(LatchedKeys()) { () throws(Failure) in
            for stripe: Int in 0..<Self.stripeCount { pass(stripe) }
            return try body()
        }
    }

    // MARK: The queue

    private func pass(_ stripe: Int) {
        locks.lock(stripe)
        locks.unlock(stripe)
    }

    /// Whether an entry of the queue holds one of the keys. The caller holds their stripes.
    @inline(__always)
    private func isGranted(_ keyHashes: some Sequence<UInt64>) -> Bool {
        hasQueue.load(ordering: .acquiring)
            && queueLock.withLock { queue.contains { $0.isGranted && keyHashes.contains(where: $0.contains) } }
    }

    private func whileGranted<Result, Failure: Error>(
        _ keys: LatchedKeys, _ body: () throws(Failure) -> Result
    ) throws(Failure) -> Result {
        let earlier: [LatchedKeys] = queueLock.withLock {
            defer { queue.append(keys) }
            hasQueue.store(true, ordering: .releasing)
            return queue
        }
        // Outside the lock, since it takes time in proportion to the keys.
        let blockers: [LatchedKeys] = earlier.filter(keys.overlaps)
        queueLock.withLock {
            while blockers.contains(where: { blocker in queue.contains { $0 === blocker } }) { queueLock.wait() }
            keys.isGranted = true
        }
        defer {
            queueLock.withLock {
                queue.removeAll { $0 === keys }
                hasQueue.store(!queue.isEmpty, ordering: .releasing)
                queueLock.broadcast()
            }
        }
        return try body()
    }
}

/// A bitmap of stripes.
private struct Stripes {
    private var words: InlineArray<16, UInt64> = .init(repeating: 0)
    /// One bit for each word that is not zero.
    private var used: UInt16 = 0

    init(_ keyHashes: [UInt64]) {
        for hash: UInt64 in keyHashes {
            let stripe: Int = KeyLatches.stripe(of: hash)
            words[stripe / 64] |= 1 << UInt64(stripe % 64)
            used |= 1 << UInt16(stripe / 64)
        }
    }

    /// In ascending order.
    @inline(__always)
    func each(_ body: (Int) -> Void) {
        var rest: UInt16 = used
        while rest != 0 {
            let word: Int = rest.trailingZeroBitCount
            rest &= rest - 1
            var bits: UInt64 = words[word]
            while bits != 0 {
                body(word * 64 + bits.trailingZeroBitCount)
                bits &= bits - 1
            }
        }
    }
}
