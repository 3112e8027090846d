import NexaWire

/// The values of the parameter `id_type`. A URL has only text, and `7` and `"7"` are different ids.
enum IDType: String, CaseIterable {
    case string, integer, uuid
    case objectID = "objectId"

    init(of key: DocumentKey) {
        switch key.value {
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
            }
        return id.flatMap { DocumentKey($0) }
    }
}
