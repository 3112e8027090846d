/// EXPLAIN: runs a QUERY or an AGGREGATE to completion and returns its plan and cost instead of its
/// documents.

import NexaAggregation
import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaSystem
import NexaTelemetry
import NexaWire

struct ExplainCommand: RequestHandler {
    let executor: Executor

    func explain(_ call: inout Call, _ payload: Bytes, _ session: Session) throws(DocumentError) -> Outcome {
        if fields.has(.pipeline) { return try explainPipeline(&call, payload, session) }
        if SearchFields.hasText(fields, payload) {
            return try TextSearchCommand(executor: executor).explainTextSearch(&call, payload, session)
        }
        let vectorOptions = try VectorOptions(fields, payload)
        if fields.has(.vector) || vectorOptions.hasTarget {
            try fields.refuseCollation(in: "a vector search")
            try checkSearchFields(payload)
            return try VectorSearchCommand(executor: executor).explainSearch(&call, vectorOptions, session)
        }
        try checkFields(payload, as: .query)
        var spec = try QueryCommand(executor: executor).querySpec(&call, session)
        spec.page = try fields.page()
        spec.isExplained = true
        let collection: Collection = try existingCollection(call, session)
        let cursor = try worker.makeQuery(collection, spec, transaction: call.transaction)
        let advice: IndexAdvice? = collection.unlessIndexed(NormalizedQuery(executor.queryParts)?.advice)
        return .continuing(
            Explaining(cursor: cursor, collection: collection, begin: MonotonicClock.nanoseconds(), advice: advice))
    }

    /// Refuses what a VECTOR_SEARCH would, except for `check`, which belongs to the EXPLAIN.
    private func checkSearchFields(_ payload: Bytes) throws(DocumentError) {
        // It is a Boolean by now, and a field that is null counts as absent.
        var search: [UInt8] = Array(payload)
        fields.eachOther(in: payload) { name, value in
            if name.isEqual(to: "check") { search[value.baseAddress! - payload.baseAddress!] = 0xC0 }
        }
        try search.span.withUnsafeBytes { search throws(DocumentError) in try checkFields(search, as: .vectorSearch) }
    }

    private func explainPipeline(_ call: inout Call, _ payload: Bytes, _ session: Session) throws(DocumentError) -> Outcome {
        try checkFields(payload, as: .aggregate)
        let begin = MonotonicClock.nanoseconds()
        var spec = try AggregateCommand(executor: executor).aggregateSpec(call, payload, session)
        spec.atLeast = try readPosition(&call)
        spec.isExplained = true
        let found = try AggregateCommand(executor: executor).openInput(
            of: &spec, call, session, missing: "Missing 'collection' field")
        let collection: Collection = if let found { found } else { try existingCollection(call, session) }
        let cursor = try worker.makeAggregation(collection, spec)
        let advice = MessagePackValue.array(cursor.explainedStages.compactMap { $0["stage"] }).encoded().withUnsafeBytes {
            var parts = QueryParts()
            parts.pipeline = $0
            return collection.unlessIndexed(NormalizedQuery(parts)?.advice)
        }
        return .continuing(Explaining(cursor: cursor, collection: collection, begin: begin, advice: advice))
    }
}

private struct Explaining: LongOperation {
    let cursor: any ExplainedCursor
    let collection: Collection
    /// In `MonotonicClock`.
    let begin: UInt64
    let advice: IndexAdvice?
    let discarded = OutputBytes(capacity: 4 << 10)

    func report(to status: inout RunningOperation.Status) { cursor.report(to: &status, resultCount: cursor.filteredCount) }
    func releaseIterators() { cursor.park() }

