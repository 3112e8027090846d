/// DISTINCT: the unique values of a field.

import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaWire

extension Executor {
    func distinct(_ call: inout Call, _ session: Session, _ output: OutputBytes) throws(DocumentError) -> Outcome {
        try requireSpareTime()
        guard let field = try fields.text(.field) else {
            throw DocumentError(.badRequest, "Missing 'collection' or 'field' field", details: [.init("field", "field")])
        }
        var spec = DistinctSpec(field: field)
        if let filter = try fields.mapBytes(.filters) { spec.filter = filter }
        spec.collation = try fields.collation()
        spec.limit = try fields.count(.limit)
        spec.shape = session.shape
        spec.hint = try fields.text(.hint).map { String(decoding: $0, as: UTF8.self) }
        spec.atLeast = try readPosition(&call)
        spec.deadline = try fields.deadline(of: call, node)
        spec.resultByteCountMax = node.limits.frameByteCountMax
        guard let collection = try collection(session, create: false, missing: "Missing 'collection' or 'field' field") else {
            return try respondEmpty(spec.filter, call, session, output)
        }
        if !mayBlock, collection.indexes.isEmpty { throw .wouldBlock }
        spec.mayBlock = mayBlock
        let query = try worker.makeDistinct(collection, spec)
        return try start(LongWork(.distinct(query, collection: collection)), query, &call, session, output)
    }

    func respondToDistinct(
        _ query: DistinctQuery, _ collection: Collection, _ call: Call, _ session: Session, _ output: OutputBytes
    ) throws(DocumentError) {
        let mark = begin(.success, call, lsn: query.lsn, output)
        session.writer.beginMap(fieldCount: 2, collection.names, output)
        output.writeString("values")
        try query.appendValues(to: output)
        output.writeString("count")
        output.writeInt(query.valueCount)
        try checkSize(mark, output)
        end(mark, session, output)
    }
}
