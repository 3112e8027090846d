import NexaWire

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

/// Generates the keys that the node cannot.
///
/// The node generates a string, or an ObjectId for a verbatim client. A model whose `_id` has another
/// type could not read such a document back, so the client generates that key, or refuses the write.
struct KeyGenerator {
    let isVerbatim: Bool

    /// Appends the document of an insert.
    func encodeNew<Value: Encodable>(_ value: Value, into output: OutputBytes) throws(NexaError) {
        if let document = value as? Document { return document.write(into: output) }
        let start: Int = output.byteCount
        let encoder = MessagePackEncoder(into: output)
        try Request.encodeDocument(value, with: encoder)
        guard let type: Any.Type = encoder.omittedKeyType, let key: DocumentValue = try key(of: type) else { return }
        var document = Document(copying: UnsafeRawBufferPointer(rebasing: output.bytes[start...]))
        document["_id"] = key
        output.truncate(to: start)
        document.write(into: output)
    }

    /// A new key that `type` can read; nil if it can read the node's.
    func key(of type: Any.Type) throws(NexaError) -> DocumentValue? {
        if type == String.self, !isVerbatim { return nil }
        if type == ObjectID.self { return isVerbatim ? nil : .objectID(ObjectID()) }
        if type == UUID.self || type == UUIDValue.self { return .uuid(UUID()) }
        // Any other type may wrap one of these. The first candidate is of the node's kind.
        let id = ObjectID()
        let (text, object): (DocumentValue, DocumentValue) = (.string(id.description), .objectID(id))
        let candidates: [DocumentValue] = (isVerbatim ? [object, text] : [text, object]) + [.uuid(UUID())]
        guard let model = type as? any Decodable.Type,
            let index: Int = candidates.firstIndex(where: { $0.decoded(as: model) != nil })
        else { throw NexaError(.validation, "_id is not set, and a key of type \(type) cannot be generated: set it") }
        return index == 0 ? nil : candidates[index]
    }
}

extension DocumentValue {
    /// Nil if the value does not fit `type`.
    func decoded<Value: Decodable>(as type: Value.Type) -> Value? {
        let output = OutputBytes(capacity: 64)
        encode(into: output)
        return output.withUnsafeBytes { try? MessagePackDecoder($0).decode(type) }
    }
}
