// Manual compaction, and the flushes and compactions that leave data out without rewriting it.

import Glibc
import NexaStorage
import NexaSystem
import NexaTestKit
import Testing

extension Engine {
    /// Keys that begin with the four bytes of `space`, with values that do not compress.
    func fill(_ space: String, _ numbers: some Sequence<Int>, valueByteCount: Int = 100) throws {
        var generator = SeededGenerator(seed: 5)
        for number in numbers { try write { $0.put(Array("\(space)\(100_000 + number)".utf8), generator.bytes(valueByteCount)) } }
        try waitDurable(appliedLSN)
    }

    func delete(_ space: String, _ numbers: some Sequence<Int>) throws {
        for number in numbers { try write { $0.delete("\(space)\(100_000 + number)") } }
        try waitDurable(appliedLSN)
    }
}

@Suite struct ManualCompactionTests {
    private func open(_ files: any FileSystem = CrashFileSystem()) throws -> Engine {
        try Engine.open(directory: "/db", fileSystem: files, options: smallOptions())
    }

    @Test func compactsTheKeysUnderSeveralPrefixes() throws {
        let engine = try open()
        for space in ["docs", "jobs", "logs"] { try engine.fill(space, 0..<500) }
        try engine.makeCompaction().run()
        for space in ["docs", "logs"] { try engine.delete(space, 0..<500) }
        let (docs, jobs, logs): (UInt32, UInt32, UInt32) = (0x646F_6373, 0x6A6F_6273, 0x6C6F_6773)
        let job = engine.makeCompaction(under: [logs, docs])
        try job.run()
        #expect(job.progress.totalByteCount > 100_000 && job.progress.doneByteCount == job.progress.totalByteCount)
        #expect(try [docs, logs].map { try engine.tableSizes.byteCount(under: $0) } == [0, 0])
        #expect(try engine.tableSizes.byteCount(under: jobs) > 50_000)
    }

    @Test func leavesOnlyLiveEntriesInTheLastLevel() throws {
        let engine = try open()
        try engine.fill("docs", 0..<1000)
        try engine.fill("docs", 0..<200)
        try engine.delete("docs", 500..<1000)
        let job = engine.makeCompaction()
        var done: [UInt64] = []
        while try job.step() { done.append(job.progress.doneByteCount) }
        #expect(done == done.sorted() && done.first == 0)
        #expect(job.progress.totalByteCount > 0 && job.progress.doneByteCount == job.progress.totalByteCount)
        let metrics = engine.metrics()
        #expect(metrics.tableEntryCount == 500 && metrics.levelTableCounts.dropLast().allSatisfy { $0 == 0 })
        #expect(try engine.contents().count == 500)
        try engine.verify()
        try engine.close()
    }

    @Test func aRangeLeavesOtherTablesAlone() throws {
        let engine = try open()
        try engine.fill("docs", 0..<1000)
        try engine.fill("jobs", 0..<100)
        try engine.makeCompaction().run()
        let before = engine.metrics().compactionReadByteCount
        try engine.delete("jobs", 0..<100)
        try engine.makeCompaction(from: Array("jobs".utf8), below: Array("jobt".utf8)).run()
        #expect(engine.metrics().tableEntryCount == 1000)
        #expect(engine.metrics().compactionReadByteCount - before < 20_000)
        try engine.close()
    }

    @Test func endsWhenCancelledOrClosed() throws {
        let engine = try open()
        try engine.fill("docs", 0..<1000)
        let (cancelled, other) = (engine.makeCompaction(), engine.makeCompaction())
        #expect(try cancelled.step())
        cancelled.cancel()
        try cancelled.run()
        #expect(engine.metrics().compactionCount == 0 && cancelled.isCancelled)
        try engine.close()
        #expect(throws: StorageError.closed) { try other.run() }
    }

    @Test func aFullDiskIsAnErrorAndLosesNothing() throws {
        let files = FaultFileSystem(CrashFileSystem())
        let engine = try open(files)
        try engine.fill("docs", 0..<500)
        try engine.flush()
        files.add(FaultRule(.write, pathSuffix: ".sst", nth: 1, effect: .fail(errno: ENOSPC)))
        let error = #expect(throws: StorageError.self) { try engine.makeCompaction().run() }
        #expect("\(error.map { "\($0)" } ?? "")".contains("No space left"))
        files.removeRules()
        try engine.makeCompaction().run()
        #expect(try engine.contents().count == 500)
        try engine.close()
    }

    @Test func aFullDiskIsAwaitedWhileAReaderHoldsObsoleteTables() throws {
        let files = FaultFileSystem(CrashFileSystem())
        let engine = try open(files)
        try engine.fill("docs", 0..<500)
        try engine.flush()
        let job = engine.makeCompaction()
        try withExtendedLifetime(engine.makeReader().makeIterator(at: engine.appliedLSN)) {
            try engine.makeCompaction().run()
            #expect(engine.diskUsage.obsoleteTableByteCount > 0)
            files.add(FaultRule(.write, pathSuffix: ".sst", nth: 1, effect: .fail(errno: ENOSPC)))
            for _ in 0..<2 { #expect(try job.step()) }
            #expect(job.progress.doneByteCount == 0)
        }
        files.removeRules()
        try job.run()
        #expect(engine.diskUsage.obsoleteTableByteCount == 0)
        #expect(try engine.contents().count == 500)
        try engine.close()
    }

    @Test func aFlushLeavesOutAKeyThatCameAndWent() throws {
        let engine = try open()
        try engine.fill("jobs", [0, 999])
        try engine.flush()
        try engine.fill("jobs", 1..<20)
        try engine.delete("jobs", 0..<20)
        try engine.flush()
        // Two puts, and the deletion of the one that a table has.
        #expect(engine.metrics().tableEntryCount == 3)
        #expect(try engine.contents().count == 1)
        try engine.close()
    }

    @Test func ascendingKeysOfSeveralCollectionsAreNotRewritten() throws {
        let engine = try open()
        for round in 0..<12 {
            for space in ["docs", "logs"] { try engine.fill(space, round * 100..<round * 100 + 100) }
            try engine.flush()
            try engine.compactAll()
        }
        #expect(engine.metrics().trivialMoveCount > 10 && engine.metrics().compactionCount == 0)
        #expect(try engine.contents().count == 2400)
        try engine.close()
    }

    @Test func tablesUnderARangeTombstoneAreDroppedUnreadOnceNoSnapshotNeedsThem() throws {
        let engine = try open()
        for space in ["docs", "logs"] { try engine.fill(space, 0..<500) }
        try engine.makeCompaction().run()
        let before = engine.metrics().compactionReadByteCount
        let snapshot = engine.makeSnapshot()
        try engine.writeDurably { $0.deleteRange("docs", "doct") }
        try engine.flush()
        try engine.compactAll()
        #expect(try engine.contents(at: snapshot.lsn).count == 1000)
        snapshot.release()
        try engine.compactAll()
        #expect(engine.metrics().tableEntryCount == 500 && engine.metrics().compactionReadByteCount - before < 2000)
        #expect(try engine.contents().count == 500)
        try engine.close()
    }
}
