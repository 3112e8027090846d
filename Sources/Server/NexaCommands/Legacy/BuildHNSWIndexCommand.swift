/// BUILD_HNSW_INDEX for legacy clients: counts the vectors. It builds no index, so their searches
/// stay exact.

import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaWire

extension Executor {
    func buildVectorIndex(_ call: inout Call, _ session: Session) throws(DocumentError) -> Outcome {
        let position = try readPosition(&call)
        guard let collection = try collection(session, create: false, missing: "Missing 'collection' field") else {
            throw Self.noVectors(fields.requestedNames(session).collection)
        }
        let deadline = try fields.deadline(of: call, node)
        let filterBytes = VectorKeyScan.filter
        let cursor = try filterBytes.span.withUnsafeBytes { filter throws(DocumentError) in
            var spec = QuerySpec()
            spec.filter = filter
            spec.atLeast = position
            spec.deadline = deadline
            return try worker.makeCount(collection, spec)
        }
        return .work(LongWork(.vectorIndex(cursor, collection: collection)))
    }

    private static let field = Array("vector".utf8)

    private static func vectorIndex(of collection: Collection) -> VectorIndex? {
        collection.vectorIndexes.first { $0.definition.path.text == field }
    }

    func respondToBuildIndex(
        _ cursor: QueryCursor, _ collection: Collection, _ call: Call, _ session: Session, _ output: OutputBytes
    ) throws(DocumentError) {
        guard cursor.matchedCount > 0 else { throw Self.noVectors(collection.name) }
        let isIndexed = Self.vectorIndex(of: collection)?.current != nil
        let mark = begin(.success, call, lsn: cursor.lsn, output)
        MessagePackValue.map([
            .init("status", "success"), .init("collection", .string(collection.name)),
            .init("database", .string(collection.database)),
            .init("num_vectors", .int(Int64(cursor.matchedCount))),
            .init(
                "message",
                .string(
                    "\(cursor.matchedCount) vectors are \(isIndexed ? "indexed" : "searched exactly; CREATE_INDEX makes an index")"
                )),
        ]).encode(into: output)
        end(mark, session, output)
    }

    private static func noVectors(_ collection: String) -> DocumentError {
        DocumentError(.badRequest, "No vectors found in collection '\(collection)'")
    }
}
