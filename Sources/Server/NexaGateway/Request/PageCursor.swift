/// The position at which the next page of a query begins. Clients treat it as opaque: base64 without padding, in the alphabet
/// for URLs.
///
/// In the order of keys, a page begins after a key. With another sort, it begins at a token from the node, which contains the
/// sort values of the last document. In both cases it begins exactly where the last page ended, even if documents were written
/// in between. Cursors of earlier versions contain a number of documents; they still work.

import NexaWire

package enum PageCursor: Equatable {
    case behind(key: DocumentKey)
    case page(token: [UInt8])
    case after(count: Int)

    var isToken: Bool { if case .page = self { true } else { false } }

    /// A letter for the kind and the value, encoded.
    package var text: String {
        let plain: [UInt8] =
            switch self {
            case .behind(let key): Array("k".utf8) + key.bytes
            case .page(let token): Array("t".utf8) + token
            case .after(let count): Array("n\(count)".utf8)
            }
        return plain.withUnsafeBytes(Base64URL.encode)
    }

    package init?(_ text: String) {
        guard let plain = Base64URL.decode(text), let kind = plain.first else { return nil }
        let value = Array(plain.dropFirst())
        switch kind {
        case UInt8(ascii: "t"): self = .page(token: value)
        case UInt8(ascii: "k"):
            // Bytes that are the key of no id do not survive the round trip.
            guard let key = DocumentKey(DocumentKey(bytes: value).value), key.bytes == value else { return nil }
            self = .behind(key: key)
        case UInt8(ascii: "n"):
            guard let count = Int(String(decoding: value, as: UTF8.self)), count >= 0 else { return nil }
            self = .after(count: count)
        default: return nil
        }
    }
}
