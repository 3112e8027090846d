import CSupport
import NexaDocumentModel
import NexaWire

/// Finds the vectors of documents at the path of a search. Confined to one thread.
final class VectorReader {
    let path: FieldPath
    let dimensions: Int
    /// The path is the field `vector`, for which a document has a flag.
    let isDefaultField: Bool
    private let gathered: VectorBuffer

    init(_ field: VectorFieldName, dimensions: Int) {
        path = field.path
        isDefaultField = field.isDefault
        self.dimensions = dimensions
        gathered = VectorBuffer(capacity: dimensions)
    }

    /// The document's vector; valid until the next call. Nil: it has none, or one of other
    /// dimensions.
    @inline(__always)
    func vector(of document: DocumentView) -> UnsafePointer<Float>? {
        if isDefaultField && !document.flags.contains(.vector) { return nil }
        guard let value = path.find(in: document.bytes),
            nexa_vector_dimensions(value.baseAddress, value.count) == dimensions,
            gathered.gather(value, dimensions: dimensions) == NEXA_VECTOR_OK
        else { return nil }
        return UnsafePointer(gathered.floats)
    }

    /// For a document without a `vector(of:)`: whether it has an invalid vector rather than none.
    func hasInvalidVector(_ document: DocumentView) -> Bool {
        (!isDefaultField || document.flags.contains(.vector)) && path.find(in: document.bytes).map(VectorField.isAttempt) == true
    }
}

/// The field that a search compares.
struct VectorFieldName {
    let path: FieldPath
    let isDefault: Bool

    /// `text`: a top-level field or dotted path; empty: `vector`.
    init(_ text: UnsafeRawBufferPointer) throws(DocumentError) {
        isDefault = text.isEmpty || text.text == "vector"
        path = try FieldPath(request: isDefault ? Self.defaultField : text, field: "field")
    }

    private static var defaultField: UnsafeRawBufferPointer {
        let name: StaticString = "vector"
        return UnsafeRawBufferPointer(start: name.utf8Start, count: name.utf8CodeUnitCount)
    }
}
