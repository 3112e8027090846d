// What a full block cache admits, and the reads that bypass it.

import NexaStorage
import NexaSystem
import NexaTable
import NexaTestKit
import Testing

@Suite struct AdmissionTests {
    private let entries = TableFixture.documents(prefix: 1, count: 2000)

    /// About 400 blocks, of which the cache holds the first 57.
    private func makeTableBeyondCache() throws -> TableReader {
        let fixture = TableFixture(cacheByteCount: 64 << 10)
        fixture.fileSystem.hasPageCache = true
        let table = try fixture.makeTable(EntryModel(entries: entries))
        #expect(try table.makeIterator().collect() == entries)
        #expect(table.cache.isFull)
        return table
    }

    @Test func aBlockIsAdmittedAfterFiveReusesWithinTheWindow() {
        func admissions(_ ticks: [UInt64]) -> [UInt64] {
            var history = BlockHistory()
            return ticks.filter { history.noteMiss(at: $0, window: 50) }
        }
        #expect(admissions([0, 50, 100, 150, 200, 250]) == [250])
        #expect(admissions([0, 50, 100, 151, 152, 153, 154, 155, 156]) == [156])
        #expect(admissions([0, 51, 102, 153, 204, 255, 306]) == [])
        #expect(admissions([7, 7, 7]) == [7])
        #expect(admissions([8188, 8189, 8190, 8191, 8192, 8193]) == [8193])
    }

    @Test func repeatedScansLargerThanTheCacheEvictNothing() throws {
        let table = try makeTableBeyondCache()
        let before = table.cache.statistics
        for _ in 0..<7 { #expect(try table.makeIterator().collect() == entries) }
        #expect(table.cache.statistics.evictions == 0)
        #expect(table.cache.statistics.hits - before.hits == UInt64(7 * before.entryCount))
    }

    @Test func aNewWorkingSetReplacesTheOldOne() throws {
        let table = try makeTableBeyondCache()
        let missCounts = try (0..<20).map { _ throws in
            let before = table.cache.missCount
            for entry in stride(from: 600, to: 1400, by: 50).map({ entries[$0] }) {
                #expect(try table.lookup(entry.key, at: .max) == .value(entry.value, entry.lsn))
            }
            return table.cache.missCount - before
        }
        #expect(missCounts.prefix(6) == [16, 16, 16, 16, 16, 16] && missCounts.last == 0)
    }

    /// The first lookup in a block decodes all of it, the others a prefix.
    @Test(arguments: ["raw", "lz4", "dictionary"]) func bypassingLookupsFindEveryVersion(codec: String) throws {
        var options = TableFixture.strong
        (options.blockByteCount, options.restartInterval) = (1024, 3)
        (options.compresses, options.effort) = (codec != "raw", codec == "lz4" ? .fast : .strong)
        var model = EntryModel()
        for (number, entry) in entries.prefix(300).enumerated() {
            if number % 7 == 0 { model.entries.append(TestEntry(key: entry.key, lsn: 2000, kind: .delete)) }
            // Neither this LSN nor this block fits the shortcuts.
            if number == 200 {
                model.entries.append(TestEntry(key: entry.key, lsn: 1500, value: .init(repeating: 3, count: 50_000)))
            }
            model.entries.append(
                TestEntry(key: entry.key, lsn: number > 280 && number % 7 > 0 ? 1 << 50 : entry.lsn, value: entry.value))
        }
        let fixture = TableFixture(cacheByteCount: 0)
        fixture.fileSystem.hasPageCache = true
        options.filterBitsPerKey = 0
        let table = try fixture.makeTable(model, options: options)
        #expect(table.dictionaryCount == (codec == "dictionary" ? 1 : 0))
        for entry in model.entries {
            for (key, lsn) in [(entry.key, entry.lsn), (entry.key, entry.lsn - 1), (entry.key + [0], .max)] {
                #expect(try table.lookup(key, at: lsn, mayBlock: false) == model.lookup(key, at: lsn))
            }
        }
        #expect(fixture.cache.statistics.uncached < fixture.cache.missCount / 10)
    }

    @Test func damageAfterTheFirstReadIsFoundInEveryByte() throws {
        let fixture = TableFixture(cacheByteCount: 0)
        fixture.fileSystem.hasPageCache = true
        let table = try fixture.makeTable(EntryModel(entries: Array(entries.prefix(20))))
        let (bytes, file) = (try fixture.fileSystem.readAll(table.path), try fixture.fileSystem.open(table.path, .readWrite))
        for offset in 0..<(try #require(table.index).offset(1)) {
            #expect(try table.lookup(entries[0].key, at: .max) == .value(entries[0].value, entries[0].lsn))
            try [bytes[Int(offset)] ^ 1].withUnsafeBytes { try file.write($0, at: offset) }
            #expect(throws: StorageError.self) { try table.lookup(entries[0].key, at: .max) }
            try [bytes[Int(offset)]].withUnsafeBytes { try file.write($0, at: offset) }
        }
    }

    @Test func repeatedMissesButNotOneScanAskForMoreMemory() throws {
        var options = EngineOptions(memoryByteCount: 4 << 20)
        options.backgroundWork = .manual
        let engine = try Engine.open(directory: "/db", fileSystem: CrashFileSystem(), options: options)
        for number in 0..<2000 { try engine.write { $0.put("key\(10_000 + number)", String(repeating: "v", count: 4100)) } }
        try engine.flush()
        var workingSet = WorkingSet()
        func sample(scans: Int) throws -> Int? {
            for _ in 0..<scans { #expect(try engine.contents().count == 2000) }
            return workingSet.sample(engine)
        }
        #expect(try sample(scans: 0) == nil && sample(scans: 1) == nil)
        // The cache gets 19/32 of the memory, and the values have 8.2 MB.
        let wanted = try #require(try sample(scans: 2))
        #expect((13_800_000...20_000_000).contains(wanted))
        for _ in 0..<11 { _ = try sample(scans: 0) }
        #expect(try sample(scans: 0) == nil)
        try engine.close()
    }
}
