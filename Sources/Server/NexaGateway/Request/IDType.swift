import NexaWire

/// The values of the parameter `id_type`. A URL has only text, and `7` and `"7"` are different ids.
enum IDType: String, CaseIterable {
    case string, integer, uuid
    case objectID = "objectId"
    /// Any id, in Extended JSON.
    case json

    init(of key: DocumentKey) {
        switch key.value {
        case _ where key.hasFormat2: self = .json
        case .int, .uint: self = .integer
        case .ext(let type, _): self = type == ExtensionType.uuid ? .uuid : .objectID
        default: self = .string
        }
    }

    /// Nil if `text` spells no id of this type.
    func key(_ text: String) -> DocumentKey? {
        let id: MessagePackValue? =
            switch self {
            case .string: .string(text)
            case .integer: Int64(text).map { .int($0) } ?? UInt64(text).map { .uint($0) }
            case .uuid: TypedValue(uuid: text)?.value
            case .objectID: TypedValue(objectID: text)?.value
            case .json: (try? JSONParser.parse(text)).flatMap { try? MessagePackValue(decoding: $0) }
            }
        return id.flatMap { DocumentKey($0) }
    }
}

/// An id in a URL without `id_type` that also spells an id of another type than a string.
struct AmbiguousID {
    /// The text as a string, then its other meaning. The first that has a document is the id.
    let candidates: [DocumentKey]
    /// The id if none has a document.
    let fallback: DocumentKey

    /// Nil, without an allocation, for a text that is only a string.
    init?(_ text: String) {
        let isObject: Bool = text.utf8.first == UInt8(ascii: "{")
        guard let typed: DocumentKey = isObject ? IDType.json.key(text) : Self.key(printedAs: text) else { return nil }
        let string = DocumentKey(bytes: text.utf8)
        candidates = [string, typed]
        fallback = !isObject || typed.hasFormat2 ? string : typed
    }

    func candidates(after id: DocumentKey) -> [DocumentKey] { candidates.drop { $0 != id }.filter { $0 != id } }

    /// Only the canonical text counts, in either case: `007` is not the integer 7.
    private static func key(printedAs text: String) -> DocumentKey? {
        let type: IDType =
            switch text.utf8.count {
            case _ where text == "true" || text == "false" || (text.utf8.contains(UInt8(ascii: ".")) && Double(text) != nil):
                .json
            case 24: .objectID
            case 36: .uuid
            default: .integer
            }
        guard type == .integer || type == .json || text.allSatisfy({ $0.isHexDigit || $0 == "-" }), let key = type.key(text)
        else { return nil }
        return key.description == text.lowercased() ? key : nil
    }
}
