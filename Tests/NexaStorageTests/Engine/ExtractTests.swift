import NexaStorage
import NexaSystem
import NexaTestKit
import NexaWAL
import Testing

@Suite struct ExtractTests {
    /// Tables in several levels, with deletes and range deletes before and after the checkpoint.
    @Test(arguments: 0..<TestScale.count(30, small: 3)) func theRangesEqualAModelAtTheEndOfTheLog(run: Int) throws {
        let seed = SeededGenerator.seed(default: UInt64(run))
        var generator = SeededGenerator(seed: seed)
        var (options, model): (EngineOptions, [String: (value: String, lsn: LSN)]) = (smallOptions(), [:])
        options.retention["test"] = 1
        let disk = CrashFileSystem()
        let engine = try Engine.open(directory: "/db", fileSystem: disk, options: options)
        defer { try? engine.close() }
        func key(_ number: Int) -> String { "k\(10_000 + number)" }
        func write(count: Int) throws {
            for round in 0..<count {
                let (first, value) = (generator.below(2_000), String(repeating: "\(generator.next())", count: 5))
                let keys = (first..<first + 1 + generator.below(40)).map(key)
                switch generator.below(10) {
                case 0:
                    try engine.write { $0.deleteRange(keys[0], key(first + keys.count)) }
                    for each in keys { model[each] = nil }
                case 1:
                    try engine.write { batch in for each in keys { batch.delete(each) } }
                    for each in keys { model[each] = nil }
                default:
                    let lsn = try engine.write { batch in for each in keys { batch.put(each, value) } }
                    for each in keys { model[each] = (value, lsn) }
                }
                if round % 8 == 7 { try engine.flush() }
                if round == count / 2 { try engine.compactAll() }
            }
        }
        try write(count: 200)
        let base = try engine.checkpoint(into: "/base")
        let bounds = (0..<1 + generator.below(30)).map { _ in generator.below(2_000) }.map {
            key($0)..<key($0 + generator.below(run % 2 == 0 ? 20 : 400))
        }
        let ranges = KeyRanges(bounds.map { (Array($0.lowerBound.utf8), Array($0.upperBound.utf8)) })
        func expected() -> [String] {
            model.filter { entry in bounds.contains { $0.contains(entry.key) } }.map { "\($0) \($1.value) \($1.lsn)" }.sorted()
        }
        func read(_ directory: String, _ ranges: KeyRanges) throws -> (CheckpointReader, [String]) {
            let state = try #require(try ManifestReader.read(directory: directory, fileSystem: disk)?.state)
            let reader = CheckpointReader(state, layout: StoreLayout(directory: directory), fileSystem: disk)
            var found: [String] = []
            try reader.forEach(in: ranges) {
                found.append("\(String(decoding: $0, as: UTF8.self)) \(String(decoding: $1, as: UTF8.self)) \($2)")
            }
            return (reader, found)
        }
        let (source, found) = try read("/base", ranges)
        #expect(found == expected(), "seed \(seed)")

        try write(count: 40)
        try engine.syncLog()
        let layout = StoreLayout(directory: "/part")
        for directory in [layout.directory, layout.tableDirectory, layout.logDirectory] { try disk.createDirectory(directory) }
        let writer = CheckpointWriter(ranges, into: layout, fileSystem: disk, storeUUID: engine.storeUUID)
        try writer.copy(from: source) {}
        var records: [UInt8] = []
        _ = try engine.tail(from: base.point.lsn + 1).read(upTo: engine.durableLSN, byteCountMax: .max) { records += $0.portable }
        try records.withUnsafeBytes { bytes in
            var cursor = ReplicatedRecordCursor(bytes)
            while let record = try cursor.next() { #expect(try writer.apply(record)) }
        }
        _ = try writer.finish(at: engine.durablePoint, epochs: engine.epochHistory)
        #expect(try read("/part", KeyRanges([([], [0xFF])])).1 == expected(), "seed \(seed)")

        let part = try Engine.open(
            directory: "/part", fileSystem: disk.crashClone(keepUnsynced: 0, seed: 1), options: smallOptions())
        try part.verify()
        try part.compactAll()
        #expect(try part.contents().count == expected().count && part.durablePoint == engine.durablePoint, "seed \(seed)")
        try part.close()
    }
}
