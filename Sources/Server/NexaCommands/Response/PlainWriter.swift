import NexaDocumentModel
import NexaDocuments
import NexaWire

/// The plain dialect: a response is the result itself. `ResponseWriter` documents the members.
enum PlainWriter {
    static var shape: DocumentShape { .plain }
    static var needsCollection: Bool { false }
    static var limitsDocumentSize: Bool { true }
    static var sendsDuplicateFrames: Bool { true }

    static func beginMap(fieldCount: Int, _ output: OutputBytes) {
        output.writeMapHeader(fieldCount)
    }

    @inline(__always)
    static func beginArray(_ key: StaticString, isPage: Bool, _ output: OutputBytes) {
        guard isPage else { return }
        output.writeMapHeader(2)
        output.writeString(key)
    }

    @inline(__always)
    static func writeStored(_ result: WriteResult, shape: DocumentShape, _ output: OutputBytes) {
        result.document.append(to: output, shape: shape)
    }

    static func writeDeleted(_ key: Bytes, _ output: OutputBytes) {
        output.writeMapHeader(2)
        output.writeString("id")
        output.writeID(key: key)
        output.writeString("deleted")
        output.writeBool(true)
    }

    static func beginBatch(_ result: BatchResult, extraFieldCount: Int, _ output: OutputBytes) {
        output.writeMapHeader(2 + extraFieldCount)
        output.writeString("ids")
        result.keys.encode(into: output)
        output.writeString("count")
        output.writeInt(result.count)
    }

    static func beginSearchResult(_ key: Bytes, score: Double, _ output: OutputBytes) {
        output.writeMapHeader(3)
        output.writeString("id")
        output.writeID(key: key)
        output.writeString("score")
        output.writeDouble(score)
        output.writeString("document")
    }

    /// Stands in for a document that exceeds the frame limit.
    static func writeID(of document: DocumentView, shape: DocumentShape, _ output: OutputBytes) {
        let names: [StaticString] = shape.contains(.addsID) && !document.flags.contains(.ownID) ? ["id", "_id"] : ["_id"]
        output.writeMapHeader(names.count)
        for name in names {
            output.writeString(name)
            output.writeID(key: document.key)
        }
    }
}
