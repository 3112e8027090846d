import CPostings
import NexaDocuments
import NexaStorage
import NexaTextIndex
import NexaWire
import Testing

/// Pins the bytes of docs/reference/formats/text-index.md. The expected values follow from that
/// page.
struct TextFormatTests {
    private func hex(_ bytes: some Sequence<UInt8>) -> String {
        bytes.map { String(0x100 + Int($0), radix: 16).dropFirst() }.joined()
    }

    private func joined(_ text: String) -> String { text.filter { $0 != " " } }

    /// The values under the prefix of a kind, without their first byte.
    private func values(_ kind: Character, _ index: TextIndex, _ test: TestStore) throws -> [String] {
        let prefix = CatalogRecord.bytes(of: index.id) + [0, kind.asciiValue!]
        let entries = test.engine.makeReader().makeIterator(
            lowerBound: prefix, upperBound: prefix + [0xFF], at: test.engine.appliedLSN)
        var values: [String] = []
        try entries.seekToFirst()
        while entries.isValid {
            values.append(hex(entries.value.dropFirst()))
            try entries.next()
        }
        return values
    }

    @Test func aDeltaAndItsSegment() throws {
        let test = try TestStore()
        let things = try test.collection()
        let upkeep = try test.createTextIndex(on: things)
        try test.create(["_id": "k", "title": "w1", "body": "w2 w1"], in: things)
        let fingerprint = withUnsafeBytes(of: upkeep.index.fingerprint.littleEndian) { hex($0) }
        #expect(try values("d", upkeep.index, test) == [fingerprint + joined("05000000 02 7731 03 04 02 7732 01 01")])
        try upkeep.settle()
        let pages = [
            "01000000 07000000 0100 6b 05000000",
            "02000000 0a000000 14000000 0200 7731 01 000203 17 03 0200 7732 01 000003 05 01",
            "01000000 07000000 0100 6b 00000000",
            "01000000 08000000 0200 7731 01000000",
        ]
        #expect(try values("s", upkeep.index, test) == pages.map(joined))
    }

    @Test func aListOfTwoBlocks() {
        let postings = (0...128).map { nexa_posting(document: $0, frequency: 1, length: 1, positions: 2) }
        var list = [UInt8](repeating: 0, count: nexa_postings_bound(postings.count))
        let size = nexa_postings_encode(postings, 129, 1, &list)
        // 9a99993f is the norm 1.2.
        let skips = "8101 9a99993f 7f000000 00000000 9a99993f 80000000 93010000 9a99993f"
        let full =
            "100001" + hex((0..<128).flatMap { [$0, 0] }) + String(repeating: "ff", count: 16)
            + String(repeating: "02", count: 128)
        #expect(hex(list[..<size]) == joined(skips + full + "000001 01 02"))
    }
}
