import NexaWire

// Checks the names in a request before it is sent. An empty name usually comes from a variable that was never set, and the node
// replaces some empty names by a default: without this check a request could affect more than its caller intended.

extension Request {
    private static let keyByteCountMax = 1024

    /// Throws if the database, the collection or the key of this request is not valid. Allocates no memory.
    func checkNames() throws(NexaError) {
        if let refusal { throw refusal }
        if let database { try Self.check(database, isName: "database") }
        if let collection { try Self.check(collection, isName: "collection") }
        if let key { try Self.check(key: key) }
    }

    static func check(key: DocumentValue) throws(NexaError) {
        switch key {
        case .string(let text): try check(key: text)
        case .null: throw missing("key")
        case .int, .uint: break
        default:
            guard key.uuidValue != nil || key.objectIDValue != nil || key.documentKey != nil else {
                let output = OutputBytes(capacity: 64)
                key.encode(into: output)
                throw NexaError(.validation, "A key must be " + output.withUnsafeBytes(DocumentKey.types(unlike:)))
            }
        }
    }

    static func check(key: String) throws(NexaError) {
        guard !key.isEmpty else { throw missing("key") }
        guard key.utf8.count <= keyByteCountMax else {
            throw NexaError(.tooLarge, "A key must have at most \(keyByteCountMax) bytes, not \(key.utf8.count)")
        }
    }

    /// Makes `checkNames` fail if `text`, such as the name of a user, is empty.
    mutating func require(_ text: String, _ field: String) {
        if text.isEmpty, refusal == nil { refusal = Self.missing("'\(field)'") }
    }

    static func check(_ name: String, isName what: String) throws(NexaError) {
        guard !name.isEmpty else { throw missing(what) }
        guard NameSyntax.isValid(name) else {
            throw NexaError(
                .validation, "A \(what) must be a name of at most 120 letters, digits, '_', '.' and '-': '\(name.prefix(60))'")
        }
    }

    private static func missing(_ what: String) -> NexaError { NexaError(.validation, "The \(what) is missing: it is empty") }
}

extension BatchOperation {
    /// Throws if the operation has an empty or too long key.
    func checkNames() throws(NexaError) {
        switch self {
        case .create, .put(_, nil): break
        case .put(_, let key?), .update(let key, _, _), .delete(let key): try Request.check(key: key)
        }
    }
}
