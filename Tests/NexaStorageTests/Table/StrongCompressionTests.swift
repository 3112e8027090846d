import CSupport
import NexaStorage
import NexaSystem
import NexaTable
import NexaTestKit
import Testing

extension TableFixture {
    /// Small enough that a few hundred entries get a dictionary.
    static var strong: TableOptions {
        var options = TableOptions()
        options.blockByteCount = 256
        options.dictionaryByteCount = 2048
        options.effort = .strong
        return options
    }

    /// Entries whose keys begin with `prefix` and whose values resemble each other as documents do.
    static func documents(prefix: UInt8, count: Int, seed: UInt64 = 1) -> [TestEntry] {
        var shape = SeededGenerator(seed: UInt64(prefix))
        var generator = SeededGenerator(seed: seed)
        let names = (0..<8).map { _ in shape.bytes(14) }
        return (0..<count).map { number in
            TestEntry(
                key: [0, 0, 0, prefix] + Array("\(100_000 + number)".utf8), lsn: LSN(1 + generator.below(1000)),
                value: names.flatMap { $0 + generator.bytes(1) })
        }
    }
}

@Suite struct StrongCompressionTests {
    private func makeTable(_ entries: [TestEntry], _ options: TableOptions = TableFixture.strong) throws -> TableReader {
        let table = try TableFixture().makeTable(EntryModel(entries: entries, tombstones: []), options: options)
        #expect(try table.makeIterator().collect() == entries)
        for entry in entries { #expect(try table.lookup(entry.key, at: .max) == .value(entry.value, entry.lsn)) }
        try table.verify()
        return table
    }

    @Test func eachCollectionGetsItsDictionaryAndIsChargedForIt() throws {
        let entries = (1...2).flatMap { TableFixture.documents(prefix: $0, count: 800) }
        var options = TableFixture.strong
        options.effort = .fast
        let (strong, fast) = (try makeTable(entries), try makeTable(entries, options))
        #expect(strong.info.formatVersion == 2 && strong.dictionaryCount == 2)
        #expect(fast.info.formatVersion == 1 && fast.dictionaryCount == 0)
        #expect(strong.info.byteCount < fast.info.byteCount * 3 / 4)
        #expect(strong.residentByteCount == fast.residentByteCount + 2 * 2048)
    }

    @Test func aTableHasAtMostEightDictionaries() throws {
        #expect(try makeTable((1...10).flatMap { TableFixture.documents(prefix: $0, count: 200) }).dictionaryCount == 8)
    }

    @Test func smallCollectionsAndRandomValuesGetNoDictionary() throws {
        #expect(try makeTable((1...10).flatMap { TableFixture.documents(prefix: $0, count: 50) }).dictionaryCount == 0)
        var generator = SeededGenerator(seed: 5)
        var entries = TableFixture.documents(prefix: 1, count: 60)
        for index in entries.indices { entries[index].value = generator.bytes(1000) }
        #expect(try makeTable(entries).dictionaryCount == 0)
    }

    @Test func largeValuesAmongDocumentsReadBack() throws {
        var generator = SeededGenerator(seed: 6)
        var entries = TableFixture.documents(prefix: 1, count: 400)
        entries[300].value = Array(repeatElement(entries[0].value, count: 600).joined())
        entries[310].value = generator.bytes(600 << 10) + [UInt8](repeating: 1, count: 200 << 10)
        entries[320].value = []
        #expect(try makeTable(entries).dictionaryCount == 1)
    }

    @Test func theNextTableInheritsADictionaryThatStillFits() throws {
        var options = TableFixture.strong
        let recent = RecentDictionaries()
        options.recentDictionaries = recent
        _ = try makeTable(TableFixture.documents(prefix: 1, count: 300), options)
        let first = try #require(recent.dictionary(for: 1))
        _ = try makeTable(TableFixture.documents(prefix: 1, count: 300, seed: 2), options)
        #expect(recent.dictionary(for: 1) === first)

        var changed = TableFixture.documents(prefix: 2, count: 300)
        for index in changed.indices { changed[index].key[3] = 1 }
        _ = try makeTable(changed, options)
        #expect(recent.dictionary(for: 1) !== first)
    }

    @Test func onlyTablesThatWouldChangeAreRewritten() {
        func wantsRewrite(format: UInt16, byteCount: UInt64) -> Bool {
            var file = TableFile(
                level: 6, number: 1, byteCount: byteCount, smallestKey: [], largestKey: [], smallestLSN: 1, largestLSN: 1,
                entryCount: 1, tombstoneCount: 0, fileContext: 1, digest: 1)
            file.formatVersion = format
            return TableOptions().wantsRewrite(file)
        }
        #expect(wantsRewrite(format: 1, byteCount: 1 << 20))
        #expect(!wantsRewrite(format: 1, byteCount: 1 << 19))
        #expect(!wantsRewrite(format: 2, byteCount: 1 << 20))
    }

    @Test func theManifestNamesFormat2WithATagThatOlderVersionsRefuse() {
        var file = TableFile(
            level: 6, number: 1, byteCount: 9, smallestKey: [1], largestKey: [2], smallestLSN: 1, largestLSN: 1, entryCount: 1,
            tombstoneCount: 0, fileContext: 1, digest: 1)
        file.formatVersion = 2
        var edit = VersionEdit()
        edit.added = [file]
        let (bytes, fieldCount) = edit.encoded()
        #expect(bytes.first == 17)
        #expect(bytes.withUnsafeBytes { VersionEdit.decode($0, fieldCount: fieldCount) } == .edit(edit))
    }

    private func decode(_ block: [UInt8], dictionary: [UInt8], rawByteCount: Int) -> [UInt8]? {
        var raw = [UInt8](repeating: 0, count: rawByteCount)
        let padded = dictionary + [UInt8](repeating: 0, count: Int(NEXA_DICTIONARY_SLACK))
        let isValid = padded.withUnsafeBufferPointer { bytes in
            let view = nexa_dictionary(bytes: bytes.baseAddress, len: dictionary.count)
            return nexa_lz4_decompress_with(view, block, block.count, &raw, rawByteCount)
        }
        return isValid ? raw : nil
    }

    /// Every kind of match, in the middle of a block and near its end.
    @Test(arguments: [5, 80]) func decoderFollowsTheBlockFormat(trailingByteCount: Int) {
        func extended(_ length: Int) -> [UInt8] {
            length < 15 ? [] : [UInt8](repeating: 255, count: (length - 15) / 255) + [UInt8((length - 15) % 255)]
        }
        var generator = SeededGenerator(seed: 7)
        let (dictionary, trailing) = (generator.bytes(400), generator.bytes(trailingByteCount))
        for literals in [0, 14, 15, 33, 269, 270].map({ generator.bytes($0) }) {
            let count = literals.count
            for offset in [0, 1, 3, 20, count, count + 1, count + 19, count + 300, count + 400, count + 401] {
                for length in [4, 18, 19, 32, 33, 273, 274] {
                    var block: [UInt8] = [UInt8(min(count, 15) << 4 | min(length - 4, 15))]
                    block += extended(count) + literals
                    block += [UInt8(offset & 255), UInt8(offset >> 8)] + extended(length - 4)
                    block += [UInt8(min(trailing.count, 15) << 4)] + extended(trailing.count) + trailing
                    let rawByteCount = count + length + trailing.count
                    var expected: [UInt8]?
                    if offset > 0, offset <= count + dictionary.count {
                        var history = dictionary + literals
                        for _ in 0..<length { history.append(history[history.count - offset]) }
                        expected = Array(history[dictionary.count...]) + trailing
                    }
                    #expect(decode(block, dictionary: dictionary, rawByteCount: rawByteCount) == expected)
                    #expect(decode(block, dictionary: dictionary, rawByteCount: rawByteCount - 1) == nil)
                    #expect(decode(block, dictionary: dictionary, rawByteCount: rawByteCount + 1) == nil)
                    #expect(decode(block.dropLast(), dictionary: dictionary, rawByteCount: rawByteCount) == nil)
                }
            }
        }
    }
}
