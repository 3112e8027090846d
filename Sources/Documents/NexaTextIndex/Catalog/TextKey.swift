import NexaDocumentModel
import NexaDocuments
import NexaStorage

/// The engine keys of a text index. Numbers are big-endian.
///
///     [u32 index id] 0 'd' [u64 generation] [document key]      `TextDelta`
///     [u32 index id] 0 'm'                                      `TextManifest`
///     [u32 index id] 0 's' [u64 segment id] [u32 page]          a page of a segment
///
/// The byte 0 after the id, and `valueTag` in front of every value, keep the entries out of the
/// engine's key counts, which a range delete of part of a prefix would falsify.
package enum TextKey {
    package enum Kind: UInt8 {
        case delta = 0x64
        case manifest = 0x6D
        case segment = 0x73
    }

    package static let prefixByteCount: Int = 6
    /// Up to the document key.
    package static let deltaPrefixByteCount: Int = prefixByteCount + 8
    package static let valueTag: UInt8 = DocumentFlags.replaced.rawValue

    package static func prefix(_ kind: Kind, of id: UInt32) -> [UInt8] { CatalogRecord.bytes(of: id) + [0, kind.rawValue] }

    /// The prefix of a generation of deltas, or of a segment.
    package static func prefix(_ kind: Kind, _ number: UInt64, of id: UInt32) -> [UInt8] {
        withUnsafeBytes(of: number.bigEndian) { prefix(kind, of: id) + $0 }
    }

    package static func kind(of key: UnsafeRawBufferPointer) -> Kind? {
        key.count < prefixByteCount ? nil : Kind(rawValue: key[prefixByteCount - 1])
    }

    /// Calls `body` with the key of a page, without allocating.
    package static func withPage<Result, Failure: Error>(
        _ page: UInt32, ofSegment segment: UInt64, _ id: UInt32, _ body: (UnsafeRawBufferPointer) throws(Failure) -> Result
    ) throws(Failure) -> Result {
        var words: (UInt64, UInt64, UInt64) = (0, 0, 0)
        return try withUnsafeMutableBytes(of: &words) { key throws(Failure) in
            key.storeBytes(of: id.bigEndian, as: UInt32.self)
            key[5] = Kind.segment.rawValue
            key.storeBytes(of: segment.bigEndian, toByteOffset: 6, as: UInt64.self)
            key.storeBytes(of: page.bigEndian, toByteOffset: 14, as: UInt32.self)
            return try body(UnsafeRawBufferPointer(rebasing: key[..<18]))
        }
    }

    /// Adds `content` to the batch, after the tag.
    package static func put(_ content: UnsafeRawBufferPointer, as key: UnsafeRawBufferPointer, to batch: WriteBatch) {
        batch.put(key: key, valueByteCount: 1 + content.count) { value in
            value[0] = valueTag
            UnsafeMutableRawBufferPointer(rebasing: value[1...]).copyMemory(from: content)
        }
    }
}
