/// The position at which the next page of a query begins. Clients treat it as opaque: base64 without padding, in the alphabet
/// for URLs.
///
/// In the order of keys, a page begins after a key. With another sort, it begins at a token from the node, which contains the
/// sort values of the last document. In both cases it begins exactly where the last page ended, even if documents were written
/// in between.

import NexaWire

package enum PageCursor: Equatable {
    case behind(key: DocumentKey)
    case page(token: [UInt8])

    var isToken: Bool { if case .page = self { true } else { false } }

    /// A letter for the kind and the value, encoded.
    package var text: String {
        let plain: [UInt8] =
            switch self {
            case .behind(let key): Array("k".utf8) + key.bytes
            case .page(let token): Array("t".utf8) + token
            }
        return Base64.encode(plain, as: .url)
    }

    package init?(_ text: String) {
        guard let plain = Base64.decode(text, as: .url), let kind = plain.first else { return nil }
        let value = Array(plain.dropFirst())
        switch kind {
        case UInt8(ascii: "t"): self = .page(token: value)
        case UInt8(ascii: "k"):
            // Bytes that are the key of no id do not survive the round trip.
            guard let key = DocumentKey(DocumentKey(bytes: value).value), key.bytes == value else { return nil }
            self = .behind(key: key)
        default: return nil
        }
    }
}
