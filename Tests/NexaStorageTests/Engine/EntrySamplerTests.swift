import NexaStorage
import NexaSystem
import NexaTestKit
import Testing

@Suite struct EntrySamplerTests {
    /// Keys are dense at one end and sparse at the other; the first ones have large values and many
    /// versions.
    @Test func everyKeyOfTheSnapshotIsEquallyLikely() throws {
        let engine = try Engine.open(directory: "/db", fileSystem: CrashFileSystem(), options: smallOptions())
        var random = SeededGenerator(seed: 1)
        var stored: [[UInt8]: [UInt8]] = [:]
        func key(_ number: Int) -> [UInt8] { Array("m\(100_000_000 + number * number * number)".utf8) }
        func write(_ count: Int) throws {
            for _ in 0..<count {
                let number = random.below(random.chance(0.3) ? 20 : 400)
                let value = random.chance(0.2) ? nil : random.bytes(number < 40 ? 1200 : 60 + random.below(20))
                try engine.writeDurably { batch in
                    if number % 5 == 0 { batch.put(key(number), [UInt8](repeating: 0, count: 60)) }
                    if let value { batch.put(key(number), value) } else { batch.delete(key(number)) }
                    batch.put("\(number % 2 == 0 ? "a" : "z")\(number)", "")
                }
                stored[key(number)] = value
            }
        }
        for round in 0..<14 {
            try write(45)
            try engine.flush()
            if round == 10 { try engine.compactAll() }
        }
        try engine.writeDurably { $0.deleteRange(key(200), key(230)) }
        for number in 200..<230 { stored[key(number)] = nil }
        try write(35)
        let (snapshot, expected) = (engine.makeSnapshot(), stored)
        try write(15)

        let sampler = try EntrySampler(
            engine, from: Array("m".utf8), below: Array("n".utf8), at: snapshot.lsn, valueByteCountMin: 60)
        let countPerKey = 60
        var counts = expected.mapValues { _ in 0 }
        var remaining = countPerKey * expected.count
        for _ in 0..<2 * countPerKey * sampler.slotCount where remaining > 0 {
            guard let (key, value) = try sampler.draw() else { continue }
            try #require(expected[Array(key)] == Array(value.bytes))
            counts[Array(key)]! += 1
            remaining -= 1
        }
        #expect(remaining == 0 && counts.count > 150)
        // Pearson's test. By Laurent and Massart's bound, chance exceeds this limit less than once
        // in e^25 runs.
        let statistic = counts.values.reduce(0.0) { $0 + Double(($1 - countPerKey) * ($1 - countPerKey)) } / Double(countPerKey)
        let degrees = Double(counts.count - 1)
        #expect(statistic < degrees + 2 * (25 * degrees).squareRoot() + 2 * 25)
        withExtendedLifetime(snapshot) {}
        try engine.close()
    }
}
