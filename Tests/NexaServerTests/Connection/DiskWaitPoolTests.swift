import NexaResources
import NexaSystem
import Synchronization
import Testing

@Suite struct DiskWaitPoolTests {
    @Test func spareThreadsReplaceThoseThatWaitForTheDiskUpToTheirLimit() {
        let workers = Atomic<Int>(0)
        let done = Atomic<Int>(0)
        let waiting = NexaCondition()
        let waitingCount = Atomic<Int>(0)
        let isReleased = Atomic<Bool>(false)
        let pool = WorkPool<Int>(threadCount: 2, spareCount: 14, capacity: 100) { workers.add(1, ordering: .relaxed).newValue }
        for _ in 0..<40 {
            _ = pool.submit { _ in
                DiskWait.during {
                    waiting.withLock {
                        waitingCount.add(1, ordering: .relaxed)
                        waiting.broadcast()
                        while !isReleased.load(ordering: .relaxed) { waiting.wait() }
                    }
                }
                DiskWait.admitLargeBlock()
                done.add(1, ordering: .relaxed)
            }
        }
        waiting.withLock {
            while waitingCount.load(ordering: .relaxed) < 16 { waiting.wait() }
            #expect(pool.queuedCount == 24)
            isReleased.store(true, ordering: .relaxed)
            waiting.broadcast()
        }
        pool.stop()
        #expect(done.load(ordering: .relaxed) == 40)
        #expect(workers.load(ordering: .relaxed) == 16)
    }

    @Test func jobsThatDoNotWaitStartNoSpareThread() {
        let workers = Atomic<Int>(0)
        let pool = WorkPool<Int>(threadCount: 2, spareCount: 14, capacity: 1_000) { workers.add(1, ordering: .relaxed).newValue }
        for _ in 0..<1_000 { _ = pool.submit { _ in } }
        pool.stop()
        #expect(workers.load(ordering: .relaxed) == 2)
    }
}
