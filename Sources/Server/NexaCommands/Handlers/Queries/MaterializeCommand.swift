/// MATERIALIZE: a pipeline that writes its rows to a collection, in slices in the work pool.

import NexaAggregation
import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaReplication
import NexaStorage
import NexaWire

struct MaterializeCommand: RequestHandler {
    let executor: Executor

    func materialize(_ call: inout Call, _ payload: Bytes, _ session: Session) throws(DocumentError) -> Outcome {
        try call.applyWriteConcern(fields, policy)
        var spec: AggregateSpec = try AggregateCommand(executor: executor).aggregateSpec(call, payload, session)
        spec.atLeast = engine.appliedLSN
        let found = try AggregateCommand(executor: executor).openInput(
            of: &spec, call, session, missing: "Missing 'collection' field")
        let work: Materialization = try Materialization(worker, found, spec, writeOptions(call, session))
        return .continuing(work)
    }
}

extension Materialization: LongOperation {
    var isRestartable: Bool { !hasBegun }

    func step(_ slice: inout OperationSlice) throws(DocumentError) -> OperationStep {
        let (executor, budget) = (slice.executor, slice.budget)
        guard try slice.admitting({ () throws(DocumentError) in try step(executor.worker, budget: budget) })
        else {
            return .paused
        }
        let fields: [MessagePackValue.Entry] = [
            .init("database", .string(target.database)), .init("collection", .string(target.collection)),
            .init("count", .int(Int64(count))),
        ]
        _ = slice.respond(fields, at: lsn)
        return .responded(hold: lsn, commitCount: 1)
    }

    func report(to status: inout RunningOperation.Status) {
        (status.examinedCount, status.resultCount, status.neededCount) = (rows.scannedCount, count, rows.neededCount)
        (status.entryCount, status.retainsKeyOrder) = (rows.entryCount, rows.retainsKeyOrder)
        if status.plan == nil { status.plan = rows.searchPlan }
    }

    func releaseIterators() { rows.park() }
}
