import NexaText
import NexaWire

func bytes(_ text: String) -> [UInt8] { [UInt8](text.utf8) }
func string(_ bytes: some Collection<UInt8>) -> String { String(decoding: bytes, as: UTF8.self) }

/// A token that owns its term. Bytes are compared, because strings are equal across normal forms.
struct Token: Equatable {
    var term: [UInt8]
    var range: Range<Int>
    var position: Int
    var kind: TextToken.Kind
}

func tokens(_ text: [UInt8], _ language: TextLanguage = .none, isPlain: Bool = false) -> [Token] {
    var tokens: [Token] = []
    text.withUnsafeBytes { text in
        TextAnalyzer(language).forEachToken(in: text, isPlain: isPlain) {
            tokens.append(Token(term: [UInt8]($0.term), range: $0.range, position: $0.position, kind: $0.kind))
        }
    }
    return tokens
}

/// The indexed terms, separated by spaces.
func terms(_ text: String, _ language: TextLanguage = .none) -> String {
    tokens(bytes(text), language).filter { $0.kind != .stopWord }.map { string($0.term) }.joined(separator: " ")
}

func query(_ text: String, _ language: TextLanguage = .english, match: TextQuery.Match = .any) throws -> TextQuery {
    let schema = try TextSchema(language: language, fields: [.init(path: "title"), .init(path: "body")])
    return try TextQuery(text, schema: schema, match: match)
}

extension TextQuery {
    func matches(value: MessagePackValue) -> Bool { value.encoded().withUnsafeBytes { matches($0) } }
    func matches(body: String) -> Bool { matches(value: ["body": .string(body)]) }
}
