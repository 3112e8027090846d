// Eight bytes of text at a time: where the next byte stands that JSON text cannot hold as it is. Little-endian words, so the
// lowest bits are the first bytes; the tests on a word are exact for the first hit, which is the only one that is used.

package enum JSONBytes {
    private static let ones: UInt64 = 0x0101_0101_0101_0101
    private static let highs: UInt64 = 0x8080_8080_8080_8080

    /// The offset of the first quote, backslash or control character at or behind `start`; `text.count` when there is none.
    /// With `andDelete` 0x7F counts as well.
    @inline(__always)
    package static func firstSpecial(_ text: UnsafeRawBufferPointer, from start: Int, andDelete: Bool = false) -> Int {
        var at = start
        while at &+ 8 <= text.count {
            let word = UInt64(littleEndian: text.loadUnaligned(fromByteOffset: at, as: UInt64.self))
            let hits: UInt64 = specials(in: word, andDelete: andDelete)
            if hits != 0 { return at &+ hits.trailingZeroBitCount / 8 }
            at &+= 8
        }
        while at < text.count {
            let byte = text[at]
            if byte == 0x22 || byte == 0x5C || byte < 0x20 || (andDelete && byte == 0x7F) { return at }
            at &+= 1
        }
        return at
    }

    /// Copies `text` if it has no byte that `firstSpecial` with `andDelete` would find. Otherwise
    /// returns false, with the bytes at `destination` undefined. Overlapping words cover the end,
    /// so there is no loop over single bytes.
    @inline(__always)
    static func copyIfPlain(_ text: UnsafeRawBufferPointer, to destination: UnsafeMutableRawPointer) -> Bool {
        guard let source: UnsafeRawPointer = text.baseAddress, !text.isEmpty else { return true }
        @inline(__always)
        func copy<Word: FixedWidthInteger & BitwiseCopyable>(_ type: Word.Type, at offset: Int) -> UInt64 {
            let word: Word = source.loadUnaligned(fromByteOffset: offset, as: Word.self)
            destination.storeBytes(of: word, toByteOffset: offset, as: Word.self)
            return UInt64(truncatingIfNeeded: word)
        }
        let count: Int = text.count
        let last: UInt64
        if count >= 8 {
            var at: Int = 0
            while at < count &- 8 {
                guard specials(in: copy(UInt64.self, at: at), andDelete: true) == 0 else { return false }
                at &+= 8
            }
            last = copy(UInt64.self, at: count &- 8)
        } else if count >= 4 {
            last = copy(UInt32.self, at: 0) | copy(UInt32.self, at: count &- 4) << 32
        } else {
            let three = copy(UInt8.self, at: 0) | copy(UInt8.self, at: count >> 1) << 8 | copy(UInt8.self, at: count &- 1) << 16
            last = three | (ones &* 0x20) << 24
        }
        return specials(in: last, andDelete: true) == 0
    }

    /// The high bit of the lowest special byte, and of none below it.
    @inline(__always)
    private static func specials(in word: UInt64, andDelete: Bool) -> UInt64 {
        var hits = zeros(word ^ (ones &* 0x22)) | zeros(word ^ (ones &* 0x5C)) | ((word &- ones &* 0x20) & ~word)
        if andDelete { hits |= zeros(word ^ (ones &* 0x7F)) }
        return hits & highs
    }

    /// The high bit of the lowest byte that is zero, and of none below it.
    @inline(__always)
    private static func zeros(_ word: UInt64) -> UInt64 { (word &- ones) & ~word }
}
