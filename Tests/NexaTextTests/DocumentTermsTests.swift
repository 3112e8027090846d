import NexaText
import NexaWire
import Testing

@Suite struct DocumentTermsTests {
    private let terms = DocumentTerms()

    private func collect(_ document: MessagePackValue, _ fields: [TextSchema.Field]) throws -> [String] {
        let schema = try TextSchema(language: .english, fields: fields)
        try document.encoded().withUnsafeBytes { try terms.collect($0, schema: schema) }
        return (0..<terms.count).map { "\(string(terms.term(at: $0))):\(terms.frequency(at: $0))" }
    }

    @Test func sumsWeightsOverFieldsAndArrays() throws {
        let document: MessagePackValue = [
            "title": "The cats", "other": "ignored", "parts": [["text": "cat dogs"], ["text": ["dog", 7, ["nested"], "東京"]], 3],
        ]
        let found = try collect(document, [.init(path: "title", weight: 3), .init(path: "parts.text"), .init(path: "absent")])
        #expect(found == ["cat:4", "dog:2", "京:1", "東:1", "東京:1"])
        #expect(terms.length == 8)
        #expect(try collect(["title": 5], [.init(path: "title")]).isEmpty)
        #expect(terms.length == 0)
    }

    @Test func sortsManyTermsBytewise() throws {
        let words: [String] = (0..<3000).map { (n: Int) in "\(n % 2 == 0 ? "sameprefix" : "w")\(n * 7919 % 3001)" }
        let found = try collect(["body": .string((words + words).joined(separator: " "))], [.init(path: "body")])
        #expect(found == words.sorted().map { "\($0):2" })
    }

    @Test func frequenciesSaturate() throws {
        let text = String(repeating: "x ", count: 50_000)
        #expect(try collect(["body": .string(text)], [.init(path: "body", weight: 99_999)]) == ["x:4294967295"])
        #expect(terms.length == .max)
    }

    @Test func refusesTooManyDistinctTerms() throws {
        // 520 ideographs in all pairs give 270,400 bigrams.
        let characters = (0..<520).map { String(Unicode.Scalar(0x4E00 + $0)!) }
        let text = characters.map { characters.joined(separator: $0) }.joined()
        #expect(throws: TextError("The document has more than 250000 distinct terms for the text index")) {
            try collect(["body": .string(text)], [.init(path: "body")])
        }
        #expect(try collect(["body": "next"], [.init(path: "body")]) == ["next:1"])
    }

    @Test(arguments: [
        [], [.init(path: "a..b")], [.init(path: "a"), .init(path: "a")], [.init(path: "a", weight: 0)],
        [.init(path: "a", weight: 100_000)], (0...32).map { TextSchema.Field(path: "f\($0)") },
    ])
    func refusesBadSchemas(fields: [TextSchema.Field]) {
        #expect(throws: TextError.self) { try TextSchema(language: .none, fields: fields) }
    }
}
