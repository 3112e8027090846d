/// EXPLAIN of a text or hybrid search.

import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaSystem
import NexaTextSearch
import NexaVectorIndex
import NexaWire

/// An explained text or hybrid search.
package struct ExplainedTextSearch {
    let text: TextSearch
    let hybrid: HybridSearch?
    let collection: Collection
    /// The request has a filter with a condition.
    let isFiltered: Bool
    /// In `MonotonicClock`.
    let start: UInt64

    var search: any RankedSearch { hybrid ?? text }
}

extension Executor {
    func explainTextSearch(_ call: inout Call, _ payload: Bytes, _ session: Session) throws(DocumentError) -> Outcome {
        let start: UInt64 = MonotonicClock.nanoseconds()
        let isHybrid: Bool = fields.raw(.vector) != nil
        let type: MessageType = isHybrid ? .hybridSearch : .textSearch
        try fields.refuseCollation(in: "a text search")
        try checkFields(payload, as: type)
        let (builder, collection) = try prepareSearch(type, &call, payload, session)
        let hybrid: HybridSearch? = isHybrid ? try builder.make(collection, session).hybrid : nil
        let text: TextSearch = if let hybrid { hybrid.text } else { try builder.makeText(collection, session).search }
        let isFiltered: Bool = (fields.raw(.filters)?.count ?? 0) > 1
        return .work(
            LongWork(
                .explainTextSearch(
                    ExplainedTextSearch(text: text, hybrid: hybrid, collection: collection, isFiltered: isFiltered, start: start))
            ))
    }

    func respondToExplain(_ explained: ExplainedTextSearch, _ call: Call, _ session: Session, _ output: OutputBytes) {
        let microseconds: UInt64 = (MonotonicClock.nanoseconds() - explained.start) / 1000
        var entries: [MessagePackValue.Entry] = explained.text.explanation(isFiltered: explained.isFiltered)
        if let hybrid: HybridSearch = explained.hybrid {
            let examinedCount: Int = hybrid.text.examinedCount + hybrid.vector.report.documentsRead
            entries = [
                .init("plan", ["access": "hybrid", "filter": .bool(explained.isFiltered), "sort": "memory"]),
                .init("text", .map(entries)), .init("vector", .map(hybrid.vector.explanation(isFiltered: explained.isFiltered))),
                .init("documents_examined", .int(Int64(examinedCount))),
                .init("documents_matched", .int(Int64(hybrid.fusedCount))),
                .init("documents_returned", .int(Int64(hybrid.resultCount))),
            ]
        }
        let names: [MessagePackValue.Entry] = [
            .init("database", .string(explained.collection.database)), .init("collection", .string(explained.collection.name)),
        ]
        let mark: FrameMark = begin(.success, call, lsn: explained.text.lsn, output)
        MessagePackValue.map(names + entries + [.init("milliseconds", .double(Double(microseconds) / 1000))]).encode(into: output)
        end(mark, session, output)
    }
}

extension TextSearch {
    /// The plan and the counters of EXPLAIN.
    fileprivate func explanation(isFiltered: Bool) -> [MessagePackValue.Entry] {
        let report: Report = report
        var plan: [MessagePackValue.Entry] = [
            .init("access", "text index"), .init("index", .string(report.indexName)), .init("filter", .bool(isFiltered)),
            .init("sort", "memory"), .init("terms", .int(Int64(report.termCount))),
            .init("segments", .int(Int64(report.segmentCount))), .init("postings", .int(Int64(report.postingsTotal))),
        ]
        if let filterPlan: QueryPlan = report.filterPlan { plan.append(.init("filter_plan", .map(filterPlan.entries))) }
        var entries: [MessagePackValue.Entry] = [
            .init("plan", .map(plan)), .init("postings_scored", .int(Int64(report.postingsScored))),
            .init("documents_examined", .int(Int64(report.documentsRead))),
            .init("documents_matched", .int(Int64(report.documentsMatched))),
            .init("documents_returned", .int(Int64(resultCount))),
        ]
        if report.entriesRead > 0 { entries.append(.init("keys_examined", .int(Int64(report.entriesRead)))) }
        return entries
    }
}
