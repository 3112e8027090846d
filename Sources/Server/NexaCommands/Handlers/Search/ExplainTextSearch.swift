/// EXPLAIN of a text or hybrid search.

import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaSystem
import NexaTextIndex
import NexaVectorIndex
import NexaWire

/// An explained text or hybrid search.
private struct ExplainedTextSearch: LongOperation {
    let text: TextSearch
    let hybrid: HybridSearch?
    let collection: Collection
    /// The request has a filter with a condition.
    let isFiltered: Bool
    /// In `MonotonicClock`.
    let start: UInt64

    var search: any RankedSearch { hybrid ?? text }

    func report(to status: inout RunningOperation.Status) { status.examinedCount = search.examinedCount }

    func step(_ slice: inout OperationSlice) throws(DocumentError) -> OperationStep {
        guard try search.step(budget: slice.budget) == .done else { return .paused }
        let microseconds: UInt64 = (MonotonicClock.nanoseconds() - start) / 1000
        var entries: [MessagePackValue.Entry] = text.explanation(isFiltered: isFiltered)
        if let hybrid {
            let examinedCount: Int = hybrid.text.examinedCount + hybrid.vector.report.documentsRead
            entries = [
                .init("plan", ["access": "hybrid", "filter": .bool(isFiltered), "sort": "memory"]),
                .init("text", .map(entries)), .init("vector", .map(hybrid.vector.explanation(isFiltered: isFiltered))),
                .init("documents_examined", .int(Int64(examinedCount))),
                .init("documents_matched", .int(Int64(hybrid.fusedCount))),
                .init("documents_returned", .int(Int64(hybrid.resultCount))),
            ]
        }
        entries.append(.init("milliseconds", .double(Double(microseconds) / 1000)))
        return slice.respond(collection.nameFields + entries, at: search.lsn)
    }
}

extension TextSearchCommand {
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
        return .continuing(
            ExplainedTextSearch(text: text, hybrid: hybrid, collection: collection, isFiltered: isFiltered, start: start))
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
