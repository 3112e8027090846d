import NexaWire

/// Errors of a pipeline or of a value that it processes: BAD_REQUEST with the number of the stage, counted from 1, and the
/// operator.
package enum PipelineError {
    /// Stage 0 is the `$expr` of a filter outside of a pipeline.
    package static func refuse(stage: Int, _ name: String, _ what: String) -> DocumentError {
        guard stage > 0 else {
            return DocumentError(
                .badFilter, "Bad filter: in '$expr', \(name) \(what)", details: [.init("operator", .string(name))])
        }
        return DocumentError(
            .badRequest, "Stage \(stage) of the pipeline: \(name) \(what)",
            details: [.init("stage", .int(Int64(stage))), .init("operator", .string(name))])
    }

    /// Adds the stage to an error that comes from a part of it, such as a filter.
    package static func located(_ error: DocumentError, stage: Int) -> DocumentError {
        guard stage > 0, !error.details.contains(where: { $0.key == "stage" }) else { return error }
        var error = error
        error.message = "Stage \(stage) of the pipeline: \(error.message)"
        error.details.append(.init("stage", .int(Int64(stage))))
        return error
    }
}
