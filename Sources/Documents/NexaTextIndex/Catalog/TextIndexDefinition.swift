import NexaDocumentModel
import NexaDocuments
import NexaText
import NexaWire

/// The immutable definition of a text index.
package struct TextIndexDefinition: Sendable, Equatable {
    package let name: String
    package private(set) var schema: TextSchema

    /// The default name is MongoDB's: `title_text_body_text`.
    package init(schema: TextSchema, name: String? = nil) throws(DocumentError) {
        self.name = try IndexDefinition.name(name, derivedFrom: schema.fields.map { $0.path + "_text" }.joined(separator: "_"))
        self.schema = schema
    }

    /// Parses the MessagePack fields `keys` and `text` of CREATE_INDEX. Throws BAD_REQUEST.
    package init(keys: UnsafeRawBufferPointer, text: UnsafeRawBufferPointer, name: String? = nil) throws(DocumentError) {
        try self.init(
            keys: (try? MessagePackValue(decoding: keys)) ?? .null,
            text: text.isNullOrMissing ? .map([]) : (try? MessagePackValue(decoding: text)) ?? .null, name: name)
    }

    package init(keys: MessagePackValue, text: MessagePackValue, name: String? = nil) throws(DocumentError) {
        let paths: [String] = try Self.paths(keys)
        guard case .map(let options) = text else { throw Self.refusal("text", "'text' must be {language?, weights?}") }
        var language: String = TextLanguage.english.rawValue
        var weights: [String: Int] = [:]
        for option: MessagePackValue.Entry in options {
            switch (option.key.stringValue, option.value) {
            case ("language", .string(let name)): language = name
            case ("weights", .map(let entries)): weights = try Self.weights(entries, of: paths)
            case ("language", .null), ("weights", .null): break
            default: throw Self.refusal("text", "'text' takes only 'language', a string, and 'weights', {field: integer}")
            }
        }
        let fields: [TextSchema.Field] = paths.map { TextSchema.Field(path: $0, weight: weights[$0] ?? 1) }
        let schema: TextSchema
        do throws(TextError) { schema = try TextSchema(language: .named(language), fields: fields) } catch {
            throw Self.refusal("text", error.message)
        }
        try self.init(schema: schema, name: name)
    }

    package func with(_ version: TextAnalyzer.Version) -> TextIndexDefinition {
        var definition = self
        definition.schema = schema.with(version)
        return definition
    }

    /// Ignores the analyzer's version, and the order of the fields, as MongoDB does. It lists them sorted,
    /// so a migrated index may have another order than the program that declares it.
    func isEquivalent(to other: TextIndexDefinition) -> Bool {
        name == other.name && schema.language == other.schema.language
            && schema.fields.sorted { $0.path < $1.path } == other.schema.fields.sorted { $0.path < $1.path }
    }

    /// `name`, `keys` and `text`, as the catalog stores them and CREATE_INDEX accepts them.
    package var entries: [MessagePackValue.Entry] {
        let weights: [MessagePackValue.Entry] = schema.fields.map { .init($0.path, .int(Int64($0.weight))) }
        return [
            .init("name", .string(name)), .init("keys", .array(schema.fields.map { .array([.string($0.path), .int(1)]) })),
            .init("text", .map([.init("language", .string(schema.language.rawValue)), .init("weights", .map(weights))])),
        ]
    }

    private static func paths(_ keys: MessagePackValue) throws(DocumentError) -> [String] {
        func path(_ field: MessagePackValue, _ kind: MessagePackValue) -> String? {
            kind.intValue == 1 || kind.stringValue == "text" ? field.stringValue : nil
        }
        let found: [String?] =
            switch keys {
            case .map(let entries): entries.map { path($0.key, $0.value) }
            case .array(let items):
                items.map { if case .array(let pair) = $0, pair.count == 2 { path(pair[0], pair[1]) } else { $0.stringValue } }
            default: [keys.stringValue]
            }
        let paths: [String] = found.compactMap { $0 }
        guard paths.count == found.count else {
            throw refusal("keys", "'keys' of a text index must be a field name, an array of them, or {field: \"text\"}")
        }
        guard !paths.contains(where: { $0.hasSuffix("$**") }) else {
            throw refusal("keys", "A text index does not support the wildcard '$**': name its fields")
        }
        return paths
    }

    private static func weights(_ entries: [MessagePackValue.Entry], of paths: [String]) throws(DocumentError) -> [String: Int] {
        var weights: [String: Int] = [:]
        for entry: MessagePackValue.Entry in entries {
            guard let path: String = entry.key.stringValue, paths.contains(path) else {
                throw refusal("text", "'weights' names a field that is not in 'keys'")
            }
            // The schema refuses 0, naming the range.
            weights[path] = entry.value.doubleValue.flatMap(Int.init(exactly:)) ?? 0
        }
        return weights
    }

    private static func refusal(_ field: String, _ message: String) -> DocumentError {
        DocumentError(.badRequest, message, details: [.init("field", .string(field))])
    }
}
