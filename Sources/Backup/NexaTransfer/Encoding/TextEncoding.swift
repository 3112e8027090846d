import Glibc
import NexaWire

/// The character encoding of a file, with its name for the C library's `iconv`.
package struct TextEncoding: Equatable, Sendable {
    package static let utf8 = TextEncoding(known: "UTF-8", unitByteCount: 1)
    package static let utf16LittleEndian = TextEncoding(known: "UTF-16LE", unitByteCount: 2)
    package static let utf16BigEndian = TextEncoding(known: "UTF-16BE", unitByteCount: 2)
    package static let utf32LittleEndian = TextEncoding(known: "UTF-32LE", unitByteCount: 4)
    package static let utf32BigEndian = TextEncoding(known: "UTF-32BE", unitByteCount: 4)

    /// These mean CP932, as in the WHATWG Encoding Standard. The C library's Shift_JIS has a yen sign
    /// and an overline in place of the backslash and the tilde.
    private static let shiftJISLabels: Set<String> = ["SHIFT_JIS", "SHIFT-JIS", "SJIS", "X-SJIS", "MS_KANJI", "CSSHIFTJIS"]

    package let name: String
    /// The length of each character is a multiple of this.
    let unitByteCount: Int

    private init(known name: String, unitByteCount: Int) {
        self.name = name
        self.unitByteCount = unitByteCount
    }

    /// Nil if the system does not know the name, or if the encoding has shift states: such text cannot be read from the middle.
    package init?(name: String) {
        let upper = name.uppercased()
        switch upper {
        case "UTF8", "UTF-8", "UTF-8-SIG": self = .utf8
        case "UTF16", "UTF-16", "UTF-16LE", "UTF16LE", "UCS-2", "UCS2", "UNICODE": self = .utf16LittleEndian
        case "UTF-16BE", "UTF16BE": self = .utf16BigEndian
        case "UTF32", "UTF-32", "UTF-32LE", "UTF32LE": self = .utf32LittleEndian
        case "UTF-32BE", "UTF32BE": self = .utf32BigEndian
        default:
            let isPlain = upper.utf8.allSatisfy { $0 > 0x20 && $0 < 0x7F && $0 != UInt8(ascii: "/") && $0 != UInt8(ascii: ",") }
            let shifts = ["2022", "UTF-7", "UTF7", "IBM9", "IBM13", "UCS", "UTF", "10646", "WCHAR", "INTERNAL"]
            guard isPlain, !upper.isEmpty, !shifts.contains(where: upper.contains) else { return nil }
            self.init(known: Self.shiftJISLabels.contains(upper) ? "CP932" : upper, unitByteCount: 1)
            guard TextDecoder(self) != nil else { return nil }
        }
    }

    /// Whether this is a national variant of ASCII that has another character for the backslash.
    package var replacesBackslash: Bool {
        guard unitByteCount == 1, let decoder = TextDecoder(self) else { return false }
        let ascii: [UInt8] = [UInt8(ascii: "\""), UInt8(ascii: "\\")]
        let text = OutputBytes()
        _ = ascii.withUnsafeBytes { decoder.decode($0, isWhole: true, into: text) }
        let decoded: [UInt8] = text.withUnsafeBytes { [UInt8]($0) }
        return decoded.first == ascii.first && decoded != ascii
    }

    /// The encoding named by a byte order mark at the start of `bytes`, and the length of the mark.
    package static func mark(_ bytes: UnsafeRawBufferPointer) -> (encoding: TextEncoding, byteCount: Int)? {
        if bytes.starts(with: [0xEF, 0xBB, 0xBF]) { return (.utf8, 3) }
        if bytes.starts(with: [0xFF, 0xFE, 0, 0]) { return (.utf32LittleEndian, 4) }
        if bytes.starts(with: [0, 0, 0xFE, 0xFF]) { return (.utf32BigEndian, 4) }
        if bytes.starts(with: [0xFF, 0xFE]) { return (.utf16LittleEndian, 2) }
        if bytes.starts(with: [0xFE, 0xFF]) { return (.utf16BigEndian, 2) }
        return nil
    }
}
