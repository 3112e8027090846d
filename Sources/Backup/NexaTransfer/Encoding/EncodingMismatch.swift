/// Recognises text that is valid in the encoding that the user has named, but was written in another.
/// A table would lose its line ends, and be read as a header without rows.
enum EncodingMismatch {
    /// U+0A00 in UTF-8: a line feed in the other byte order. Unicode does not assign it.
    private static let swappedLineFeed: [UInt8] = [0xE0, 0xA8, 0x80]
    private static let separators: [UInt8] = Array("\n\r,;|\t".utf8)

    /// What is wrong with the decoded beginning of an input, to follow its name in a sentence; nil
    /// if nothing is. `delimiter` is that of a table.
    static func complaint(about text: Slice<UnsafeRawBufferPointer>, _ encoding: TextEncoding, delimiter: UInt8?) -> String? {
        let line: [UInt8] = Array(text.prefix { $0 != 0x0A })
        if line.contains(0) { return "has a zero character in its first line" }
        guard encoding.unitByteCount > 1, !text.isEmpty else { return nil }
        if line.indices.contains(where: { line[$0...].starts(with: swappedLineFeed) }) {
            return "has line ends in the other byte order"
        }
        guard let delimiter, !text.contains(where: { $0 == delimiter || separators.contains($0) }) else { return nil }
        return "has neither a line end nor a delimiter"
    }
}
