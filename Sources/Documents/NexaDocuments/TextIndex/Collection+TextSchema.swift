import NexaDocumentModel
import NexaText

extension Collection: TextSchemaSource {
    package func textSchema() throws(DocumentError) -> TextSchema { try requireTextIndex().definition.schema }
}
