// `{$text: {$search, $language?, $caseSensitive?, $diacriticSensitive?}}`.
//
// The condition is evaluated on the document with the analyzer and fields of the collection's text
// index, so it holds under any plan, and while the index is being built.

import CSupport
import NexaText
import NexaWire

/// Supplies the schema of the text index that `$text` refers to.
package protocol TextSchemaSource: Sendable {
    /// Throws if there is no text index.
    func textSchema() throws(DocumentError) -> TextSchema
}

extension TextSchema: TextSchemaSource {
    package func textSchema() -> TextSchema { self }
}

/// The `$text` of a filter.
package struct TextCondition: Sendable {
    package let query: TextQuery
    /// Every match of the filter satisfies it: it is not in a branch of `$or`.
    package let isRequired: Bool
}

extension FilterCompiler {
    mutating func compileText(
        _ name: UnsafeRawBufferPointer, _ operand: UnsafeRawBufferPointer, isRequired: Bool
    ) throws(DocumentError) {
        guard searches.count == 0 else { throw refuse(name, "cannot be used inside '$elemMatch'") }
        guard norCount == 0 else { throw refuse(name, "cannot be used inside '$nor': exclude words with '-' in '$search'") }
        guard program.text == nil else { throw refuse(name, "may occur only once in a filter") }
        guard let source = subject.text else {
            throw refuse(name, "is allowed only in the filter of a read or write, and in a $match that is the first stage")
        }
        let (search, language) = try textOptions(name, operand)
        let schema = try source.textSchema()
        do throws(TextError) {
            if let language { try schema.checkQueryLanguage(language) }
            program.text = TextCondition(query: try TextQuery(search, schema: schema), isRequired: isRequired)
        } catch {
            throw refuse(name, "is not valid. \(error.message)")
        }
        end(begin(NEXA_FILTER_TEXT))
    }

    private func textOptions(
        _ name: UnsafeRawBufferPointer, _ operand: UnsafeRawBufferPointer
    ) throws(DocumentError) -> (search: UnsafeRawBufferPointer, language: String?) {
        var reader = MessagePackReader(operand)
        var search: UnsafeRawBufferPointer?
        var language: String?
        for _ in 0..<(reader.nextKind == .map ? try mapHeader(&reader) : 0) {
            let option = text(try key(&reader))
            let value = try value(&reader)
            switch option {
            case "$search": search = value.textBytes
            case "$language":
                guard let given = value.textBytes else { throw refuse(name, "needs a string for '$language'") }
                language = text(given)
            case "$caseSensitive", "$diacriticSensitive":
                guard value.kind == .bool, !Self.isTrue(value) else {
                    throw refuse(name, "supports '\(option)' only as false: add a '$regex' condition for an exact spelling")
                }
            default: throw refuse(name, "has no option '\(option)'")
            }
        }
        guard let search else { throw refuse(name, "needs an object with a string '$search'") }
        return (search, language)
    }
}
