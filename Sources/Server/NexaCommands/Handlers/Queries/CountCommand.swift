/// COUNT. Without a filter it reads the collection's document counter; otherwise it scans.

import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaSystem
import NexaWire

extension Executor {
    func count(_ call: inout Call, _ session: Session, _ output: OutputBytes) throws(DocumentError) -> Outcome {
        let countsAll = try asksForAll()
        if !countsAll { try requireSpareTime() }
        var spec = try querySpec(&call, session)
        guard let collection = try collection(session, create: false, missing: "Missing 'collection' field") else {
            return try respondEmpty(spec.filter, call, session, output)
        }
        try fields.checkHint(collection)
        // The kept count of documents may be newer than what a follower shows.
        if countsAll, let (count, lsn) = worker.documentCount(collection, at: spec.atLeast), lsn <= engine.shownLSN {
            respondToCount(count, at: lsn, collection, call, session, output)
            return .responded(hold: lsn, commitCount: 0)
        }
        if !mayBlock, countsAll || collection.indexes.isEmpty { throw .wouldBlock }
        spec.mayBlock = mayBlock
        let cursor = try worker.makeCount(collection, spec)
        return try start(
            LongWork(.count(cursor, collection: collection), cursor, spec, collection), cursor, &call, session, output)
    }

    /// Whether the COUNT has no filter, projection or sort.
    private func asksForAll() throws(DocumentError) -> Bool {
        if fields.raw(.projection) != nil || fields.raw(.sort) != nil { return false }
        guard let filter = try fields.mapBytes(.filters) else { return true }
        return filter.count == 1
    }

    func respondToCount(
        _ count: Int, at lsn: LSN, _ collection: Collection, _ call: Call, _ session: Session, _ output: OutputBytes
    ) {
        let mark = begin(.success, call, lsn: lsn, output)
        session.writer.beginMap(fieldCount: 1, collection.names, output)
        output.writeString("count")
        output.writeInt(count)
        end(mark, session, output)
    }
}
