// Base64 (RFC 4648). Unless a `Variant` is named, it is that of section 4, with padding.

package enum Base64 {
    /// The forms without padding.
    package enum Variant: Sendable {
        /// The standard alphabet, as in password hashes.
        case unpadded
        /// The alphabet of section 5, as in cursors, tokens and API keys. Decoding also takes the
        /// standard form, in which `nexadb watch` prints the same tokens.
        case url
    }

    private static let standardAlphabet: StaticString = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"
    private static let urlAlphabet: StaticString = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"

    package static func encode(_ bytes: UnsafeRawBufferPointer) -> [UInt8] { encode(bytes, alphabet: standardAlphabet) }

    package static func encode(_ bytes: [UInt8], as variant: Variant) -> String {
        let text: [UInt8] = bytes.withUnsafeBytes { encode($0, alphabet: variant == .url ? urlAlphabet : standardAlphabet) }
        return String(decoding: text.prefix((bytes.count * 4 + 2) / 3), as: UTF8.self)
    }

    @inline(__always)
    private static func encode(_ bytes: UnsafeRawBufferPointer, alphabet: StaticString) -> [UInt8] {
        var output: [UInt8] = []
        output.reserveCapacity((bytes.count + 2) / 3 * 4)
        var index = 0
        while index < bytes.count {
            let left = bytes.count - index
            var group = UInt32(bytes[index]) << 16
            if left > 1 { group |= UInt32(bytes[index + 1]) << 8 }
            if left > 2 { group |= UInt32(bytes[index + 2]) }
            for position in 0..<4 {
                let digit = Int(group >> UInt32(18 - 6 * position) & 63)
                output.append(position <= left ? alphabet.utf8Start[digit] : UInt8(ascii: "="))
            }
            index += 3
        }
        return output
    }

    /// Appends the text in pieces, so that a large value has no second copy.
    package static func encode(_ bytes: UnsafeRawBufferPointer, into output: OutputBytes) {
        let pieceByteCount: Int = 3 << 14
        for start in stride(from: 0, to: bytes.count, by: pieceByteCount) {
            output.append(encode(UnsafeRawBufferPointer(rebasing: bytes[start...].prefix(pieceByteCount))))
        }
    }

    /// nil when `text` is not well-formed padded base64.
    package static func decode(_ text: String) -> [UInt8]? {
        var text = text
        return text.withUTF8 { decode(UnsafeRawBufferPointer($0)) }
    }

    /// nil when `text` is not well-formed in that variant.
    package static func decode(_ text: String, as variant: Variant) -> [UInt8]? {
        guard variant == .url || !text.utf8.contains(UInt8(ascii: "=")) else { return nil }
        var padded: [UInt8] = text.utf8.map { (byte: UInt8) -> UInt8 in
            switch byte {
            case UInt8(ascii: "-") where variant == .url: UInt8(ascii: "+")
            case UInt8(ascii: "_") where variant == .url: UInt8(ascii: "/")
            default: byte
            }
        }
        while padded.count % 4 != 0 { padded.append(UInt8(ascii: "=")) }
        return padded.withUnsafeBytes { decode($0) }
    }

    /// nil when `text` is not well-formed padded base64.
    package static func decode(_ text: UnsafeRawBufferPointer) -> [UInt8]? {
        guard text.count % 4 == 0 else { return nil }
        var output: [UInt8] = []
        output.reserveCapacity(text.count / 4 * 3)
        for start in stride(from: 0, to: text.count, by: 4) {
            var group: UInt32 = 0
            var padding = 0
            for position in 0..<4 {
                let byte = text[start + position]
                if byte == UInt8(ascii: "=") {
                    guard start + 4 == text.count, position >= 2 else { return nil }
                    padding += 1
                    group <<= 6
                } else {
                    guard padding == 0, let digit = digit(byte) else { return nil }
                    group = group << 6 | digit
                }
            }
            output.append(UInt8(truncatingIfNeeded: group >> 16))
            if padding < 2 { output.append(UInt8(truncatingIfNeeded: group >> 8)) }
            if padding < 1 { output.append(UInt8(truncatingIfNeeded: group)) }
        }
        return output
    }

    private static func digit(_ byte: UInt8) -> UInt32? {
        switch byte {
        case UInt8(ascii: "A")...UInt8(ascii: "Z"): UInt32(byte - UInt8(ascii: "A"))
        case UInt8(ascii: "a")...UInt8(ascii: "z"): UInt32(byte - UInt8(ascii: "a")) + 26
        case UInt8(ascii: "0")...UInt8(ascii: "9"): UInt32(byte - UInt8(ascii: "0")) + 52
        case UInt8(ascii: "+"): 62
        case UInt8(ascii: "/"): 63
        default: nil
        }
    }
}
