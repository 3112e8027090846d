import NexaDocumentModel
import NexaWire

/// What the streams of a consumer follow. An acknowledgement skips everything before it, so a
/// consumer that served two scopes would lose the events of one.
///
/// The scope travels in resume tokens: from the consumer to its stream, and with an event's token
/// back. So any node can refuse a stream of another scope, and no client has to take part.
package struct ConsumerScope: Equatable, Sendable {
    /// A collection's name, `*` for a database, `*.*` for all databases; empty if undecided.
    package let text: String

    /// That of a consumer before its first acknowledgement.
    package static let undecided = ConsumerScope(valid: "")

    private init(valid text: String) { self.text = text }

    /// That of a stream; nil stands for all.
    package init(database: String?, collection: String?) { text = collection ?? (database == nil ? "*.*" : "*") }

    init?(bytes: UnsafeRawBufferPointer) {
        text = String(decoding: bytes, as: UTF8.self)
        guard ["", "*", "*.*"].contains(text) || NameRules.isValidName(bytes) else { return nil }
    }

    /// The scope of a consumer that is used with `other`. Throws CONFLICT if it has another one.
    package func joining(_ other: ConsumerScope) throws(DocumentError) -> ConsumerScope {
        if self == .undecided { return other }
        guard other != .undecided, other != self else { return self }
        throw DocumentError(
            .conflict,
            "The consumer serves \(phrase), so it cannot serve \(other.phrase), whose events its acknowledgements skip: "
                + "use a consumer with another name",
            details: [.init("reason", .string("scope")), .init("scope", .string(text))])
    }

    private var phrase: String {
        text == "*" ? "the whole database" : text == "*.*" ? "all databases" : "the collection '\(text)'"
    }
}
