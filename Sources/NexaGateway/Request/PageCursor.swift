/// The position at which the next page of a query begins. Clients treat it as opaque: base64 without padding, in the alphabet
/// for URLs.
///
/// In the order of keys, a page begins after a key. With another sort, it begins at a token from the node, which contains the
/// sort values of the last document. In both cases it begins exactly where the last page ended, even if documents were written
/// in between. Cursors of earlier versions contain a number of documents; they still work.

package enum PageCursor: Equatable {
    case behind(key: String)
    case page(token: [UInt8])
    case after(count: Int)

    var isToken: Bool { if case .page = self { true } else { false } }

    /// A letter for the kind and the value, encoded.
    package var text: String {
        let plain: [UInt8] =
            switch self {
            case .behind(let key): Array("k\(key)".utf8)
            case .page(let token): Array("t".utf8) + token
            case .after(let count): Array("n\(count)".utf8)
            }
        return plain.withUnsafeBytes(Base64URL.encode)
    }

    package init?(_ text: String) {
        guard let plain = Base64URL.decode(text), let kind = plain.first else { return nil }
        let value = Array(plain.dropFirst())
        if kind == UInt8(ascii: "t") {
            self = .page(token: value)
            return
        }
        guard let text = String(validating: value, as: UTF8.self) else { return nil }
        switch kind {
        case UInt8(ascii: "k"): self = .behind(key: text)
        case UInt8(ascii: "n"):
            guard let count = Int(text), count >= 0 else { return nil }
            self = .after(count: count)
        default: return nil
        }
    }
}
