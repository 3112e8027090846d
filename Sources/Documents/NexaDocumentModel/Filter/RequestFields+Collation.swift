import NexaWire

extension RequestFields {
    /// The request's `collation`.
    @inline(__always)
    package func collation() throws(DocumentError) -> Collation {
        guard let bytes = rawCollation else { return .binary }
        return try Collation(request: bytes)
    }

    /// BAD_REQUEST if there is a collation, which `subject` would not apply.
    package func refuseCollation(in subject: String) throws(DocumentError) {
        if try !collation().isBinary { throw Collation.refusal("is not supported in \(subject)") }
    }

    /// BAD_REQUEST for a collation in a type of request that has none.
    package func checkCollation(in type: MessageType) throws(DocumentError) {
        switch type {
        case .createCollection, .alterCollection: try refuseCollation(in: "a collection: give it to each index and query")
        default: try refuseCollation(in: "\(type.name)")
        }
    }
}
