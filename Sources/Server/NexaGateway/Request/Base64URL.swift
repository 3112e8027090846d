/// Base64 in the alphabet for URLs, without padding (RFC 4648, 5): the text of cursors and tokens.

import NexaWire

enum Base64URL {
    static func encode(_ bytes: UnsafeRawBufferPointer) -> String {
        let text: [UInt8] = Base64.encode(bytes).compactMap { character in
            switch character {
            case UInt8(ascii: "+"): UInt8(ascii: "-")
            case UInt8(ascii: "/"): UInt8(ascii: "_")
            case UInt8(ascii: "="): nil
            default: character
            }
        }
        return String(decoding: text, as: UTF8.self)
    }

    static func decode(_ text: String) -> [UInt8]? {
        var padded = text.replacing("-", with: "+").replacing("_", with: "/")
        padded += String(repeating: "=", count: (4 - padded.utf8.count % 4) % 4)
        return Array(padded.utf8).withUnsafeBytes { Base64.decode($0) }
    }
}
