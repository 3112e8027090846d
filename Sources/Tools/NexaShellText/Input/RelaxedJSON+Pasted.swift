/// Characters in text that was pasted from a document, a chat or a web page: Unicode spaces, and typographic quotation marks
/// that a word processor has inserted instead of `"` and `'`.
extension RelaxedJSON {
    /// The number of bytes of the non-ASCII space or byte order mark at `offset`; 0 if there is none.
    func pastedSpaceLength(at offset: Int) -> Int {
        guard offset < bytes.count, bytes[offset] >= 0x80 else { return 0 }
        switch (bytes[offset], byte(offset + 1), byte(offset + 2)) {
        // U+0085, U+00A0.
        case (0xC2, 0x85, _), (0xC2, 0xA0, _): return 2
        // U+2000 to U+200B, U+2028, U+2029, U+202F; U+205F, U+2060; U+3000; U+FEFF.
        case (0xE2, 0x80, 0x80...0x8B), (0xE2, 0x80, 0xA8...0xA9), (0xE2, 0x80, 0xAF), (0xE2, 0x81, 0x9F...0xA0),
            (0xE3, 0x80, 0x80), (0xEF, 0xBB, 0xBF):
            return 3
        default: return 0
        }
    }

    /// The typographic quotation mark at `offset`.
    func typographicQuote(at offset: Int) -> String? {
        guard offset < bytes.count, bytes[offset] >= 0x80 else { return nil }
        let length: Int
        switch (bytes[offset], byte(offset + 1), byte(offset + 2)) {
        // « », and the acute accent, which some use as a quotation mark.
        case (0xC2, 0xAB, _), (0xC2, 0xBB, _), (0xC2, 0xB4, _): length = 2
        // U+2018 to U+201F, primes, and the full-width forms.
        case (0xE2, 0x80, 0x98...0x9F), (0xE2, 0x80, 0xB2...0xB3), (0xEF, 0xBC, 0x82), (0xEF, 0xBC, 0x87): length = 3
        default: return nil
        }
        return String(decoding: bytes[offset..<(offset + length)], as: UTF8.self)
    }

    private func byte(_ offset: Int) -> UInt8 { offset < bytes.count ? bytes[offset] : 0 }
}
