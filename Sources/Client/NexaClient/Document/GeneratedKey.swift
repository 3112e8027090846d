import NexaWire

#if canImport(FoundationEssentials)
    import FoundationEssentials
#else
    import Foundation
#endif

// The node generates only string keys. A model whose key is nil and has another type could not read
// such a document back, so the client generates that key, or refuses the insert.

extension Request {
    /// Appends the document of an insert.
    static func encodeNewDocument<Value: Encodable>(_ value: Value, into output: OutputBytes) throws(NexaError) {
        if let document = value as? Document { return document.write(into: output) }
        let start = output.byteCount
        let encoder = MessagePackEncoder(into: output)
        try encodeDocument(value, with: encoder)
        guard let (name, type) = encoder.omittedKey, type != String.self else { return }
        var document = Document(copying: UnsafeRawBufferPointer(rebasing: output.bytes[start...]))
        guard document["_id"] == nil, let key = try generatedKey(name, of: type, id: document["id"]) else { return }
        document[name] = key
        output.truncate(to: start)
        document.write(into: output)
    }

    /// Nil if the node's choice fits `type`: the document's `id`, or else a string.
    private static func generatedKey(_ name: String, of type: Any.Type, id: DocumentValue?) throws(NexaError) -> DocumentValue? {
        if type == ObjectID.self { return id?.objectIDValue == nil ? .objectID(ObjectID()) : nil }
        if type == UUIDValue.self { return id?.uuidValue == nil ? .uuid(UUID()) : nil }
        if type == UUID.self { return id?.stringValue.flatMap { UUID(uuidString: $0) } == nil ? .string(UUID().uuidString) : nil }
        switch id {
        case .int, .uint: return nil
        default:
            guard type is any BinaryInteger.Type else { return nil }
            throw NexaError(.validation, "\(name) is nil, and a key of type \(type) cannot be generated: set it")
        }
    }
}
