import NexaDocumentModel
import NexaQuery
import NexaSystem
import NexaVectorIndex
import NexaWire

/// Rejects a hybrid search whose `field` has no vector index and no vector in any document. With a
/// misspelled field a vector search is visibly empty, but a hybrid search would look like a success.
struct VectorFieldCheck {
    let field: String
    /// The vector search without its filter; nil if it has none. It runs only if the filtered search
    /// found nothing, and only until it meets a vector.
    let unfiltered: VectorSearch?

    /// Call it after the hybrid search's vector search has ended without a result.
    func step(budget: StepBudget) throws(DocumentError) -> StepOutcome {
        if let unfiltered {
            let outcome: StepOutcome = try unfiltered.step(budget: budget)
            if unfiltered.scoredCount > 0 { return .done }
            guard outcome == .done else { return .paused }
        }
        throw DocumentError(
            .badRequest,
            "'field' is '\(field.prefix(100))', where the collection has no vector index and no vector of these dimensions",
            details: [.init("field", "field")])
    }
}
