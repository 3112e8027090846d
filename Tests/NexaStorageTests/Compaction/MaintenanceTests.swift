// Space comes back by itself, and an idle engine settles. The tests tell `Maintenance` the time.

import NexaStorage
import NexaSystem
import NexaTestKit
import Testing

/// An engine with manual background work, and its clock.
final class MaintainedEngine {
    let engine: Engine
    private let maintenance: Maintenance
    private var now: UInt64 = 0

    init(_ files: any FileSystem = CrashFileSystem(), options: EngineOptions = smallOptions()) throws {
        engine = try Engine.open(directory: "/db", fileSystem: files, options: options)
        maintenance = Maintenance(engine, now: 0)
    }

    var tableByteCount: UInt64 { engine.metrics().levelByteCounts.reduce(0, +) }

    /// Does what the compaction thread would do in that time; `load` runs once a second.
    func pass(seconds: Int, load: () throws -> Void = {}) throws {
        for _ in 0..<seconds {
            try load()
            now += 1_000_000_000
            var steps = 0
            while try maintenance.step(now: now) {
                steps += 1
                try #require(steps < 1000, "maintenance does not end")
            }
        }
    }
}

@Suite struct MaintenanceTests {
    private func loaded(_ files: any FileSystem = CrashFileSystem(), valueByteCount: Int = 1000) throws -> MaintainedEngine {
        let test = try MaintainedEngine(files)
        try test.engine.fill("docs", 0..<300, valueByteCount: valueByteCount)
        try test.engine.makeCompaction().run()
        return test
    }

    @Test(arguments: [30, 1000]) func deletionsInAnIdleMemTableFreeTheirSpace(valueByteCount: Int) throws {
        let test = try loaded(valueByteCount: valueByteCount)
        let before = test.tableByteCount
        try test.engine.delete("docs", (0..<300).filter { $0 % 10 != 0 })
        #expect(test.tableByteCount == before)
        try test.pass(seconds: 10)
        #expect(test.engine.metrics().tableEntryCount <= 39 && test.tableByteCount < before / 4)
        #expect(try test.engine.contents().count == 30)
        try test.engine.close()
    }

    @Test func aFewLargeValuesAmongManySmallOnesAreFound() throws {
        let test = try loaded(valueByteCount: 10)
        try test.engine.fill("docs", [50, 150, 250], valueByteCount: 30_000)
        try test.engine.makeCompaction().run()
        try test.engine.delete("docs", [50, 150, 250])
        try test.pass(seconds: 10)
        #expect(test.tableByteCount < 20_000)
        try test.engine.close()
    }

    @Test func spaceComesBackAfterARestartAndUnderOtherLoad() throws {
        let disk = CrashFileSystem()
        var test = try loaded(disk)
        try test.engine.delete("docs", (0..<300).filter { $0 % 10 != 0 })
        try test.engine.flush()
        try test.engine.close()
        test = try MaintainedEngine(disk)
        let engine = test.engine
        try test.pass(seconds: 12) {
            for _ in 0..<10 { try engine.fill("logs", [0], valueByteCount: 10_000) }
            try engine.flush()
            try engine.compactAll()
        }
        #expect(engine.metrics().tableEntryCount < 45)
        try engine.close()
    }

    @Test func overwrittenValuesLeaveWhenTheLastSnapshotOfThemEnds() throws {
        let test = try loaded()
        let snapshot = test.engine.makeSnapshot()
        try test.engine.fill("docs", 0..<300, valueByteCount: 10)
        let written = test.engine.metrics().compactionWrittenByteCount
        try test.pass(seconds: 12)
        #expect(test.engine.metrics().compactionWrittenByteCount == written)
        #expect(try test.engine.contents(at: snapshot.lsn).allSatisfy { $0.value.count == 1000 })
        snapshot.release()
        try test.pass(seconds: 12)
        #expect(test.tableByteCount < 30_000)
        try test.engine.close()
    }

    @Test func aFollowersFlushCeilingHolds() throws {
        let test = try loaded()
        test.engine.setFlushCeiling(test.engine.appliedLSN)
        try test.engine.delete("docs", 0..<270)
        try test.pass(seconds: 20)
        #expect(test.engine.metrics().tableEntryCount == 300)
        test.engine.setFlushCeiling(.max)
        try test.pass(seconds: 20)
        #expect(test.engine.metrics().tableEntryCount <= 39)
        try test.engine.close()
    }

