import CSupport
import NexaDocumentModel
import NexaDocuments
import NexaWire

/// The quantisation of an index: the bits that a code keeps for each dimension.
package enum VectorPrecision: String, Sendable, CaseIterable {
    /// One bit: the smallest index, but searches rescore ten times as many documents as with
    /// `int4`.
    case binary
    /// Four bits.
    case int4
    /// One byte.
    case int8
    /// No quantisation: for vectors too close together for `int8` to distinguish.
    case float32

    /// The default precision.
    package static func suited(to dimensions: Int) -> VectorPrecision { dimensions < 96 ? .int8 : .int4 }

    var codeKind: nexa_code_kind {
        switch self {
        case .binary: NEXA_CODE_BINARY
        case .int4: NEXA_CODE_INT4
        case .int8: NEXA_CODE_INT8
        case .float32: NEXA_CODE_FLOAT32
        }
    }
}

/// The immutable definition of a vector index.
package struct VectorIndexDefinition: Sendable {
    package let name: String
    /// The indexed field.
    package let path: FieldPath
    /// Vectors of other dimensions are invalid (`InvalidVectors.swift`).
    package let dimensions: Int
    package let metric: VectorMetric
    package let precision: VectorPrecision

    /// Throws BAD_REQUEST naming the problem. The default name is the field's, plus `_vector`.
    package init(
        path: FieldPath, name: String? = nil, dimensions: Int, metric: VectorMetric = .cosine, precision: VectorPrecision? = nil
    ) throws(DocumentError) {
        self.name = try IndexDefinition.name(name, derivedFrom: String(decoding: path.text, as: UTF8.self) + "_vector")
        guard (1...VectorField.dimensionsMax).contains(dimensions) else {
            throw DocumentError(
                .badRequest, "'dimensions' of a vector index must be 1 to \(VectorField.dimensionsMax)",
                details: [.init("field", .string("dimensions"))])
        }
        self.path = path
        self.dimensions = dimensions
        self.metric = metric
        self.precision = precision ?? .suited(to: dimensions)
    }

    // MARK: As MessagePack

    package var field: String { String(decoding: path.text, as: UTF8.self) }

    /// The definition as the catalog stores it.
    package var entries: [MessagePackValue.Entry] {
        [
            .init("name", .string(name)), .init("field", .string(field)), .init("dimensions", .int(Int64(dimensions))),
            .init("metric", .string(metric.rawValue)), .init("precision", .string(precision.rawValue)),
        ]
    }

    /// Decodes a catalog entry; nil if it is not a vector index definition.
    init?(stored map: MessagePackValue) {
        guard let name = map["name"]?.stringValue, let field = map["field"]?.stringValue,
            let path = Array(field.utf8).withUnsafeBytes({ FieldPath($0) }),
            let dimensions = map["dimensions"]?.intValue,
            let metric = map["metric"]?.stringValue.flatMap(VectorMetric.init),
            let precision = map["precision"]?.stringValue.flatMap(VectorPrecision.init)
        else { return nil }
        let definition = try? VectorIndexDefinition(
            path: path, name: name, dimensions: Int(dimensions), metric: metric, precision: precision)
        guard let definition else { return nil }
        self = definition
    }
}

extension VectorIndexDefinition: Equatable {
    package static func == (left: VectorIndexDefinition, right: VectorIndexDefinition) -> Bool {
        left.name == right.name && left.isSame(as: right)
    }

    /// Whether the definitions are equal apart from their names.
    func isSame(as other: VectorIndexDefinition) -> Bool {
        path == other.path && dimensions == other.dimensions && metric == other.metric && precision == other.precision
    }
}
