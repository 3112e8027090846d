/// SPLIT_POINTS: key ranges for a parallel scan. It runs in the work pool.

import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaSystem
import NexaWire

struct SplitPointsCommand: RequestHandler {
    let executor: Executor

    private static let rangeCountMax: Int64 = 4096

    func splitPoints(
        _ call: inout Call, _ payload: Bytes, _ session: Session, _ output: OutputBytes
    ) throws(DocumentError) -> Outcome {
        var count: Int64?
        fields.eachOther(in: payload) { name, value in
            var reader = MessagePackReader(value)
            if name.isEqual(to: "count") { count = try? reader.readInt64() }
        }
        guard let count, (1...Self.rangeCountMax).contains(count) else {
            throw DocumentError(
                .badRequest, "'count' must be an integer from 1 to \(Self.rangeCountMax)", details: [.init("field", "count")])
        }
        let lsn: LSN = try readPosition(&call)
        var points: [DocumentKey] = []
        if let collection = try collection(call, session, create: false, missing: "Missing 'collection' field") {
            points = try worker.splitPoints(
                of: collection, rangeCount: Int(count), at: lsn, deadline: try fields.deadline(of: call, policy))
        }
        return respond(Reply(["points": .array(points.map(\.value))], at: lsn, hold: lsn), call, session, output)
    }
}