    @Test func anIdleEngineSettlesOnceAndATrickleRewritesNothing() throws {
        let test = try MaintainedEngine()
        for round in 0..<3 {
            try test.engine.fill("docs", stride(from: round, to: 600, by: 3), valueByteCount: 300)
            try test.engine.flush()
        }
        try test.pass(seconds: 6)
        let settled = test.engine.metrics()
        #expect(settled.levelTableCounts.dropLast().allSatisfy { $0 == 0 } && settled.levelTableCounts[6] > 0)
        var number = 0
        try test.pass(seconds: 12) {
            number += 41
            try test.engine.fill("docs", [number], valueByteCount: 300)
            try test.engine.flush()
        }
        #expect(test.engine.metrics().compactionCount == settled.compactionCount)
        #expect(try test.engine.contents().count == 600)
        try test.engine.close()
    }

    @Test(arguments: [(2000, 1), (10_000, 0)])
    func aTableOfTheLastLevelIsRecompressedOnceUnlessItHasLargeRandomValues(valueByteCount: Int, rewrites: UInt64) throws {
        let count = 1_100_000 / valueByteCount
        var options = smallOptions()
        (options.memTableByteCount, options.tableByteCount) = (2 << 20, 4 << 20)
        let test = try MaintainedEngine(options: options)
        try test.engine.fill("docs", 0..<count, valueByteCount: valueByteCount)
        try test.engine.flush()
        try test.engine.compactAll()
        #expect(test.engine.metrics().trivialMoveCount == 1 && test.engine.metrics().compactionCount == 0)
        try test.pass(seconds: 20)
        #expect(test.engine.metrics().compactionCount == rewrites && test.engine.metrics().levelTableCounts[6] == 1)
        #expect(try test.engine.contents().count == count)
        try test.engine.close()
    }

    /// Six L0 tables that overlap, each from one large batch.
    private func bulkLoaded() throws -> MaintainedEngine {
        var options = smallOptions()
        (options.memTableByteCount, options.baseLevelByteCount, options.dictionaryByteCount) = (1 << 20, 8 << 20, 512)
        let test = try MaintainedEngine(options: options)
        var (round, generator) = (0, SeededGenerator(seed: 3))
        for _ in 0..<6 {
            try test.pass(seconds: 1) {
                round += 1
                try test.engine.write {
                    for number in 0..<80 { $0.put(Array("docs\(100 + number)-\(round)".utf8), generator.bytes(1000)) }
                }
                try test.engine.flush()
            }
            #expect(try !test.engine.stepCompaction())
        }
        #expect(test.engine.metrics().levelZeroDepth == 6)
        return test
    }

    @Test func aBulkLoadIsRewrittenOnce() throws {
        let test = try bulkLoaded()
        try test.pass(seconds: 10) { try test.engine.compactAll() }
        let metrics = test.engine.metrics()
        #expect(metrics.levelTableCounts[0] == 0 && metrics.compactionWrittenByteCount == test.tableByteCount)
        #expect(try test.engine.contents().count == 480)
        try test.engine.close()
    }

    @Test(arguments: 1...3) func aTieredLoadKeepsTheNewestVersions(seed: Int) throws {
        var options = smallOptions()
        (options.memTableByteCount, options.baseLevelByteCount, options.tableByteCount) = (1 << 20, 40 << 10, 48 << 10)
        let test = try MaintainedEngine(options: options)
        var generator = SeededGenerator(seed: UInt64(seed))
        var model: [[UInt8]: [UInt8]] = [:]
        var runCountMax = 0
        func draw() -> Int { Int.random(in: 100_000..<130_000, using: &generator) }
        func key(_ number: Int) -> [UInt8] { Array("docs\(number)".utf8) }
        func isModel() throws -> Bool {
            try Dictionary(uniqueKeysWithValues: test.engine.contents().map { ($0.0, $0.1) }) == model
        }
        for _ in 0..<50 {
            try test.pass(seconds: 1) {
                try test.engine.write { batch in
                    for place in 0..<100 {
                        let key = key(draw())
                        model[key] = place < 20 ? nil : generator.bytes(1000)
                        if let value = model[key] { batch.put(key, value) } else { batch.delete(key) }
                    }
                }
                try test.engine.flush()
            }
            // One step at a time, so that new runs meet levels that are partly merged.
            _ = try test.engine.stepCompaction()
            runCountMax = max(runCountMax, test.engine.metrics().levelTableCounts.dropFirst().count { $0 > 0 })
        }
        #expect(try isModel() && runCountMax == 6)
        try test.pass(seconds: 10) { try test.engine.compactAll() }
        #expect(try isModel())
        try test.engine.close()
    }

