import NexaDocumentModel
import NexaText
import NexaWire

/// `$text` takes its fields and analyzer from the index that has them.
extension Collection: TextSchemaSource {
    package func textSchema() throws(DocumentError) -> TextSchema {
        for case let source as any TextSchemaSource in delegatedIndexes { return try source.textSchema() }
        throw noTextSchema
    }

    package var noTextSchema: DocumentError {
        DocumentError(
            .noSuchIndex, "Collection '\(name)' has no text index: create one to search its text",
            details: [.init("collection", .string(name))])
    }
}
