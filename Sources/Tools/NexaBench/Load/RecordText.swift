import Glibc
import NexaWire

/// The field `text`, which fills a document up to the requested size. Its letters are a part of one long random text, chosen by
/// the id of the record. So compression does not make them smaller, and every process writes the same text for the same record.
package struct RecordText: @unchecked Sendable {
    // Sendable: the memory is never written after `init`.
    private let letters: UnsafeRawPointer
    let byteCount: Int
    /// "text", or one or two letters more: for some sizes no string has the right length, because the header of a longer string
    /// is larger.
    let fieldName: String
    private static let placeCount = 65_536

    /// Nil if documents have this size without the field. `documentByteCount` is the size in MessagePack without `_id`.
    init?(documentByteCount: Int) {
        guard documentByteCount > BenchRecord.byteCount else { return nil }
        let free = documentByteCount - BenchRecord.byteCount
        let fits = ["text", "texts", "texts_"].lazy.compactMap { name in
            Self.stringByteCount(filling: free - 1 - name.utf8.count).map { (name, $0) }
        }
        guard let (name, count) = fits.first else { return nil }
        fieldName = name
        byteCount = count
        let alphabet = Array("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789 .".utf8)
        var random = RandomSource(seed: 64)
        let memory = malloc(count + Self.placeCount)!.assumingMemoryBound(to: UInt8.self)
        for at in 0..<(count + Self.placeCount) { memory[at] = alphabet[Int(random.next(below: 64))] }
        letters = UnsafeRawPointer(memory)
    }

    /// The smallest size of a document with a text, which then has one letter.
    package static let smallestDocument = BenchRecord.byteCount + 7

    /// The length of the string that has `byteCount` bytes in MessagePack; nil if there is none.
    private static func stringByteCount(filling byteCount: Int) -> Int? {
        for (header, lengths) in [(1, 1...31), (2, 32...255), (3, 256...65_535), (5, 65_536...Int(UInt32.max))]
        where lengths.contains(byteCount - header) {
            return byteCount - header
        }
        return nil
    }

    /// The `byteCount` letters of record `id`.
    @inline(__always)
    func letters(of id: UInt64) -> UnsafeRawPointer {
        letters + Int(truncatingIfNeeded: RandomSource.mix(id &+ 11) % UInt64(Self.placeCount))
    }

    /// The field with `#` instead of each letter.
    var template: MessagePackValue.Entry { .init(fieldName, .string(String(repeating: "#", count: byteCount))) }

    /// The position of the letters in a request that contains `template`.
    func offset(in bytes: [UInt8]) -> Int? {
        let value = template.value.encoded()
        let field = MessagePackValue.string(fieldName).encoded() + value
        return RequestTemplate.offset(of: field, in: bytes).map { $0 + field.count - byteCount }
    }
}
