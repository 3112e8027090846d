/// The compiled stages of an update by pipeline. The aggregation layer, which lies above this one,
/// implements it. Confined to one thread.
package protocol UpdatePipeline: AnyObject {
    /// The computed fields that the stages read.
    var computedFields: ComputedFields { get }

    /// The map that the stages make of `row`; valid until the next call.
    func apply(to row: UnsafeRawBufferPointer) throws(DocumentError) -> UnsafeRawBufferPointer
}

package protocol UpdatePipelineCompiler {
    /// `now` is `$$NOW` in microseconds since 1970; nil: the current time. The pipeline holds
    /// reservations in `context` until it is released.
    func compile(
        _ stages: UnsafeRawBufferPointer, shape: DocumentShape, now: Int64?, collation: Collation, _ context: WorkContext
    ) throws(DocumentError) -> any UpdatePipeline
}
