import NexaTestKit
import NexaText
import NexaWire
import Testing

@Suite struct HighlightTests {
    private func highlights(_ text: String, _ document: MessagePackValue, count: Int = 3, length: Int = 160) throws
        -> [TextHighlight]
    {
        let parsed = try query(text)
        return document.encoded().withUnsafeBytes {
            parsed.highlights(in: $0, options: .init(fragmentCount: count, fragmentLength: length))
        }
    }

    /// The fragment with brackets around its matches.
    private func marked(_ highlight: TextHighlight) -> String {
        var scalars = Array(highlight.text.unicodeScalars)
        for match in highlight.matches.reversed() {
            scalars.insert("]", at: match.upperBound)
            scalars.insert("[", at: match.lowerBound)
        }
        return String(String.UnicodeScalarView(scalars))
    }

    @Test(arguments: [
        ("run -dog", "<b>Running</b> dogs", "<b>[Running]</b> dogs"),
        (#""state of the art" data*"#, "art: state of the art databases", "art: [state of the art] [databases]"),
        ("invoice", "see invoice.pdf", "see [invoice].pdf"), ("invoice.pdf pdf", "invoice.pdf a.pdf", "[invoice.pdf] a.[pdf]"),
        (#""of line""#, "end of line.Next", "end [of line].Next"), (#""see a.pdf""#, "see a.pdf now", "[see a.pdf] now"),
        ("東京都", "在東京都内", "在[東京都]内"), (#""東京都""#, "東京と東京都", "東京と[東京都]"),
    ])
    func marksWordsPrefixesAndWholePhrases(text: String, body: String, expected: String) throws {
        #expect(try highlights(text, ["body": .string(body)]).map(marked) == [expected])
    }

    @Test func givesOffsetsInCodePointsAndUTF16() throws {
        let found = try highlights("cafe", ["title": "🙂 café", "body": ["tea", "cafe"]])
        #expect(found.map(\.path) == ["title", "body"])
        #expect(found.map(\.matches) == [[2..<6], [0..<4]])
        #expect(found.map(\.matchesUTF16) == [[3..<7], [0..<4]])
    }

    @Test func prefersTheFragmentWithMostDistinctWords() throws {
        let filler = String(repeating: "lorem ", count: 20)
        let body: MessagePackValue = ["body": .string("cat cat cat \(filler)cat dog \(filler)")]
        #expect(try highlights("cat dog", body, count: 1, length: 22).map(marked) == ["lorem [cat] [dog] lorem"])
    }

    @Test func fragmentsAreBoundedSubstringsWithOrderedMatches() throws {
        var generator = SeededGenerator(seed: 11)
        let pieces = ["cat ", "dog ", "京", "東", "🙂", " ", ".", "é", String(repeating: "cat", count: 9)]
        for _ in 0..<200 {
            let body = (0..<40).map { _ in pieces.randomElement(using: &generator)! }.joined()
            let found = try highlights(#"cat* 東京 京東 "dog cat dog""#, ["body": .string(body + " cat")], length: 20)
            #expect((1...3).contains(found.count))
            for highlight in found {
                let ends =
                    [-1] + highlight.matches.flatMap { [$0.lowerBound, $0.upperBound] } + [
                        highlight.text.unicodeScalars.count + 1
                    ]
                #expect(zip(ends, ends.dropFirst()).allSatisfy { $0 < $1 }, "\(highlight)")
                #expect(highlight.text.unicodeScalars.count <= 20 && (body + " cat").contains(highlight.text))
            }
        }
    }
}
