import Glibc
import NexaWire

/// Converts text from another encoding to UTF-8, and computes how many bytes a piece of the result had in the file. Used by one
/// thread.
///
/// Invalid bytes become 0xFF, which never occurs in UTF-8. So only the record that contains them is refused when it is
/// validated.
final class TextDecoder {
    private static let noText: UInt8 = 0xFF
    /// The largest number of bytes of a character, in UTF-8 or any encoding of iconv.
    private static let characterByteCountMax = 16
    private static let pieceByteCount = 16 << 10

    let encoding: TextEncoding
    private let reading: iconv_t
    private let writing: iconv_t

    /// Nil if the system does not support the encoding.
    init?(_ encoding: TextEncoding) {
        self.encoding = encoding
        guard let reading = Self.open(to: "UTF-8", from: encoding.name) else { return nil }
        guard let writing = Self.open(to: encoding.name, from: "UTF-8") else {
            iconv_close(reading)
            return nil
        }
        self.reading = reading
        self.writing = writing
    }

    deinit {
        iconv_close(reading)
        iconv_close(writing)
    }

    private static func open(to target: String, from source: String) -> iconv_t? {
        guard let descriptor = iconv_open(target, source), Int(bitPattern: descriptor) != -1 else { return nil }
        return descriptor
    }

    /// Appends the text of `bytes` and answers how many of them were converted: all, or those before an incomplete character at
    /// the end.
    func decode(_ bytes: UnsafeRawBufferPointer, isWhole: Bool, into text: OutputBytes) -> Int {
        var at = 0
        while at < bytes.count {
            var took = 0
            let wanted = min(bytes.count - at, Self.pieceByteCount) * 3 + Self.characterByteCountMax
            let before = text.byteCount
            var made = 0
            var problem: Int32 = 0
            text.append(count: wanted) { room in
                (took, made, problem) = Self.convert(self.reading, UnsafeRawBufferPointer(rebasing: bytes[at...]), into: room)
            }
            text.truncate(to: before + made)
            at += took
            if problem == EINVAL && !isWhole { return at }
            guard problem == EILSEQ || problem == EINVAL else { continue }
            text.appendU8(Self.noText)
            at = min(bytes.count, at + encoding.unitByteCount)
            _ = iconv(reading, nil, nil, nil, nil)
        }
        return at
    }

    /// The number of bytes in the file for `text`, which `decode` has made.
    func byteCount(of text: UnsafeRawBufferPointer) -> Int {
        withUnsafeTemporaryAllocation(byteCount: Self.pieceByteCount, alignment: 16) { room in
            var at = 0
            var count = 0
            while at < text.count {
                let (took, made, problem) = Self.convert(writing, UnsafeRawBufferPointer(rebasing: text[at...]), into: room)
                at += took
                count += made
                guard problem == EILSEQ || problem == EINVAL else { continue }
                at += 1
                count += encoding.unitByteCount
                _ = iconv(writing, nil, nil, nil, nil)
            }
            return count
        }
    }

    /// Converts until the input ends, `room` is full (E2BIG), or there is an invalid (EILSEQ) or incomplete (EINVAL) character.
    private static func convert(
        _ descriptor: iconv_t, _ bytes: UnsafeRawBufferPointer, into room: UnsafeMutableRawBufferPointer
    ) -> (took: Int, made: Int, problem: Int32) {
        var source = UnsafeMutablePointer(mutating: bytes.baseAddress?.assumingMemoryBound(to: CChar.self))
        var sourceLeft = bytes.count
        var target = room.baseAddress?.assumingMemoryBound(to: CChar.self)
        var targetLeft = room.count
        let result = iconv(descriptor, &source, &sourceLeft, &target, &targetLeft)
        return (bytes.count - sourceLeft, room.count - targetLeft, result == -1 ? errno : 0)
    }
}
