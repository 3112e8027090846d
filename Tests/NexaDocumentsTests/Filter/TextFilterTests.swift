import NexaDocumentModel
import NexaText
import NexaWire
import Testing

/// `$text` as the filter compiler sees it, without an index.
struct TextFilterTests {
    private static let cat: MessagePackValue = ["$search": "cats"]

    private func compile(_ filter: MessagePackValue) throws -> CompiledFilter {
        let schema = try TextSchema(language: .english, fields: [.init(path: "body")])
        return try withBytes(filter) { try CompiledFilter.compile($0, shape: [], text: schema) }
    }

    private func matches(_ filter: MessagePackValue, _ document: MessagePackValue) throws -> Bool {
        let compiled = try compile(filter)
        return withBytes(document) { compiled.matches($0) }
    }

    @Test func combinesWithOtherConditions() throws {
        #expect(try matches(["$text": Self.cat, "n": 1], ["body": "A Cat", "n": 1]))
        #expect(try !matches(["$text": Self.cat, "n": 1], ["body": "A Cat", "n": 2]))
        #expect(try !matches(["$text": Self.cat, "n": 1], ["title": "A Cat", "n": 1]))
        #expect(try matches(["$or": [["$text": Self.cat], ["n": 1]]], ["n": 1]))
        #expect(try compile(["$and": [["$text": Self.cat]]]).text?.isRequired == true)
        #expect(try compile(["$or": [["$text": Self.cat], ["n": 1]]]).text?.isRequired == false)
        #expect(try compile(["$nor": [["n": 1]], "$text": Self.cat]).text?.isRequired == true)
    }

    @Test func acceptsTheLanguageOfTheIndex() throws {
        #expect(try matches(["$text": ["$search": "cat", "$language": "en", "$caseSensitive": false]], ["body": "CATS"]))
    }

    @Test(
        arguments: [
            (["$text": "cat"], "'$search'"), (["$text": ["$search": 1]], "'$search'"),
            (["$text": ["$search": "a", "$caseSensitive": true]], "'$caseSensitive'"),
            (["$text": ["$search": "a", "$diacriticSensitive": 0]], "'$diacriticSensitive'"),
            (["$text": ["$search": "a", "$language": "klingon"]], "'klingon'"), (["$text": ["$search": "a", "$x": 1]], "'$x'"),
            (["$text": ["$search": "a", "$language": "none"]], "'$language' is 'none'"),
            (["$text": ["$search": .string(String(repeating: "a", count: 9000))]], "8192"),
            (["$nor": [["$and": [["$text": cat]]]]], "'$nor'"), (["a": ["$elemMatch": ["$text": cat]]], "'$elemMatch'"),
            (["a": ["$not": ["$text": cat]]], "top-level"), (["$text": cat, "$and": [["$text": cat]]], "only once"),
        ] as [(MessagePackValue, String)])
    func refusesByName(filter: MessagePackValue, cause: String) throws {
        let error = try #require(errorOf { _ = try compile(filter) })
        #expect(error.code == .badFilter)
        #expect(error.message.contains("'$text'") && error.message.contains(cause), "\(error.message)")
    }

    /// Partial indexes and the conditions of updates compile their filters like this.
    @Test func isRefusedWithoutACollection() {
        let error = errorOf { _ = try withBytes(["$text": Self.cat]) { try CompiledFilter.compile($0) } }
        #expect(error?.message.contains("is allowed only in") == true)
    }
}
