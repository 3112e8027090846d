/// A nil optional that `Codable` left out of a document.
///
/// That is harmless in a stored document, but in a filter it drops a condition: `Login(token: nil)`
/// encodes as `[:]` and would match every user. So a document remembers its omitted fields, and a
/// request refuses a filter that lost a condition.
struct OmittedField: Sendable {
    /// The keys from the top of the document to the field. Array indexes are not included.
    var path: [String]

    /// False for a field of an embedded document that is compared as a whole: stored documents omit it too.
    var isCondition: Bool {
        guard path.count > 1 else { return true }
        return path[path.count - 1].hasPrefix("$")
            || ["$and", "$or", "$nor", "$not", "$elemMatch", "$match"].contains(path[path.count - 2])
    }

    /// The error for the first field that is a condition; nil if there is none.
    static func refusal(_ fields: [OmittedField]) -> NexaError? {
        guard let field = fields.first(where: \.isCondition) else { return nil }
        return NexaError(
            .validation,
            "The filter has no value for '\(field.path.joined(separator: "."))': it is nil. "
                + "To drop such conditions, use Document(encoding:ignoringNil:)")
    }
}

extension DocumentValue {
    /// Appends the omitted fields of the documents in this value, which is the field `name`.
    func collectOmittedFields(under name: String, into fields: inout [OmittedField]) {
        switch self {
        case .document(let document):
            for field in document.omittedFields { fields.append(OmittedField(path: [name] + field.path)) }
        case .array(let elements):
            for element in elements { element.collectOmittedFields(under: name, into: &fields) }
        default: break
        }
    }
}

extension Request {
    /// Adds `filters`. An empty filter is sent only if `isRequired`.
    mutating func add(_ name: StaticString, filter: Document, isRequired: Bool = false) {
        refusal = refusal ?? OmittedField.refusal(filter.omittedFields)
        if isRequired || !filter.isEmpty { add(name, .document(filter)) }
    }

    mutating func add(pipeline: [Document]) {
        refusal = refusal ?? OmittedField.refusal(pipeline.flatMap(\.omittedFields).filter { $0.path.contains("$match") })
        add("pipeline", .array(pipeline.map { .document($0) }))
    }
}
