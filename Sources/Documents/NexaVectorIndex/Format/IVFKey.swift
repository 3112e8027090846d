import NexaDocuments

/// The engine keys of one `IVFPartitions`, prefixed with its id. A 0 follows the id, so the engine
/// counts none of them (`IndexNote.isKey`). All values begin with `DocumentFlags.replaced`.
///
///     [ u32 BE id ][ 0 ][ 10 ]                                           centroid header
///     [ u32 BE id ][ 0 ][ 11 ][ u16 BE page ]                            centroid page
///     [ u32 BE id ][ 0 ][ 20 ][ u32 BE partition ][ 0 ][ document key ]  delta entry (`IVFEntry`)
///     [ u32 BE id ][ 0 ][ 20 ][ u32 BE partition ][ 1 ][ bound ]         block (`IVFBlock`)
///
/// A partition's delta entries override its blocks and sort before them, so a forward scan knows
/// which vectors are superseded when it reaches a block. A block holds the documents whose keys are
/// at or above its bound and below the next block's. Nearly every partition has a single block,
/// with an empty bound.
package enum IVFKey {
    /// The id and the two bytes after it.
    static let headByteCount = 6
    /// The bytes before the tag that distinguishes entries from blocks.
    package static let prefixByteCount = headByteCount + 4

    private static let headerKind: UInt8 = 0x10
    private static let pageKind: UInt8 = 0x11
    private static let partitionKind: UInt8 = 0x20
    private static let entryKind: UInt8 = 0
    private static let blockKind: UInt8 = 1

    static func header(of id: UInt32) -> [UInt8] { CatalogRecord.bytes(of: id) + [0, headerKind] }

    static func page(_ number: Int, of id: UInt32) -> [UInt8] {
        CatalogRecord.bytes(of: id) + [0, pageKind, UInt8(number >> 8), UInt8(number & 0xFF)]
    }

    /// The key range of all partitions, for one iterator that seeks between them.
    package static func bounds(of id: UInt32) -> (lower: [UInt8], upper: [UInt8]) {
        (CatalogRecord.bytes(of: id) + [0, partitionKind], CatalogRecord.bytes(of: id) + [0, partitionKind + 1])
    }

    /// Writes the `prefixByteCount` bytes that all keys of a partition begin with: its seek key.
    @inline(__always)
    package static func writePrefix(of partition: UInt32, _ id: UInt32, to target: UnsafeMutableRawPointer) {
        target.storeBytes(of: id.bigEndian, as: UInt32.self)
        target.storeBytes(of: 0, toByteOffset: 4, as: UInt8.self)
        target.storeBytes(of: partitionKind, toByteOffset: 5, as: UInt8.self)
        target.storeBytes(of: partition.bigEndian, toByteOffset: headByteCount, as: UInt32.self)
    }

    package static func prefix(of partition: UInt32, _ id: UInt32) -> [UInt8] {
        [UInt8](unsafeUninitializedCapacity: prefixByteCount) { bytes, count in
            writePrefix(of: partition, id, to: bytes.baseAddress!)
            count = prefixByteCount
        }
    }

    /// Calls `body` with the key of a document's delta entry.
    @inline(__always)
    package static func withEntry<Result, Failure: Error>(
        of documentKey: UnsafeRawBufferPointer, in partition: UInt32, _ id: UInt32,
        _ body: (UnsafeRawBufferPointer) throws(Failure) -> Result
    ) throws(Failure) -> Result {
        try withUnsafeTemporaryAllocation(byteCount: prefixByteCount + 1 + documentKey.count, alignment: 8) {
            key throws(Failure) in
            writePrefix(of: partition, id, to: key.baseAddress!)
            key[prefixByteCount] = entryKind
            UnsafeMutableRawBufferPointer(rebasing: key[(prefixByteCount + 1)...]).copyMemory(from: documentKey)
            return try body(UnsafeRawBufferPointer(key))
        }
    }

    package static func block(from bound: some Sequence<UInt8>, of partition: UInt32, _ id: UInt32) -> [UInt8] {
        prefix(of: partition, id) + [blockKind] + bound
    }

    /// The kind of a key within `bounds`.
    package enum Part {
        /// The delta entry of the document with this key.
        case entry(UnsafeRawBufferPointer)
        /// The block with this bound.
        case block(UnsafeRawBufferPointer)
    }

    /// The partition of a key within `bounds`; nil if the key is corrupt.
    @inline(__always)
    package static func partition(of key: UnsafeRawBufferPointer) -> UInt32? {
        guard key.count > prefixByteCount else { return nil }
        return UInt32(bigEndian: key.loadUnaligned(fromByteOffset: headByteCount, as: UInt32.self))
    }

    /// Nil if the key is corrupt.
    @inline(__always)
    package static func part(_ key: UnsafeRawBufferPointer) -> Part? {
        guard key.count > prefixByteCount else { return nil }
        let rest = UnsafeRawBufferPointer(rebasing: key[(prefixByteCount + 1)...])
        switch key[prefixByteCount] {
        case entryKind where !rest.isEmpty: return .entry(rest)
        case blockKind: return .block(rest)
        default: return nil
        }
    }
}
