/// COUNT. Without a filter it reads the collection's document counter; otherwise it scans.

import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaSystem
import NexaWire

struct CountCommand: RequestHandler {
    let executor: Executor

    func count(_ call: inout Call, _ session: Session, _ output: OutputBytes) throws(DocumentError) -> Outcome {
        let countsAll = try asksForAll()
        if !countsAll { try requireSpareTime(call) }
        var spec = try QueryCommand(executor: executor).querySpec(&call, session)
        guard let collection = try collection(call, session, create: false, missing: "Missing 'collection' field") else {
            return try QueryCommand(executor: executor).respondEmpty(spec.filter, call, output)
        }
        try fields.checkHint(collection)
        let window = CountWindow(spec)
        spec.skip = 0
        // The kept count of documents may be newer than what a follower shows.
        if countsAll,
            let (count, lsn) =
                collection.hasTTL && call.transaction == nil
                ? try worker.unexpiredCount(collection, atLeast: spec.atLeast, mayBlock: mayBlock)
                : worker.documentCount(collection, at: spec.atLeast, transaction: call.transaction),
            lsn <= engine.shownLSN
        {
            respondToCount(window.apply(to: count), at: lsn, call, session, output)
            return .responded(hold: lsn, commitCount: 0)
        }
        if !mayBlock, countsAll || collection.secondaryIndexes.isEmpty { throw .mustOffload }
        spec.mayBlock = mayBlock
        let cursor = try worker.makeCount(collection, spec, transaction: call.transaction)
        let counting = Counting(cursor: cursor, window: window, advice: ScanAdvice(cursor, spec, collection))
        return try start(counting, cursor, call, session, output)
    }

    /// Whether the COUNT has no filter, projection or sort.
    private func asksForAll() throws(DocumentError) -> Bool {
        if fields.raw(.projection) != nil || fields.raw(.sort) != nil { return false }
        guard let filter = try fields.mapBytes(.filters) else { return true }
        return filter.count == 1
    }

    fileprivate func respondToCount(_ count: Int, at lsn: LSN, _ call: Call, _ session: Session, _ output: OutputBytes) {
        let mark = begin(.success, call, lsn: lsn, output)
        output.writeMapHeader(1)
        output.writeString("count")
        output.writeInt(count)
        end(mark, session, output)
    }
}

/// The `skip` and `limit` of a COUNT, which then counts what a QUERY with them returns.
private struct CountWindow {
    private let skip: Int
    private let limit: Int

    init(_ spec: QuerySpec) { (skip, limit) = (spec.skip, spec.limit ?? .max) }

    func apply(to matchCount: Int) -> Int { min(limit, max(0, matchCount - skip)) }
}

private struct Counting: LongOperation {
    let cursor: QueryCursor
    let window: CountWindow
    let advice: ScanAdvice

    func step(_ slice: inout OperationSlice) throws(DocumentError) -> OperationStep {
        // A count appends no rows.
        guard try cursor.next(into: slice.output, budget: slice.budget).outcome == .done else { return .paused }
        advice.log(found: cursor.matchedCount, slice.executor.telemetry.indexAdvisor)
        CountCommand(executor: slice.executor).respondToCount(
            window.apply(to: cursor.matchedCount), at: cursor.lsn, slice.call, slice.session, slice.output)
        return .responded(hold: cursor.lsn)
    }

    func report(to status: inout RunningOperation.Status) { cursor.report(to: &status, resultCount: cursor.matchedCount) }
    func releaseIterators() { cursor.park() }
}
