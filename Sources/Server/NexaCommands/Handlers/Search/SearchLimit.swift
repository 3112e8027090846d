import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaWire

/// The bound on the results of a search. A larger `limit` is valid while no more documents match:
/// the search looks for one result beyond the bound, and fails if it finds it.
enum SearchLimit {
    /// The number of results to search for.
    static func searched(_ limit: Int) -> Int { min(limit, SearchFields.countMax + 1) }

    static func check(resultCount: Int) throws(DocumentError) {
        guard resultCount > SearchFields.countMax else { return }
        throw DocumentError(
            .resultTooLarge, "A search returns at most \(SearchFields.countMax) results, and this one has more: lower 'limit'",
            details: [.init("limit", .int(Int64(SearchFields.countMax)))])
    }
}

extension RankedSearch {
    /// A step that fails if it ends with more results than `SearchLimit` allows.
    func checkedStep(budget: StepBudget) throws(DocumentError) -> StepOutcome {
        let outcome: StepOutcome = try step(budget: budget)
        if outcome == .done { try SearchLimit.check(resultCount: resultCount) }
        return outcome
    }
}
