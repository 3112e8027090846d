import NexaDocumentModel
import NexaDocuments
import NexaWire

/// The vector index in a request: `keys` with one field, and the object `vector` with the other
/// options.
package struct VectorIndexRequest {
    private let path: FieldPath
    private var metric = VectorMetric.cosine
    /// Nil: the collection's declared dimensions.
    package private(set) var dimensions: Int?
    private var precision: VectorPrecision?

    /// Throws BAD_REQUEST naming the invalid field.
    package init(keys: UnsafeRawBufferPointer, options: UnsafeRawBufferPointer) throws(DocumentError) {
        let keys = try IndexDefinition(keys: keys).keys
        guard keys.count == 1 else { throw Self.refusal("keys", "A vector index must have one field") }
        guard !keys[0].isSpherical else { throw Self.refusal("keys", "A vector index cannot be 2dsphere") }
        path = keys[0].path
        guard let entries = (try? MessagePackValue(decoding: options))?.mapValue else {
            throw Self.refusal(
                "vector", "'vector' must be an object of 'metric', 'dimensions' and 'precision'; {} uses the defaults")
        }
        for entry in entries where entry.value != .null {
            switch entry.key.stringValue {
            case "metric":
                guard let metric = entry.value.stringValue.flatMap(VectorMetric.init) else {
                    throw Self.refusal("metric", "'metric' must be \"cosine\", \"dot\" or \"l2\"")
                }
                self.metric = metric
            case "dimensions":
                guard let dimensions = entry.value.intValue.flatMap(Int.init(exactly:)) else {
                    throw Self.refusal("dimensions", "'dimensions' must be an integer")
                }
                self.dimensions = dimensions
            case "precision":
                guard let precision = entry.value.stringValue.flatMap(VectorPrecision.init) else {
                    let known = VectorPrecision.allCases.map { "\"\($0.rawValue)\"" }.joined(separator: ", ")
                    throw Self.refusal("precision", "'precision' must be one of \(known)")
                }
                self.precision = precision
            case let name:
                throw Self.refusal(
                    name ?? "vector",
                    "'\(name ?? "?")' is not a vector index option: use 'metric', 'dimensions' or 'precision'")
            }
        }
    }

    /// All vectors in the field `vector` have the collection's declared dimensions, or those of its
    /// first vector.
    private var isOfDeclaredField: Bool { path.text == Array("vector".utf8) }

    /// - Parameter collection: Nil if it does not exist yet.
    package func definition(name: String?, for collection: Collection?) throws(DocumentError) -> VectorIndexDefinition {
        guard let dimensions = dimensions ?? (isOfDeclaredField ? collection?.vectorDimensions : nil) else {
            throw Self.refusal(
                "dimensions",
                isOfDeclaredField
                    ? "'dimensions' is missing: the collection has no vector yet to infer it from"
                    : "'dimensions' is missing: the length of the vectors in '\(String(decoding: path.text, as: UTF8.self))'")
        }
        return try VectorIndexDefinition(path: path, name: name, dimensions: dimensions, metric: metric, precision: precision)
    }

    private static func refusal(_ field: String, _ message: String) -> DocumentError {
        DocumentError(.badRequest, message, details: [.init("field", .string(field))])
    }
}
