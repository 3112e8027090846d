import CSupport
import NexaDocumentModel
import NexaDocuments
import NexaStorage

/// A delta entry: a change to a partition, committed with the document and later folded into a
/// block.
///
///     [ 04 ][ 1 ][ a: f32 ][ b: f32 ][ code ]     the document's vector
///     [ 04 ][ 2 ]                                 a tombstone, which overrides the block
///
/// Floats are little-endian. The partition `CentroidTable.outside` has no factors or codes.
package enum IVFEntry {
    /// `code` is at `factors` + 8 bytes; `factors` may be unaligned.
    case vector(factors: nexa_code_factors, code: UnsafeRawPointer)
    case removed

    static let headByteCount = 2
    static let factorsByteCount = 8

    /// Nil if the value is corrupt. `codeByteCount` is 0 in the partition `outside`.
    @inline(__always)
    package init?(_ value: UnsafeRawBufferPointer, codeByteCount: Int) {
        guard value.count >= Self.headByteCount else { return nil }
        switch value[1] {
        case 1 where codeByteCount == 0 && value.count == Self.headByteCount:
            self = .vector(factors: nexa_code_factors(a: 0, b: 0), code: UnsafeRawPointer(value.baseAddress!))
        case 1 where codeByteCount > 0 && value.count == Self.headByteCount + Self.factorsByteCount + codeByteCount:
            let factors = nexa_code_factors(
                a: Float(bitPattern: UInt32(littleEndian: value.loadUnaligned(fromByteOffset: 2, as: UInt32.self))),
                b: Float(bitPattern: UInt32(littleEndian: value.loadUnaligned(fromByteOffset: 6, as: UInt32.self))))
            self = .vector(
                factors: factors, code: UnsafeRawPointer(value.baseAddress! + Self.headByteCount + Self.factorsByteCount))
        case 2 where value.count == Self.headByteCount:
            self = .removed
        default: return nil
        }
    }

    /// Adds a tombstone for the document in the partition to `batch`.
    static func remove(_ documentKey: UnsafeRawBufferPointer, in partition: UInt32, _ id: UInt32, from batch: WriteBatch) {
        IVFKey.withEntry(of: documentKey, in: partition, id) { key in
            batch.put(key: key, valueByteCount: headByteCount) { writeHead(2, to: $0) }
        }
    }

    /// Adds the entry of a prepared vector. `vector` is not read in the partition `outside`.
    package static func put(
        _ vector: PreparedVector, _ table: CentroidTable, of documentKey: UnsafeRawBufferPointer, in partition: UInt32,
        _ id: UInt32, to batch: WriteBatch
    ) {
        let isOutside = partition == CentroidTable.outside
        let byteCount = headByteCount + (isOutside ? 0 : factorsByteCount + table.codeByteCount)
        IVFKey.withEntry(of: documentKey, in: partition, id) { key in
            batch.put(key: key, valueByteCount: byteCount) { target in
                writeHead(1, to: target)
                if isOutside { return }
                let code = target.baseAddress! + headByteCount + factorsByteCount
                let factors = nexa_code_make(
                    table.codeKind, vector.rotated, table.centroid(partition), table.scale, table.codeDimensions,
                    code.assumingMemoryBound(to: UInt8.self))
                target.storeBytes(of: factors.a.bitPattern.littleEndian, toByteOffset: headByteCount, as: UInt32.self)
                target.storeBytes(of: factors.b.bitPattern.littleEndian, toByteOffset: headByteCount + 4, as: UInt32.self)
            }
        }
    }

    private static func writeHead(_ kind: UInt8, to target: UnsafeMutableRawBufferPointer) {
        target[0] = DocumentFlags.replaced.rawValue
        target[1] = kind
    }
}
