/// BUILD_HNSW_INDEX for legacy clients: counts the vectors. It builds no index, so their searches
/// stay exact.

import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaVectorIndex
import NexaWire

struct BuildHNSWIndexCommand: RequestHandler {
    let executor: Executor

    func buildVectorIndex(_ call: inout Call, _ session: Session) throws(DocumentError) -> Outcome {
        let position = try readPosition(&call)
        guard let collection = try collection(call, session, create: false, missing: "Missing 'collection' field") else {
            throw VectorCount.noVectors(fields.requestedNames(session).collection)
        }
        let deadline = try fields.deadline(of: call, policy)
        let filterBytes = VectorKeyScan.filter
        let cursor = try filterBytes.span.withUnsafeBytes { filter throws(DocumentError) in
            var spec = QuerySpec()
            spec.filter = filter
            spec.atLeast = position
            spec.deadline = deadline
            return try worker.makeCount(collection, spec, transaction: nil)
        }
        return .continuing(VectorCount(cursor: cursor, collection: collection))
    }
}

private struct VectorCount: LongOperation {
    let cursor: QueryCursor
    let collection: Collection

    static func noVectors(_ collection: String) -> DocumentError {
        DocumentError(.badRequest, "No vectors found in collection '\(collection)'")
    }

    func step(_ slice: inout OperationSlice) throws(DocumentError) -> OperationStep {
        guard try cursor.next(into: slice.output, budget: slice.budget).outcome == .done else { return .paused }
        guard cursor.matchedCount > 0 else { throw Self.noVectors(collection.name) }
        let isIndexed = collection.vectorIndex { $0.definition.field == "vector" }?.current != nil
        let message =
            "\(cursor.matchedCount) vectors are \(isIndexed ? "indexed" : "searched exactly; CREATE_INDEX makes an index")"
        let fields: [MessagePackValue.Entry] = [
            .init("status", "success"), .init("collection", .string(collection.name)),
            .init("database", .string(collection.database)),
            .init("num_vectors", .int(Int64(cursor.matchedCount))), .init("message", .string(message)),
        ]
        return slice.respond(fields, at: cursor.lsn)
    }

    func report(to status: inout RunningOperation.Status) { cursor.report(to: &status, resultCount: cursor.matchedCount) }
    func releaseIterators() { cursor.park() }
}
