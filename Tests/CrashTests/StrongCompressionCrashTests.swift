// A crash at every call to the disk while a store is converted to table format 2. The values
// of the general simulation are random, so its tables get no dictionary.

import NexaStorage
import NexaSystem
import NexaTable
import NexaTestKit
import Testing

@Suite struct StrongCompressionCrashTests {
    private func open(_ files: any FileSystem, compresses: Bool = true) throws -> Engine {
        var options = EngineOptions(memoryByteCount: 4 << 20)
        options.segmentByteCount = 64 << 10
        options.manifestByteCount = 16 << 10
        options.tableByteCount = 16 << 10
        options.blockByteCount = 256
        options.dictionaryByteCount = 1024
        options.compressesBlocks = compresses
        options.backgroundWork = .manual
        return try Engine.open(directory: "/db", fileSystem: files, options: options)
    }

    /// Of the tables that the store uses.
    private func dictionaryCount(_ engine: Engine, _ disk: CrashFileSystem) throws -> Int {
        try engine.tableNumbers.reduce(0) { sum, number in
            let path = "/db/sst/" + StoreLayout.tableName(number)
            return sum
                + (try TableReader.open(path: path, fileSystem: disk, cache: BlockCache(capacity: 1 << 20))).dictionaryCount
        }
    }

    @Test func aCrashDuringTheConversionLosesNothing() throws {
        var generator = SeededGenerator(seed: 9)
        let names = (0..<8).map { _ in generator.bytes(14) }
        let values: [[UInt8]] = (0..<500).map { _ in names.flatMap { $0 + generator.bytes(1) } }
        let original = CrashFileSystem()
        let loader = try open(original, compresses: false)
        for (number, value) in values.enumerated() {
            let batch = WriteBatch()
            batch.add(.put(key: Array("docs\(1000 + number)".utf8), value: value))
            _ = try loader.commit(batch, durability: .disk)
        }
        try loader.makeCompaction().run()
        #expect(try dictionaryCount(loader, original) == 0)
        try loader.close()

        for calls in 0... {
            let disk = original.crashClone(keepUnsynced: 1, seed: 0)
            let crash = PendingCrash(disk: disk, durable: 0)
            let engine = try open(crash.fileSystem(nil))
            crash.arm(afterCalls: calls, keepUnsynced: [0, 0.5, 1][calls % 3], seed: UInt64(calls))
            try engine.makeCompaction().run()
            guard let crashed = crash.takeIfTaken() else {
                #expect(calls > 10)
                #expect(try dictionaryCount(engine, disk) > 0)
                return try engine.close()
            }
            try engine.close()
            let recovered = try open(crashed)
            #expect(try recovered.contents().map(\.value) == values, "crash after \(calls) calls")
            try recovered.verify()
            try recovered.close()
        }
    }
}
