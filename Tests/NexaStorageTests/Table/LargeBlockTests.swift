import NexaStorage
import NexaSystem
import NexaTable
import NexaTestKit
import Testing

@Suite struct LargeBlockTests {
    private static let chunk = 256 << 10

    private func entry(_ number: Int, _ value: [UInt8]) -> TestEntry {
        TestEntry(key: Array("key \(1_000 + number)".utf8), lsn: 1, value: value)
    }

    /// Runs of noise, zeros and repetitions, which often end near the end of a chunk.
    private func mixture(_ generator: inout SeededGenerator, noise: [UInt8]) -> [UInt8] {
        var value: [UInt8] = []
        while value.count < 2 * Self.chunk || generator.chance(0.7) {
            let toBoundary = Self.chunk - value.count % Self.chunk
            let count = max(1, [toBoundary, 15, 270, 70_000, 2 * Self.chunk][generator.below(5)] + generator.below(41) - 20)
            switch generator.below(4) {
            case 0: value += [UInt8](repeating: 0, count: count)
            case 1: value += value.suffix(min(count, 60_000))
            default: value += noise[generator.below(Self.chunk)...].prefix(count)
            }
        }
        return value
    }

    /// The one-shot checksum and liblz4 are independent of the piecewise encoder.
    @Test func valuesOfAnyCompressibilityReadBack() throws {
        let seed = SeededGenerator.seed(default: 1)
        var generator = SeededGenerator(seed: seed)
        let noise = generator.bytes(4 * Self.chunk)
        for round in 0..<TestScale.count(400, small: 20) {
            let entries = [entry(0, [1]), entry(1, mixture(&generator, noise: noise)), entry(2, [2])]
            let table = try TableFixture().makeTable(EntryModel(entries: entries))
            #expect(try table.makeIterator().collect() == entries, "seed \(seed), round \(round)")
            try table.verify()
        }
    }

    @Test(arguments: [(0, false), (10, false), (14, true), (50, true), (100, true)], [false, true])
    func aValueIsCompressedIfThatSaves12Percent(zeros: (percent: Int, isCompressed: Bool), zerosComeFirst: Bool) throws {
        var generator = SeededGenerator(seed: 2)
        let (noise, run) = (generator.bytes((100 - zeros.percent) * 20_000), [UInt8](repeating: 0, count: zeros.percent * 20_000))
        let value = zerosComeFirst ? run + noise : noise + run
        let table = try TableFixture().makeTable(EntryModel(entries: [entry(0, value)]))
        let expected = zeros.isCompressed ? noise.count : value.count
        #expect((expected..<expected + 30_000).contains(Int(table.info.byteCount)))
        #expect(try table.lookup(entry(0, []).key, at: .max) == .value(value, 1))
    }

    /// The raw length decides the allocation before the checksum can be verified.
    @Test(arguments: [0, 500_000]) func damageToTheTrailerIsReported(zeroCount: Int) throws {
        var generator = SeededGenerator(seed: 3)
        let fixture = TableFixture()
        let only = entry(0, generator.bytes(600_000) + [UInt8](repeating: 0, count: zeroCount))
        let end = Int(try fixture.makeTable(EntryModel(entries: [only])).footer.dataEnd)
        let intact = try fixture.fileSystem.contents(TableFixture.path)
        for bit in (end - 17) * 8..<(end - 7) * 8 {
            var damaged = intact
            damaged[bit / 8] ^= 1 << (bit % 8)
            try fixture.fileSystem.setContents(TableFixture.path, damaged)
            let table = try fixture.open()
            #expect(throws: StorageError.self) { try table.lookup(only.key, at: .max) }
            #expect(throws: StorageError.self) { try table.verify() }
        }
    }
}
