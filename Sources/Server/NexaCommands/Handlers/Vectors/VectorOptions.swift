import NexaDocumentModel
import NexaDocuments
import NexaVectorIndex
import NexaWire

/// The fields that VECTOR_SEARCH, and EXPLAIN of one, have alone. Values are slices of the payload.
struct VectorOptions {
    private var vectors: Bytes?
    private var like: DocumentKey?
    private var effort = SearchEffort.balanced
    private var isExact = false
    private var scoreMin: Double?
    /// EXPLAIN: the results are compared with those of an exact search.
    private(set) var isChecked = false

    init(_ fields: RequestFields, _ payload: Bytes) throws(DocumentError) {
        try fields.eachOther(in: payload) { (name, value) throws(DocumentError) in
            if value[0] == 0xC0 { return }
            switch name.count {
            case 7 where name.isEqual(to: "vectors"): vectors = value
            case 4 where name.isEqual(to: "like"):
                like = try Self.read(value, "like", "the id of a document") { (reader) throws(MessagePackError) in
                    try reader.readKey()
                }
            case 6 where name.isEqual(to: "effort"): effort = try Self.effort(value)
            case 5 where name.isEqual(to: "exact"): isExact = try Self.flag(value, "exact")
            case 5 where name.isEqual(to: "check"): isChecked = try Self.flag(value, "check")
            case 9 where name.isEqual(to: "min_score"):
                let number = try Self.read(value, "min_score", "a number") { (reader) throws(MessagePackError) in
                    try reader.readDouble()
                }
                if number.isNaN { throw Self.wrong("min_score", "a number") }
                scoreMin = number
            default: break
            }
        }
    }

    /// Whether the request has `vectors` or `like` instead of `vector`.
    var hasTarget: Bool { vectors != nil || like != nil }

    /// The search target. BAD_REQUEST unless the request gives exactly one.
    func spec(vector: Bytes?) throws(DocumentError) -> VectorSearchSpec {
        var spec: VectorSearchSpec
        switch (vector, vectors, like) {
        case (let vector?, nil, nil): spec = VectorSearchSpec(.vector(vector))
        case (nil, let vectors?, nil): spec = VectorSearchSpec(.vectors(vectors))
        case (nil, nil, let like?): spec = VectorSearchSpec(.like(like))
        case (nil, nil, nil):
            throw DocumentError(.badRequest, "Missing 'collection' or 'vector' field", details: [.init("field", "vector")])
        default:
            throw DocumentError(
                .badRequest, "A vector search takes one of 'vector', 'vectors' and 'like'",
                details: [.init("field", vectors == nil ? "like" : "vectors")])
        }
        spec.effort = effort
        spec.isExact = isExact
        spec.scoreMin = scoreMin
        return spec
    }

    private static func effort(_ value: Bytes) throws(DocumentError) -> SearchEffort {
        var reader = MessagePackReader(value)
        if let name = try? reader.readStringBytes() {
            if name.isEqual(to: "fast") { return .fast }
            if name.isEqual(to: "balanced") { return .balanced }
            if name.isEqual(to: "thorough") { return .thorough }
        } else if let percentage = try? reader.readDouble(), (1...100).contains(percentage) {
            return .percentage(percentage)
        }
        throw wrong("effort", "\"fast\", \"balanced\", \"thorough\" or a number from 1 to 100")
    }

    private static func flag(_ value: Bytes, _ name: String) throws(DocumentError) -> Bool {
        try read(value, name, "true or false") { (reader) throws(MessagePackError) in try reader.readBool() }
    }

    private static func read<Value>(
        _ value: Bytes, _ name: String, _ expected: String,
        _ body: (inout MessagePackReader) throws(MessagePackError) -> Value
    ) throws(DocumentError) -> Value {
        var reader = MessagePackReader(value)
        do throws(MessagePackError) { return try body(&reader) } catch { throw wrong(name, expected) }
    }

    private static func wrong(_ name: String, _ expected: String) -> DocumentError {
        DocumentError(.badRequest, "'\(name)' must be \(expected)", details: [.init("field", .string(name))])
    }
}
