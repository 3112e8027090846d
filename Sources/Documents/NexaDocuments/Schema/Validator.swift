import NexaDocumentModel
import NexaWire

/// The rules that the documents written to a collection must meet: `{"$jsonSchema": {...}}`.
/// Immutable, and shared by all writers.
package final class Validator: Sendable {
    package enum Level: String, Sendable {
        case strict
        /// A stored document that does not meet the rules may be changed freely.
        case moderate
    }

    package let definition: MessagePackValue
    package let level: Level
    private let schema: Schema

    /// Nil for the empty map. BAD_REQUEST names what is wrong or unsupported.
    package init?(_ definition: MessagePackValue, level: Level = .strict) throws(DocumentError) {
        guard let entries = definition.mapValue else { throw Self.refusal("'validator' must be a map") }
        if let other = entries.first(where: { $0.key != "$jsonSchema" }) {
            let name: String = printable(other.key.stringValue ?? "", characterCountMax: 100)
            throw Self.refusal("'\(name)' is not supported in 'validator', which must be {\"$jsonSchema\": {...}}")
        }
        guard let root = entries.first?.value else { return nil }
        self.definition = definition
        self.level = level
        schema = try SchemaCompiler.compile(root)
    }

    /// The validator in a catalog entry; nil if it has none.
    convenience init?(stored map: MessagePackValue) throws(DocumentError) {
        guard let definition = map["validator"] else { return nil }
        try self.init(definition, level: map["validation_level"]?.stringValue.flatMap(Level.init) ?? .strict)
    }

    /// The fields by which requests give it and the catalog stores it.
    package var entries: [MessagePackValue.Entry] {
        [.init("validator", definition), .init("validation_level", .string(level.rawValue))]
    }

    /// Throws BAD_REQUEST, with the `path` and the `rule` of the first violation.
    func check(_ document: DocumentView, replacing old: DocumentView?, _ budget: WriteBudget) throws(DocumentError) {
        guard let violation = try schema.firstViolation(in: document.bytes, budget) else { return }
        if level == .moderate, let old, try schema.firstViolation(in: old.bytes, budget) != nil { return }
        let (keyword, demand): (String, String) = schema.explanations[violation.rule]
        var path: String = documentPath(ofByte: violation.value - document.bytes.baseAddress!, in: document.bytes)
        if let missing = schema.missingField(of: violation) {
            path += (path.isEmpty ? "" : ".") + printable(missing, characterCountMax: 200)
        }
        throw DocumentError(
            .badRequest,
            "The document fails validation: \(path.isEmpty ? "it" : "'\(path)'") \(demand) (rule '\(keyword)')",
            details: [.init("path", .string(path)), .init("rule", .string(keyword))])
    }

    static func refusal(_ message: String) -> DocumentError {
        DocumentError(.badRequest, message, details: [.init("field", "validator")])
    }
}
