import Glibc
import NexaStorage
import NexaSystem
import NexaTestKit
import Testing

private let mebibyte: UInt64 = 1 << 20

@Suite struct DiskBudgetTests {
    private let budget = DiskBudget(reserveByteCount: 1024 * mebibyte)

    @Test(arguments: [(32, 8), (64, 16), (1000, 100), (10 << 20, 1024)] as [(UInt64, UInt64)])
    func reserveFollowsTheVolume(volume: UInt64, reserve: UInt64) {
        #expect(DiskBudget(volumeByteCount: volume * mebibyte).reserveByteCount == reserve * mebibyte)
    }

    @Test func holdersYieldInOrderAndBeforeWritesAreRefused() {
        let watermarks = SpaceHolder.allCases.map(budget.watermark)
        #expect(watermarks == watermarks.sorted(by: >))
        #expect(!budget.isLow(available: watermarks[watermarks.count - 1], wasLow: true))
    }

    @Test func aHolderYieldsOnlyTheShortfallAndKeepsItsMinimum() {
        func allowance(_ holder: SpaceHolder, held: UInt64, available: UInt64) -> UInt64 {
            budget.allowance(of: holder, heldByteCount: held * mebibyte, available: available * mebibyte) / mebibyte
        }
        #expect(allowance(.slots, held: 5000, available: 1536) == 5000)
        #expect(allowance(.slots, held: 5000, available: 1436) == 4900)
        #expect(allowance(.archive, held: 5000, available: 1436) == 5000)
        #expect(allowance(.slots, held: 600, available: 0) == 512)
        #expect(allowance(.changeLog, held: 256, available: 1100) == 128)
        #expect(allowance(.changeLog, held: 256, available: 1000) == 0)
    }

    @Test func writesResumeAboveTheReserve() {
        #expect(budget.isLow(available: 1023 * mebibyte, wasLow: false))
        #expect(!budget.isLow(available: 1100 * mebibyte, wasLow: false))
        #expect(budget.isLow(available: 1100 * mebibyte, wasLow: true))
    }

    @Test(arguments: [64, 256, 1024, 10 << 20] as [UInt64], [0, 3, 500] as [UInt64])
    func theBallastAloneAdmitsDeletes(volume: UInt64, memTables: UInt64) {
        let budget = DiskBudget(volumeByteCount: volume * mebibyte)
        let ballast = budget.ballastByteCount(memTableByteCount: memTables * mebibyte, tableByteCount: 0)
        #expect(ballast >= budget.required(for: .deletes, byteCount: 100, memTableByteCount: memTables * mebibyte))
    }

    @Test func aLargeVolumeKeepsTheDefaultFileSizes() {
        let options = EngineOptions(memoryByteCount: 1 << 30)
        let fitted = options.fitted(toVolumeOf: 10 << 30)
        #expect(MemoryPlan(fitted) == MemoryPlan(options))
        #expect(fitted.segmentByteCount == options.segmentByteCount && fitted.tableByteCount == options.tableByteCount)
    }

    /// Only the smallest steps fit, so L0 is compacted a part at a time.
    @Test(arguments: 1...3 as ClosedRange<UInt64>) func compactionsInSmallStepsLoseNothing(seed: UInt64) throws {
        var options = EngineOptions(memoryByteCount: 8 << 20)
        options.backgroundWork = .manual
        options.compressesBlocks = false
        options.tableByteCount = 8 << 10
        options.baseLevelByteCount = 32 << 10
        options.reserveByteCount = 256 << 10
        let disk = CrashFileSystem(capacity: 4 << 20)
        let engine = try Engine.open(directory: "/data", fileSystem: disk, options: options)
        var random = SeededGenerator(seed: seed)
        var model: [String: String] = [:]
        func key() -> String { "k\(Int.random(in: 1000..<2000, using: &random))" }
        for round in 0..<24 {
            try disk.setContents("/other", [])
            let (start, deleted, written) = (key(), (0..<20).map { _ in key() }, (0..<150).map { _ in key() })
            let end = String(start.dropLast()) + "z"
            let value = "\(round)" + String(repeating: "x", count: 150)
            try engine.writeDurably { $0.deleteRange(start, end) }
            try engine.writeDurably { batch in
                for key in deleted { batch.delete(key) }
                for key in written { batch.put(key, value) }
            }
            model = model.filter { !(start..<end).contains($0.key) && !deleted.contains($0.key) }
            for key in written { model[key] = value }
            try engine.flush()
            // Another program leaves only the reserve free.
            try disk.setContents("/other", [UInt8](repeating: 1, count: Int(disk.freeByteCount("/data")) - (256 << 10)))
            if round % 4 == 3 { for _ in 0..<8 { try engine.stepCompaction() } }
            try #expect(written.allSatisfy { try engine.text($0) == value })
        }
        #expect(engine.metrics().compactionReadByteCount / engine.metrics().compactionCount <= 64 << 10)
        try engine.makeCompaction().run()
        let found = try engine.contents().map { [$0.key, $0.value] }
        #expect(found == model.sorted { $0.key < $1.key }.map { [Array($0.key.utf8), Array($0.value.utf8)] })
        try engine.close()
    }

    /// The inner write releases the ballast between the outer one's attempt and its retry.
    @Test func oneReleaseOfTheBallastServesEveryWriteThatFoundNoSpace() throws {
        var options = EngineOptions(memoryByteCount: 8 << 20)
        options.backgroundWork = .manual
        options.reserveByteCount = 0
        let engine = try Engine.open(directory: "/data", fileSystem: CrashFileSystem(capacity: 16 << 20), options: options)
        func write() throws {
            if engine.spaceStatus.ballastByteCount > 0 { throw StorageError.io(operation: "write", path: "/data", errno: ENOSPC) }
        }
        #expect(throws: StorageError.self) { try write() }
        try engine.usingReserve {
            defer { #expect(throws: Never.self) { try engine.usingReserve(write) } }
            try write()
        }
        try engine.close()
    }

    /// One key is overwritten, so only the retained WAL grows.
    @Test func theEngineReleasesTheChangeLogThenSlotsThenTheArchive() throws {
        var options = EngineOptions(memoryByteCount: 8 << 20)
        options.backgroundWork = .manual
        options.compressesLog = false
        options.reserveByteCount = 0
        options.retainedSegmentCount = 4
        let engine = try Engine.open(directory: "/data", fileSystem: CrashFileSystem(capacity: 16 << 20), options: options)
        let value = String(repeating: "x", count: 60_000)
        func write(until holder: SpaceHolder) throws {
            for _ in 0..<500 where engine.spaceStatus.yieldCounts[holder] == nil {
                try engine.writeDurably { $0.put("key", value) }
                try engine.stepFlush()
                try engine.compactAll()
                try engine.reclaimSpace()
            }
            try #require(engine.spaceStatus.yieldCounts[holder] != nil)
        }
        try write(until: .changeLog)
        let start = engine.durableLSN + 1
        for name in [RetentionNames.slots, RetentionNames.archive] { engine.setRetention(name, oldestNeededLSN: start) }
        try write(until: .slots)
        #expect(try #require(engine.takeReleasedLSN(RetentionNames.slots)) > start)
        #expect(engine.takeReleasedLSN(RetentionNames.archive) == nil)
        #expect(try #require(engine.oldestLogLSN) <= start)
        try write(until: .archive)
        #expect(try #require(engine.takeReleasedLSN(RetentionNames.archive)) > start)
        #expect(try #require(engine.oldestLogLSN) > start)
        try engine.close()
    }
}
