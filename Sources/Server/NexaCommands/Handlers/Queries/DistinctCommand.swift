/// DISTINCT: the unique values of a field.

import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaWire

struct DistinctCommand: RequestHandler {
    let executor: Executor

    func distinct(_ call: inout Call, _ session: Session, _ output: OutputBytes) throws(DocumentError) -> Outcome {
        try requireSpareTime(call)
        guard let field = try fields.text(.field) else {
            throw DocumentError(.badRequest, "Missing 'collection' or 'field' field", details: [.init("field", "field")])
        }
        var spec = DistinctSpec(field: field)
        if let filter = try fields.mapBytes(.filters) { spec.filter = filter }
        spec.collation = try fields.collation()
        spec.limit = try fields.count(.limit)
        spec.shape = session.dialect.shape
        spec.hint = try fields.text(.hint).map { String(decoding: $0, as: UTF8.self) }
        spec.atLeast = try readPosition(&call)
        spec.deadline = try fields.deadline(of: call, policy)
        spec.resultByteCountMax = policy.frameByteCountMax
        guard let collection = try collection(call, session, create: false, missing: "Missing 'collection' or 'field' field")
        else {
            return try QueryCommand(executor: executor).respondEmpty(spec.filter, call, output)
        }
        if !mayBlock, collection.secondaryIndexes.isEmpty { throw .mustOffload }
        spec.mayBlock = mayBlock
        let query = try worker.makeDistinct(collection, spec, transaction: call.transaction)
        return try start(Distinct(query: query), query, call, session, output)
    }
}

private struct Distinct: LongOperation {
    let query: DistinctQuery

    func step(_ slice: inout OperationSlice) throws(DocumentError) -> OperationStep {
        guard try query.step(budget: slice.budget) == .done else { return .paused }
        let (executor, output) = (slice.executor, slice.output)
        let mark = executor.begin(.success, slice.call, lsn: query.lsn, output)
        output.writeMapHeader(2)
        output.writeString("values")
        try query.appendValues(to: output)
        output.writeString("count")
        output.writeInt(query.valueCount)
        try executor.checkSize(mark, output)
        executor.end(mark, slice.session, output)
        return .responded(hold: query.lsn)
    }

    func report(to status: inout RunningOperation.Status) {
        (status.examinedCount, status.entryCount, status.neededCount) = (query.scannedCount, query.entryCount, query.matchedCount)
        (status.resultCount, status.plan) = (query.valueCount, query.plan)
    }

    func releaseIterators() { query.park() }
}
