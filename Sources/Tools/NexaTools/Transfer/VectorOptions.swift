import ArgumentParser
import NexaTransfer

/// The options for vectors in `nexadb import`.
struct VectorOptions: ParsableArguments {
    @Option(help: ArgumentHelp("npy and fvecs: the field for the vectors. (default: vector)", valueName: "name"))
    var field: String?
    @Option(
        help: ArgumentHelp(
            "npy and fvecs: a text file with the _id of each row on a line of its own; the number of the row when not given.",
            valueName: "file"))
    var ids: String?
    @Option(
        help: ArgumentHelp(
            "Create a vector index after the import: vector, embedding:l2 or embedding:cosine:768. May be repeated.",
            valueName: "field[:metric[:dimensions]]"))
    var vectorIndex: [ImportVectorIndex] = []

    func apply(to input: inout InputPlan) throws {
        guard input.format.isVectors else {
            if field != nil || ids != nil { throw ValidationError("--field and --ids are for npy and fvecs") }
            return
        }
        if let field {
            guard !field.isEmpty, !field.contains("."), !field.hasPrefix("$"), field != "_id" else {
                throw ValidationError("--field is the name of a field, without dots and other than _id")
            }
            input.vectorField = field
        }
    }

    /// Reads the file with the ids: not before the import begins.
    func readIDs(into input: inout InputPlan) throws(TransferError) {
        if let ids { input.ids = try RowIDs(path: ids) }
    }
}
