import NexaDocumentModel
import NexaWire

/// Everything that decides the form of a connection's responses and documents
/// (docs/reference/protocol.md, "Two dialects"). CONNECT fixes it. A handler follows its shape and
/// its rules, and never asks which dialect it is.
struct Dialect: Sendable {
    struct Rules: OptionSet, Sendable {
        let rawValue: UInt8

        /// A write of one document responds with its result, and not with the id alone.
        static let returnsWritten = Rules(rawValue: 1)
        /// The response to CREATE has the key as `id`.
        static let addsID = Rules(rawValue: 2)
        /// `max-frame` also bounds a frame with a single document.
        static let limitsDocuments = Rules(rawValue: 4)
        /// A duplicate key is reported in a DUPLICATE frame, and not in an ERROR frame.
        static let sendsDuplicateFrames = Rules(rawValue: 8)
        /// See `WriteOptions.allowsNullID`.
        static let allowsNullID = Rules(rawValue: 16)
        /// See `WriteOptions.takesMarkers`.
        static let takesMarkers = Rules(rawValue: 32)
        /// `Legacy/` rewrites the responses that the handlers have written.
        static let hasEnvelope = Rules(rawValue: 64)
    }

    /// The form of documents, unless a request asks for another.
    let shape: DocumentShape
    private(set) var rules: Rules

    static var plain: Dialect {
        Dialect(shape: .plain, rules: [.returnsWritten, .addsID, .limitsDocuments, .sendsDuplicateFrames, .allowsNullID])
    }

    static var verbatim: Dialect { Dialect(shape: .verbatim, rules: [.returnsWritten, .limitsDocuments, .sendsDuplicateFrames]) }

    @inline(__always)
    func has(_ rule: Rules) -> Bool { rules.rawValue & rule.rawValue != 0 }

    /// Documents have only `_id` and the program's own fields.
    @inline(__always) var isVerbatim: Bool { shape.contains(.dropsTimes) }

    /// As the response to CONNECT names it.
    var name: String { has(.hasEnvelope) ? "envelope" : "plain" }

    /// The dialect of a CONNECT with the field `dialect` as `name`. Removes the features that do
    /// not apply to it.
    static func negotiate(_ name: String?, _ features: inout Features, isInProcess: Bool) throws(DocumentError) -> Dialect {
        var dialect: Dialect
        switch name {
        case "plain": dialect = features.contains(.verbatim) ? .verbatim : .plain
        case "envelope", nil: dialect = .envelope(isNamed: name != nil, features)
        default:
            throw DocumentError(.badRequest, "'dialect' must be \"plain\" or \"envelope\"", details: [.init("field", "dialect")])
        }
        features.remove(dialect.isVerbatim ? .import : .verbatim)
        // HTTP has no frames, and its clients are no object mappers.
        if isInProcess { dialect.rules.subtract([.limitsDocuments, .allowsNullID]) }
        // An export has to return every document that the node has stored.
        if features.contains(.import) { dialect.rules.remove(.limitsDocuments) }
        return dialect
    }
}
