/// Errors that several commands return.

import NexaDocumentModel
import NexaWire

extension DocumentError {
    static func badName(_ what: StaticString) -> DocumentError {
        DocumentError(
            .badRequest,
            "A \(what) name must be 1 to \(NameRules.nameByteCountMax) bytes: a letter or _, then letters, digits, _ . or -",
            details: [.init("field", .string("\(what)"))])
    }

    static func resultTooLarge(_ limit: Int) -> DocumentError {
        DocumentError(
            .resultTooLarge,
            "The result exceeds the response size limit (\(limit) bytes): use limit and skip, a projection, or stream: true",
            details: [.init("limit", .int(Int64(limit)))])
    }

    static func documentTooLarge(_ limit: Int) -> DocumentError {
        DocumentError(
            .resultTooLarge,
            "The document exceeds the response size limit (\(limit) bytes, max-frame): read some of its fields with a query "
                + "for its _id and a projection",
            details: [.init("limit", .int(Int64(limit)))])
    }

    /// The refusal of a type byte that is no request.
    package static func unknownType(_ byte: UInt8) -> DocumentError {
        DocumentError(.unknownType, "Unknown message type: \(byte)", details: [.init("type", .int(Int64(byte)))])
    }
}
