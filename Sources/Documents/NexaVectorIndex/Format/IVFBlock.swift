import CSupport
import NexaDocumentModel
import NexaDocuments

/// A packed run of one inverted list, in document key order. `IVFBlockWriter` writes it.
///
///     [ 04 ][ count: u32 BE ][ a: f32 x count ][ b: f32 x count ][ codes, packed ]
///     [ end: u32 BE x count ][ keys ]
///
/// Floats are little-endian, and codes are laid out by `nexa_code_pack`. `end` is the offset in
/// `keys` where a key ends and the next begins. The partition `CentroidTable.outside` has no
/// factors or codes.
package struct IVFBlock {
    static let headByteCount = 5

    package let count: Int
    /// Unaligned, which `nexa_code_estimate` allows. Invalid in the partition `outside`.
    package let a: UnsafePointer<Float>
    package let b: UnsafePointer<Float>
    package let codes: UnsafePointer<UInt8>
    private let ends: UnsafeRawPointer
    private let keys: UnsafeRawBufferPointer

    /// A view of a stored value; nil if it is corrupt. `codeByteCount` is 0 in the partition
    /// `outside`.
    @inline(__always)
    package init?(_ value: UnsafeRawBufferPointer, codeByteCount: Int) {
        guard value.count >= Self.headByteCount, let start = value.baseAddress else { return nil }
        count = Int(UInt32(bigEndian: value.loadUnaligned(fromByteOffset: 1, as: UInt32.self)))
        let factorByteCount = codeByteCount > 0 ? 4 : 0
        let keysStart = Self.headByteCount + count * (2 * factorByteCount + codeByteCount + 4)
        guard keysStart <= value.count else { return nil }
        let factors = start + Self.headByteCount
        a = factors.assumingMemoryBound(to: Float.self)
        b = (factors + count * factorByteCount).assumingMemoryBound(to: Float.self)
        codes = (factors + 2 * count * factorByteCount).assumingMemoryBound(to: UInt8.self)
        ends = start + keysStart - 4 * count
        keys = UnsafeRawBufferPointer(rebasing: value[keysStart...])
    }

    /// The document key at an index; empty if the block is corrupt.
    @inline(__always)
    package func key(at place: Int) -> UnsafeRawBufferPointer {
        let start = place == 0 ? 0 : end(at: place - 1)
        let end = end(at: place)
        guard start < end, end <= keys.count else { return .none }
        return UnsafeRawBufferPointer(rebasing: keys[start..<end])
    }

    @inline(__always)
    private func end(at place: Int) -> Int {
        Int(UInt32(bigEndian: ends.loadUnaligned(fromByteOffset: 4 * place, as: UInt32.self)))
    }

    /// The correction factors of the vector at an index.
    package func factors(at place: Int) -> nexa_code_factors {
        nexa_code_factors(
            a: UnsafeRawPointer(a).loadUnaligned(fromByteOffset: 4 * place, as: Float.self),
            b: UnsafeRawPointer(b).loadUnaligned(fromByteOffset: 4 * place, as: Float.self))
    }

    /// The index of a document, or nil if it is not in the block. O(log count).
    package func place(of documentKey: UnsafeRawBufferPointer) -> Int? {
        var (lower, upper) = (0, count)
        while lower < upper {
            let middle = (lower + upper) / 2
            if isBelow(key(at: middle), documentKey) { lower = middle + 1 } else { upper = middle }
        }
        return lower < count && areEqual(key(at: lower), documentKey) ? lower : nil
    }
}
