/// AGGREGATE: a pipeline over a collection. Its response has the form of a QUERY's.

import NexaAggregation
import NexaDocumentModel
import NexaDocuments
import NexaWire

struct AggregateCommand: RequestHandler {
    let executor: Executor

    func aggregateSpec(_ call: Call, _ payload: Bytes, _ session: Session) throws(DocumentError) -> AggregateSpec {
        guard let pipeline = try RequestFields.reading({ () throws(WireError) in try fields.array(.pipeline) }) else {
            throw DocumentError(
                .badRequest, "Missing 'collection' or 'pipeline' field", details: [.init("field", "pipeline")])
        }
        var spec = AggregateSpec(pipeline: pipeline)
        spec.collation = try fields.collation()
        spec.anyOrder = try fields.anyOrder(payload, of: call.type)
        spec.transaction = call.transaction
        spec.shape = session.dialect.shape
        spec.hint = try fields.text(.hint).map { String(decoding: $0, as: UTF8.self) }
        spec.deadline = try fields.deadline(of: call, policy)
        spec.database = fields.requestedNames(session).database
        if !session.isUnlimited {
            let access = PipelineAccess(call.type, session.principal)
            spec.authorize = access.authorize
            if mayBlock { executor.pipelineAccess = access }
        }
        return spec
    }

    /// Takes the statement's snapshot, finds the collection in it, and begins a leading search.
    func openInput(of spec: inout AggregateSpec, _ call: Call, _ session: Session, missing: StaticString) throws(DocumentError)
        -> Collection?
    {
        var found = try collection(call, session, create: false, missing: missing)
        try spec.takeSnapshot(worker)
        if let catalog = spec.snapshot?.catalog {
            found = catalog.collection(database: spec.database, name: fields.requestedNames(session).collection)
        }
        spec.input = try TextSearchCommand(executor: executor).searchInput(for: spec, in: found, call, session)
        return found
    }

    func aggregate(_ call: inout Call, _ payload: Bytes, _ session: Session, _ output: OutputBytes) throws(DocumentError)
        -> Outcome
    {
        var spec: AggregateSpec = try aggregateSpec(call, payload, session)
        if !mayBlock, try spec.needsPool { throw .mustOffload }
        try requireSpareTime(call)
        (spec.atLeast, spec.mayBlock) = (try readPosition(&call), mayBlock)
        let mode = try fields.streamMode(session)
        if QueryCommand(executor: executor).isTimedByChunk(mode) { spec.deadline = nil }
        let batchSize = try fields.batchSize()
        let found = try openInput(of: &spec, call, session, missing: "Missing 'collection' or 'pipeline' field")
        if !mayBlock, mode == .always || found?.secondaryIndexes.isEmpty != false { throw .mustOffload }
        let names = fields.requestedNames(session)
        allowHelpers(call)
        let cursor = try worker.makeAggregation(found, spec)
        // For a collection that does not exist, the response still has the names from the request.
        let collection = found ?? .dropped(database: names.database, name: names.collection)
        return try start(
            QueryCommand(executor: executor).makeStream(cursor, mode, batchSize: batchSize, of: collection), cursor, call,
            session, output)
    }
}
