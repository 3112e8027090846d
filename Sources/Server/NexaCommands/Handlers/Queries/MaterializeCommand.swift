/// MATERIALIZE: a pipeline that writes its rows to a collection, in slices in the work pool.

import NexaAggregation
import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaReplication
import NexaStorage
import NexaWire

extension Executor {
    func materialize(_ call: inout Call, _ session: Session) throws(DocumentError) -> Outcome {
        try call.applyWriteConcern(fields, node)
        var spec: AggregateSpec = try aggregateSpec(call, session)
        spec.atLeast = engine.appliedLSN
        let found = try openInput(of: &spec, session, missing: "Missing 'collection' field")
        let work: Materialization = try Materialization(worker, found, spec, writeOptions(call, session))
        if work.isReplacing { try replicationState.requireCurrentFormats(for: "$out") }
        return .work(LongWork(.materialize(work)))
    }

    func step(
        _ work: Materialization, _ budget: StepBudget, _ call: inout Call, _ session: Session, _ output: OutputBytes
    ) throws(DocumentError) -> LongWork.Step {
        do throws(DocumentError) {
            if replicationState.isClosed { try admitter.admitWrite(&call) }
            guard try work.step(worker, budget: budget) else { return .paused }
        } catch {
            throw error.code == .readOnly ? admitter.refusedAsReadOnly(error, &call) : error
        }
        let mark = begin(.success, call, lsn: work.lsn, output)
        output.writeMapHeader(3)
        for (name, value) in [("database", work.target.database), ("collection", work.target.collection)] {
            output.writeString(name)
            output.writeString(value)
        }
        output.writeString("count")
        output.writeInt(work.count)
        end(mark, session, output)
        return .responded(hold: work.lsn, commitCount: 1)
    }
}
