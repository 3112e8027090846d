// What must be durable before an acknowledgement, a flush or the removal of a file.

import NexaStorage
import NexaSystem
import NexaTestKit
import Testing

@Suite struct LogAndTableOrderTests {
    private let disk = CrashFileSystem()

    private func open(_ disk: CrashFileSystem, memTableByteCount: Int = 1 << 20) throws -> Engine {
        var options = smallOptions()
        options.memTableByteCount = memTableByteCount
        return try Engine.open(directory: "/db", fileSystem: disk, options: options)
    }

    private func put(_ key: String, byteCount: Int = 10, _ durability: Durability, into engine: Engine) throws -> LSN {
        var generator = SeededGenerator(seed: 1)
        let batch = WriteBatch()
        batch.put(Array(key.utf8), generator.bytes(byteCount))
        return try engine.commit(batch, durability: durability)
    }

    private func countAfterPowerLoss() throws -> Int {
        let engine = try open(disk.crashClone(keepUnsynced: 0, seed: 1))
        let count = try engine.contents().count
        try engine.close()
        return count
    }

    @Test func aGroupIsSyncedIfAnyOfItsBuffersNeedsIt() throws {
        let engine = try open(disk)
        let lsn = try put("synced", .disk, into: engine)
        // Larger than a log buffer, so it gets a second one in the same group.
        _ = try put("unsynced", byteCount: 100_000, .os, into: engine)
        try engine.waitDurable(lsn)
        #expect(try countAfterPowerLoss() >= 1)
        try engine.close()
    }

    @Test func aFlushFirstSyncsTheRecordsThatWereOnlyWritten() throws {
        let engine = try open(disk)
        let lsn = try put("key", .os, into: engine)
        try engine.waitDurable(lsn)
        #expect(engine.durableLSN < lsn)
        try engine.flush()
        #expect(engine.durableLSN == lsn)
        #expect(try countAfterPowerLoss() == 1)
        try engine.close()
    }

    @Test func aFlushKeepsTheSegmentsOfTheActiveMemTable() throws {
        let engine = try open(disk)
        try engine.fill("old", 0..<10)
        try engine.beginMemTable()
        try engine.fill("new", 0..<60, valueByteCount: 10_000)
        #expect(engine.metrics().liveSegmentCount > 1)
        #expect(try engine.stepFlush())
        #expect(try countAfterPowerLoss() == 70)
        try engine.close()
    }

    @Test func aMovedTableKeepsItsFileAndItsEntriesStayReadable() throws {
        let engine = try open(disk, memTableByteCount: 64 << 10)
        for _ in 0..<2 { try engine.fill("docs", [0]) }
        try engine.fill("docs", 1..<2_000, valueByteCount: 1_000)
        try engine.flush()
        try engine.compactAll()
        #expect(engine.metrics().trivialMoveCount > 0)
        // The flush has dropped the version of LSN 1, so the read gets its successor.
        let reader = engine.makeReader()
        #expect(try Array("docs100000".utf8).withUnsafeBytes { try reader.get($0, at: 1)?.lsn } == 2)
        try engine.close()
        #expect(try countAfterPowerLoss() == 2_000)
    }
}
