import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// The parameters of an AGGREGATE. The bytes are those of the request, as in `QuerySpec`.
package struct AggregateSpec {
    /// The list of stages.
    package var pipeline: UnsafeRawBufferPointer
    /// The search of the first stage, if that is a `SearchStage`.
    package var input: (any PipelineInput)?
    /// Where `$lookup` finds its collection, if the pipeline's own does not exist.
    package var database = "default"
    /// The name of the index to use, or "none"; nil: whatever costs least.
    package var hint: String?
    package var collation: Collation = .binary
    /// Counts the rows of each stage, for `Aggregation.explainedStages`.
    package var isExplained: Bool = false
    /// The shape of documents in the dialect, which decides whether they have an `id`.
    package var shape: DocumentShape = []
    package var atLeast: LSN = 0
    /// Give up with TIMEOUT when `MonotonicClock` reaches this.
    package var deadline: UInt64?
    /// The size at which a stage spills even if work memory is plentiful. For tests.
    package var stageByteCountMax: Int = .max

    package init(pipeline: UnsafeRawBufferPointer) { self.pipeline = pipeline }
}
