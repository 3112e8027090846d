import NexaCommands
import NexaResources
import NexaServer
import NexaSystem
import Synchronization
import Testing

@Suite struct WorkPoolTests {
    @Test func everyAcceptedJobRunsAndEachThreadHasOneWorker() {
        let workers = Atomic<Int>(0)
        let sum = Atomic<Int>(0)
        let pool = WorkPool<Int>(threadCount: 3, capacity: 10_000) {
            workers.wrappingAdd(1, ordering: .relaxed).newValue
        }
        for index in 1...5_000 { #expect(pool.submit { _ in sum.wrappingAdd(index, ordering: .relaxed) }) }
        pool.stop()
        #expect(sum.load(ordering: .relaxed) == 5_000 * 5_001 / 2)
        #expect(workers.load(ordering: .relaxed) == 3)
    }

    @Test func aThrottledPoolStartsJobsOnHalfOfItsThreads() {
        let isThrottled = Atomic<Bool>(true)
        let gate = NexaLock()
        let started = Atomic<Int>(0)
        let pool = WorkPool<Void>(
            threadCount: 4, capacity: 100, makeWorker: {}, isThrottled: { isThrottled.load(ordering: .relaxed) })
        let job: WorkPool<Void>.Job = { _ in
            if isThrottled.load(ordering: .relaxed) { #expect(pool.busyCount <= 2) }
            started.add(1, ordering: .relaxed)
            gate.withLock {}
        }
        for _ in 0..<100 { #expect(pool.submit(job)) }
        while started.load(ordering: .relaxed) < 100 || pool.busyCount > 0 {}
        gate.lock()
        for _ in 0..<2 { #expect(pool.submit(job)) }
        while started.load(ordering: .relaxed) < 102 {}
        #expect(pool.submit(job))
        #expect(pool.queuedCount == 1)
        isThrottled.store(false, ordering: .relaxed)
        #expect(pool.submit(job))
        while started.load(ordering: .relaxed) < 104 {}
        gate.unlock()
        pool.stop()
    }

    @Test func aFullQueueRefusesInsteadOfGrowing() {
        let pool = WorkPool<Void>(threadCount: 1, capacity: 2) {}
        let gate = NexaLock()
        let started = Atomic<Bool>(false)
        gate.lock()
        #expect(
            pool.submit { _ in
                started.store(true, ordering: .releasing)
                gate.withLock {}
            })
        while !started.load(ordering: .acquiring) {}
        #expect(pool.submit { _ in })
        #expect(pool.submit { _ in })
        #expect(!pool.submit { _ in })
        gate.unlock()
        pool.stop()
        #expect(!pool.submit { _ in })
    }

    @Test func aFullQueueTakesTheRestOfAJob() {
        let pool = WorkPool<Void>(threadCount: 1, capacity: 1) {}
        let isFull = Atomic<Bool>(false)
        let hasEnded = Atomic<Bool>(false)
        let turns = Atomic<Int>(0)
        let isAccepted = pool.submit { _ in
            while !isFull.load(ordering: .acquiring) {}
            #expect(!pool.submit { _ in })
            #expect(pool.submit(isContinued: true) { _ in turns.wrappingAdd(1, ordering: .relaxed) })
            hasEnded.store(true, ordering: .releasing)
        }
        #expect(isAccepted)
        // The first job may not have left the queue yet.
        while !pool.submit({ _ in turns.wrappingAdd(1, ordering: .relaxed) }) {}
        isFull.store(true, ordering: .releasing)
        // A pool that stops takes no work.
        while !hasEnded.load(ordering: .acquiring) {}
        pool.stop()
        #expect(turns.load(ordering: .relaxed) == 2)
        #expect(!pool.submit(isContinued: true) { _ in })
    }

    @Test func oneThreadKeepsTheOrderOfSubmission() {
        let pool = WorkPool<Void>(threadCount: 1, capacity: 10_000) {}
        let last = Atomic<Int>(0)
        let inOrder = Atomic<Bool>(true)
        for index in 1...3_000 {
            _ = pool.submit { _ in
                if last.exchange(index, ordering: .relaxed) != index - 1 { inOrder.store(false, ordering: .relaxed) }
            }
        }
        pool.stop()
        #expect(inOrder.load(ordering: .relaxed) == true)
        #expect(last.load(ordering: .relaxed) == 3_000)
    }
}

@Suite struct LogSyncPolicyTests {
    @Test func onlyWritersOnAFastDiskAreSyncedInline() {
        let policy = LogSyncPolicy(inlineCommitCountMax: 8)
        #expect(policy.choose(commitCount: 8, hasReaders: false, isDiskSlow: false) == .inline)
        #expect(policy.choose(commitCount: 9, hasReaders: false, isDiskSlow: false) == .logThread)
        #expect(policy.choose(commitCount: 1, hasReaders: true, isDiskSlow: false) == .logThread)
        #expect(policy.choose(commitCount: 1, hasReaders: false, isDiskSlow: true) == .logThread)
        #expect(policy.choose(commitCount: 1, hasReaders: false, isDiskSlow: false, isTurnLong: true) == .logThread)
    }

    @Test func aReaderCountsUntilItWritesOrIsSilentForAWindow() {
        var readers = RecentReaders()
        var (first, second, counts) = (UInt64(0), UInt64(0), [Int]())
        readers.add(&first)
        readers.add(&first)
        readers.add(&second)
        counts.append(readers.count(at: 0))
        readers.remove(&second)
        readers.remove(&second)
        counts += [readers.count(at: 1), readers.count(at: RecentReaders.windowNanoseconds)]
        readers.remove(&first)
        counts.append(readers.count(at: RecentReaders.windowNanoseconds))
        #expect(counts == [2, 1, 0, 0])
    }
}