    @Test func aRestartKeepsTheLimitsOfABacklogAndOnlyFastWritersAreSlowed() throws {
        let files = CrashFileSystem()
        var options = smallOptions()
        (options.levelZeroPressureDepth, options.memTableByteCount) = (8, 32 << 20)
        func flush(_ count: Int, _ engine: Engine) throws {
            for _ in 0..<count {
                try engine.fill("docs", 0..<2, valueByteCount: 1)
                try engine.flush()
            }
        }
        let first = try MaintainedEngine(files, options: options).engine
        try flush(8, first)
        #expect(first.pressure == 1)
        try first.close()
        let engine = try MaintainedEngine(files, options: options).engine
        #expect(engine.pressure == 0.25)
        try flush(24, engine)
        #expect(engine.pressure == 1 && !engine.exceedsAdmittedRate(byteCount: 1 << 20))
        try engine.fill("docs", [0], valueByteCount: 12 << 20)
        #expect(engine.exceedsAdmittedRate(byteCount: 1 << 20) && !engine.exceedsAdmittedRate(byteCount: 100))
        try engine.close()
    }

    @Test func filtersRuleOutMostAbsentKeysAndNoStoredOne() throws {
        let test = try MaintainedEngine()
        let keys = (0..<1000).map { Array("docs\(1000 + $0)".utf8) }
        // A fifth each in the last level, in two tables of L0 and in the memtable.
        for part in 0..<4 {
            try test.engine.write { for place in stride(from: part, to: 1000, by: 5) { $0.put(keys[place], [1]) } }
            if part < 3 { try test.engine.flush() }
            if part == 0 { try test.pass(seconds: 10) }
        }
        let found = Array(keys.joined()).withUnsafeBytes { bytes in
            let slices = keys.indices.map { UnsafeRawBufferPointer(rebasing: bytes[8 * $0..<8 * $0 + 8]) }
            return test.engine.mayExist(slices, hashes: slices.map(filterHash))
        }
        #expect(test.engine.metrics().levelTableCounts[6] > 0)
        #expect(keys.indices.allSatisfy { found[$0] || $0 % 5 == 4 } && found.count { $0 } < 820)
        try test.engine.close()
    }

    @Test(arguments: [true, false]) func readersAndSmallWritesEndTheDeferralOfABulkLoad(reads: Bool) throws {
        let test = try bulkLoaded()
        try test.pass(seconds: 1) {
            if reads {
                for _ in 0..<100 { test.engine.noteReadSlice() }
            } else {
                try test.engine.fill("logs", 0..<80, valueByteCount: 1000)
            }
        }
        #expect(try test.engine.stepCompaction() && test.engine.metrics().levelZeroDepth == 0)
        try test.engine.close()
    }

    @Test func readsThatSkipOldVersionsHaveThemFlushed() throws {
        var options = smallOptions()
        options.memTableByteCount = 1 << 20
        let test = try MaintainedEngine(options: options)
        for _ in 0..<15 { try test.engine.fill("docs", 0..<100, valueByteCount: 1) }
        #expect(try test.engine.contents().count == 100)
        try test.pass(seconds: 1)
        #expect(test.engine.metrics().flushCount == 0)
        for _ in 0..<400 { _ = try test.engine.contents() }
        try test.pass(seconds: 1)
        #expect(test.engine.metrics().flushCount == 1 && test.engine.metrics().tableEntryCount == 100)
        try test.engine.close()
    }
}
