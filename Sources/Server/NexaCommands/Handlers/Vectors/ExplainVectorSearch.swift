/// EXPLAIN of a vector search, optionally with its recall against an exact search.

import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaSystem
import NexaVectorIndex
import NexaWire

extension VectorSearchCommand {
    func explainSearch(_ call: inout Call, _ options: VectorOptions, _ session: Session) throws(DocumentError) -> Outcome {
        let spec = try searchSpec(&call, options, session)
        let collection: Collection = try existingCollection(call, session)
        let search = try worker.makeVectorSearch(collection, spec)
        var exact: VectorSearch?
        if options.isChecked {
            var spec = spec
            spec.isExact = true
            exact = try worker.makeVectorSearch(collection, spec, at: search.snapshot)
        }
        return .continuing(ExplainedSearch(search, exact, collection, isFiltered: spec.filter.count > 1))
    }
}

extension VectorSearch {
    /// The plan and the counters of EXPLAIN.
    func explanation(isFiltered: Bool) -> [MessagePackValue.Entry] {
        let report = report
        var plan: [MessagePackValue.Entry]
        switch report.access {
        case .vectorIndex(let name):
            plan = [
                .init("access", "vector index"), .init("index", .string(name)), .init("filter", .bool(isFiltered)),
            ]
        case .documents(let way):
            plan = way.entries.filter { $0.key != "sort" } + [.init("reason", .string(report.reason.rawValue))]
        }
        if let definition: VectorIndexDefinition = unusableIndex?.definition {
            let index: MessagePackValue = [
                "name": .string(definition.name), "metric": .string(definition.metric.rawValue),
                "dimensions": .int(Int64(definition.dimensions)),
            ]
            plan.append(.init("unusable_index", index))
        }
        // The best results are kept in memory, in order.
        plan.append(.init("sort", "memory"))
        if report.partitionsTotal > 0 { plan.append(.init("clusters", .int(Int64(report.partitionsTotal)))) }
        var entries: [MessagePackValue.Entry] = [
            .init("plan", .map(plan)),
            .init("clusters_read", .int(Int64(report.partitionsRead))),
            .init("codes_compared", .int(Int64(report.vectorsCompared))),
            .init("documents_examined", .int(Int64(report.documentsRead))),
            .init("documents_matched", .int(Int64(report.documentsMatched))),
            .init("documents_returned", .int(Int64((0..<targetCount).reduce(0) { $0 + resultCount(of: $1) }))),
        ]
        if report.entriesRead > 0 { entries.append(.init("keys_examined", .int(Int64(report.entriesRead)))) }
        if report.invalidVectors > 0 { entries.append(.init("invalid_vectors", .int(Int64(report.invalidVectors)))) }
        if report.isFilterCached { entries.append(.init("filter_cached", true)) }
        return entries
    }
}

/// An explained vector search, and the exact search that measures its recall. Confined to one
/// thread at a time.
private final class ExplainedSearch: LongOperation {
    let search: VectorSearch
    let collection: Collection
    /// The request has a filter with a condition.
    let isFiltered: Bool
    private let exact: VectorSearch?
    private let begin = MonotonicClock.nanoseconds()
    /// What the search took, without the exact one.
    private(set) var milliseconds = 0.0
    private var isSearched = false
    /// Targets whose results are compared, their exact results, and those of them that the search has found.
    private var compared: (targetCount: Int, all: Int, found: Int) = (0, 0, 0)

    init(_ search: VectorSearch, _ exact: VectorSearch?, _ collection: Collection, isFiltered: Bool) {
        self.isFiltered = isFiltered
        self.search = search
        self.exact = exact
        self.collection = collection
    }

    func report(to status: inout RunningOperation.Status) { status.examinedCount = search.scoredCount }

    func step(_ slice: inout OperationSlice) throws(DocumentError) -> OperationStep {
        guard try run(slice.budget) == .done else { return .paused }
        var entries = search.explanation(isFiltered: isFiltered) + [.init("milliseconds", .double(milliseconds))]
        if let recall { entries.append(.init("recall", .double(recall))) }
        return slice.respond(collection.nameFields + entries, at: search.lsn)
    }

    private func run(_ budget: StepBudget) throws(DocumentError) -> StepOutcome {
        if !isSearched {
            guard try search.step(budget: budget) == .done else { return .paused }
            isSearched = true
            milliseconds = Double((MonotonicClock.nanoseconds() &- begin) / 1000) / 1000
        }
        guard let exact else { return .done }
        guard try exact.step(budget: budget) == .done else { return .paused }
        let start: UInt64 = MonotonicClock.nanoseconds()
        while compared.targetCount < exact.targetCount {
            let target: Int = compared.targetCount
            let keys = Set((0..<search.resultCount(of: target)).map { Array(search.key(at: $0, of: target)) })
            let count: Int = exact.resultCount(of: target)
            let found: Int = (0..<count).count { keys.contains(Array(exact.key(at: $0, of: target))) }
            compared = (target + 1, compared.all + count, compared.found + found)
            if MonotonicClock.nanoseconds() - start > budget.nanoseconds { return .paused }
        }
        return .done
    }

    /// The share of the exact results that the search has found; 1 if there are none.
    var recall: Double? {
        guard exact != nil else { return nil }
        return compared.all == 0 ? 1 : Double(compared.found) / Double(compared.all)
    }
}
