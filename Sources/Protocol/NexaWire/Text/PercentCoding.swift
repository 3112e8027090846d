/// Percent-encoding (RFC 3986), for URLs, connection strings and S3's signatures.
package enum PercentCoding {
    /// The decoded text; nil when a `%` is not followed by two hexadecimal digits or the bytes are not UTF-8.
    package static func decode(_ encoded: UnsafeBufferPointer<UInt8>, plusIsSpace: Bool = false) -> String? {
        guard encoded.contains(where: { $0 == UInt8(ascii: "%") || $0 == UInt8(ascii: "+") }) else {
            return String(decoding: encoded, as: UTF8.self)
        }
        var bytes: [UInt8] = []
        bytes.reserveCapacity(encoded.count)
        var rest: Slice<UnsafeBufferPointer<UInt8>> = encoded[...]
        while let byte = rest.popFirst() {
            switch byte {
            case UInt8(ascii: "%"):
                guard let high = rest.popFirst().flatMap(digit), let low = rest.popFirst().flatMap(digit) else { return nil }
                bytes.append(high << 4 | low)
            case UInt8(ascii: "+") where plusIsSpace: bytes.append(UInt8(ascii: " "))
            default: bytes.append(byte)
            }
        }
        return String(validating: bytes, as: UTF8.self)
    }

    package static func decode(_ encoded: Substring, plusIsSpace: Bool = false) -> String? {
        var encoded: Substring = encoded
        return encoded.withUTF8 { decode($0, plusIsSpace: plusIsSpace) }
    }

    /// Encodes every byte but the unreserved characters and those of `kept`, which are ASCII. The
    /// digits are in upper case, as SigV4 requires.
    package static func encode(_ text: String, keeping kept: String = "") -> String {
        var text: String = text
        if text.withUTF8({ $0.allSatisfy(isUnreserved) }) { return text }
        let digits: StaticString = "0123456789ABCDEF"
        var encoded: [UInt8] = []
        for byte in text.utf8 {
            if isUnreserved(byte) || kept.utf8.contains(byte) {
                encoded.append(byte)
            } else {
                encoded += [UInt8(ascii: "%"), digits.utf8Start[Int(byte >> 4)], digits.utf8Start[Int(byte & 15)]]
            }
        }
        return String(decoding: encoded, as: UTF8.self)
    }

    private static func digit(_ byte: UInt8) -> UInt8? {
        switch byte {
        case UInt8(ascii: "0")...UInt8(ascii: "9"): byte - UInt8(ascii: "0")
        case UInt8(ascii: "a")...UInt8(ascii: "f"): byte - UInt8(ascii: "a") + 10
        case UInt8(ascii: "A")...UInt8(ascii: "F"): byte - UInt8(ascii: "A") + 10
        default: nil
        }
    }

    private static func isUnreserved(_ byte: UInt8) -> Bool {
        switch byte {
        case UInt8(ascii: "a")...UInt8(ascii: "z"), UInt8(ascii: "A")...UInt8(ascii: "Z"), UInt8(ascii: "0")...UInt8(ascii: "9"),
            UInt8(ascii: "-"), UInt8(ascii: "."), UInt8(ascii: "_"), UInt8(ascii: "~"):
            true
        default: false
        }
    }
}