    func step(_ slice: inout OperationSlice) throws(DocumentError) -> OperationStep {
        defer { discarded.removeAll() }
        guard try cursor.next(into: discarded, budget: slice.budget).outcome == .done else { return .paused }
        let microseconds = (MonotonicClock.nanoseconds() &- begin) / 1000
        let plan = cursor.searchPlan
        let access = plan?.entries ?? [.init("access", "search"), .init("filter", false), .init("sort", "none")]
        var entries: [MessagePackValue.Entry] = [
            .init("plan", .map(access + cursor.collation.entries)),
            .init("documents_examined", .int(Int64(cursor.scannedCount))),
            .init("documents_matched", .int(Int64(cursor.filteredCount))),
            .init("documents_returned", .int(Int64(cursor.returnedCount))),
            .init("milliseconds", .double(Double(microseconds) / 1000)),
        ]
        let wouldHelp: Bool = IndexAdvice.wouldHelp(examined: cursor.scannedCount, needed: cursor.neededCount)
        entries.append(.init("suggested_index", wouldHelp ? advice?.encoded ?? .null : .null))
        switch plan?.access {
        case .indexes, .keyIndex: entries.append(.init("keys_examined", .int(Int64(cursor.entryCount))))
        default: if cursor.entryCount > 0 { entries.append(.init("keys_examined", .int(Int64(cursor.entryCount)))) }
        }
        if let pipeline = cursor as? Aggregation { entries.append(.init("stages", .array(pipeline.explainedStages))) }
        return slice.respond(collection.nameFields + entries, at: cursor.lsn)
    }
}

/// A cursor whose work EXPLAIN reports.
package protocol ExplainedCursor: RowCursor {
    var collation: Collation { get }
    /// The documents that have passed the scan's filter.
    var filteredCount: Int { get }
}

extension QueryCursor: ExplainedCursor {
    package var filteredCount: Int { matchedCount }
}

extension Aggregation: ExplainedCursor {}

extension QueryPlan {
    /// Bounds of an index that are shown.
    private static let boundsCountMax = 20

    var entries: [MessagePackValue.Entry] {
        var entries = Self.entries(access) + [.init("filter", .bool(isFiltered)), .init("sort", .string(order.rawValue))]
        if let estimate { entries.append(.init("estimate", .int(Int64(estimate)))) }
        if isMerged { entries.append(.init("merge", true)) }
        if isCovered { entries.append(.init("covered", true)) }
        if presortedCount > 0 { entries.append(.init("presorted", .int(Int64(presortedCount)))) }
        if outlierCount > 0 { entries.append(.init("outliers", .int(Int64(outlierCount)))) }
        if !notes.isEmpty { entries.append(.init("notes", .array(notes.map { .string($0) }))) }
        if let replaced {
            entries.append(
                .init("replaced", .map(Self.entries(replaced.access) + [.init("estimate", .int(Int64(replaced.estimate)))])))
        }
        if !rejected.isEmpty {
            entries.append(
                .init(
                    "rejected",
                    .array(rejected.map { .map(Self.entries($0.access) + [.init("estimate", .int(Int64($0.estimate)))]) })))
        }
        return entries
    }

    private static func entries(_ access: Access) -> [MessagePackValue.Entry] {
        switch access {
        case .nothing: return [.init("access", "nothing")]
        case .keys(let count): return [.init("access", "keys"), .init("keys", .int(Int64(count)))]
        case .range(let lower, let upper):
            return [.init("access", "key range")] + bound(lower, "from", "after") + bound(upper, "below", "through")
        case .collection: return [.init("access", "collection")]
        case .keyIndex(let kind, let name): return [.init("access", .string(kind)), .init("index", .string(name))]
        case .indexes(let uses):
            if uses.count == 1 { return [.init("access", "index")] + entries(uses[0]) }
            return [.init("access", "indexes"), .init("indexes", .array(uses.map { .map(entries($0)) }))]
        }
    }

    /// Only a string has an id as its successor, so any other successor is shown as the id before it. The
    /// bound of a whole type is left out.
    private static func bound(_ key: [UInt8]?, _ name: String, _ successorName: String) -> [MessagePackValue.Entry] {
        guard let key, key != DocumentKey.extensionBound, key != DocumentKey.valueBound else { return [] }
        let id: MessagePackValue = DocumentKey(bytes: key).value
        if id != .null { return [.init(name, id)] }
        let previous: MessagePackValue = key.last == 0 ? DocumentKey(bytes: key.dropLast()).value : .null
        return previous == .null ? [] : [.init(successorName, previous)]
    }

    private static func entries(_ use: IndexUse) -> [MessagePackValue.Entry] {
        [.init("index", .string(use.name)), .init("bounds", .array(use.filters(countMax: boundsCountMax)))]
            + (use.residual(countMax: boundsCountMax).map { [.init("skip_to", $0)] } ?? [])
            + (use.groupFieldCount > 0 ? [.init("distinct_fields", .int(Int64(use.groupFieldCount)))] : [])
    }
}
