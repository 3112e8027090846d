import NexaDocumentModel
import NexaDocuments
import NexaWire

/// The envelope dialect: a response is a map of the database, the collection and the result.
/// `ResponseWriter` documents the members.
enum EnvelopeWriter {
    static var shape: DocumentShape { .envelope }
    static var needsCollection: Bool { true }
    static var limitsDocumentSize: Bool { false }
    static var sendsDuplicateFrames: Bool { false }

    static func beginMap(fieldCount: Int, _ names: CollectionNames, _ output: OutputBytes) {
        output.writeMapHeader(2 + fieldCount)
        output.writeString("database")
        output.writeString(names.database)
        output.writeString("collection")
        output.writeString(names.collection)
    }

    static func beginArray(_ key: StaticString, isPage: Bool, _ names: CollectionNames, _ output: OutputBytes) {
        beginMap(fieldCount: isPage ? 3 : 2, names, output)
        output.writeString(key)
    }

    static func endArray(count: Int, _ output: OutputBytes) {
        output.writeString("count")
        output.writeInt(count)
    }

    static func beginDocument(in collection: Collection, _ output: OutputBytes) {
        beginMap(fieldCount: 1, collection.names, output)
        output.writeString("document")
    }

    static func writeStored(_ key: Bytes, in collection: Collection, _ message: StaticString, _ output: OutputBytes) {
        beginMap(fieldCount: 2, collection.names, output)
        output.writeString("document_id")
        output.writeID(key: key)
        output.writeString("message")
        output.writeString(message)
    }

    static func writeDeleted(_ key: Bytes, from collection: Collection, _ output: OutputBytes) {
        writeStored(key, in: collection, "Document deleted", output)
    }

    static func beginBatch(_ result: BatchResult, extraFieldCount: Int, _ names: CollectionNames, _ output: OutputBytes) {
        beginMap(fieldCount: 3 + extraFieldCount, names, output)
        output.writeString("document_ids")
        result.keys.encode(into: output)
        output.writeString("count")
        output.writeInt(result.count)
        output.writeString("message")
        output.writeString("Inserted \(result.count) documents")
    }

    static func beginSearchResult(_ key: Bytes, score: Double, _ output: OutputBytes) {
        output.writeMapHeader(3)
        output.writeString("document_id")
        output.writeID(key: key)
        output.writeString("similarity")
        output.writeDouble(score)
        output.writeString("document")
    }
}
