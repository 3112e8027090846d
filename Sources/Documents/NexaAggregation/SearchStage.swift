import NexaDocumentModel
import NexaQuery
import NexaStorage
import NexaSystem
import NexaWire

/// A stage that replaces the collection as the input of a pipeline, and so must be its first. The
/// caller runs the search and passes it as `AggregateSpec.input`.
package enum SearchStage: String, Sendable {
    case text = "$textSearch"
    case vector = "$vectorSearch"
    case hybrid = "$hybridSearch"

    /// The search stage that begins `pipeline`, and its object of fields.
    package static func first(
        in pipeline: UnsafeRawBufferPointer
    ) throws(DocumentError) -> (stage: SearchStage, fields: UnsafeRawBufferPointer)? {
        var elements = ElementWalk(pipeline)
        guard let element = elements.next(), var walk = FieldWalk(element), walk.fieldCount == 1, walk.next(),
            let stage = SearchStage(rawValue: walk.name.text)
        else { return nil }
        guard walk.value.isMap else { throw PipelineError.refuse(stage: 1, stage.rawValue, "needs an object of fields") }
        return (stage, walk.value)
    }

    /// Adds the stage to an error of its search.
    package static func located(_ error: DocumentError) -> DocumentError {
        error.isDeferral ? error : PipelineError.located(error, stage: 1)
    }
}

/// The rows of a search stage. Confined to one thread at a time.
package protocol PipelineInput: AnyObject {
    /// The LSN that it reads.
    var lsn: LSN { get }
    var examinedCount: Int { get }
    /// Searches within the budget. There are rows once it has returned `done`.
    func step(budget: StepBudget) throws(DocumentError) -> StepOutcome
    /// The next row, valid until the next call; nil after the last.
    func nextRow() -> DocumentView?
}
