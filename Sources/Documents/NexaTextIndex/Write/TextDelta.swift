import NexaDocuments
import NexaText

/// The terms of one version of a document. It supersedes the document in all segments and in
/// earlier generations, so no write has to analyze the version that it replaces.
///
///     [u64 LE analyzer fingerprint] [u32 LE length] ([u8 size] [term] [u8 positions]
///     [varint frequency])...
///
/// Terms ascend. A delta of no bytes is a tombstone: the document is gone or has no terms.
package struct TextDelta {
    private static let headerByteCount: Int = 12

    private let bytes: UnsafeRawBufferPointer

    /// Nil if `bytes` are too short.
    package init?(_ bytes: UnsafeRawBufferPointer) {
        guard bytes.isEmpty || bytes.count > Self.headerByteCount else { return nil }
        self.bytes = bytes
    }

    package var isTombstone: Bool { bytes.isEmpty }
    /// Not for a tombstone.
    package var fingerprint: UInt64 { bytes.loadUnaligned(as: UInt64.self) }
    /// Not for a tombstone.
    package var length: UInt32 { bytes.loadUnaligned(fromByteOffset: 8, as: UInt32.self) }

    /// Calls `body` with each term, its frequency and its positions modulo 8.
    /// Returns false if the delta is damaged.
    @inline(__always)
    package func forEachTerm(_ body: (UnsafeRawBufferPointer, UInt32, UInt8) -> Void) -> Bool {
        var offset: Int = Self.headerByteCount
        while offset < bytes.count {
            let term: Range<Int> = offset + 1..<offset + 1 + Int(bytes[offset])
            var (frequency, shift): (UInt32, UInt32) = (0, 0)
            offset = term.upperBound + 1
            repeat {
                guard offset < bytes.count, shift < 32 else { return false }
                frequency |= UInt32(bytes[offset] & 0x7F) << shift
                shift += 7
                offset += 1
            } while bytes[offset - 1] >= 0x80
            guard frequency > 0 else { return false }
            body(UnsafeRawBufferPointer(rebasing: bytes[term]), frequency, bytes[term.upperBound])
        }
        return true
    }

    package static func byteCount(of terms: DocumentTerms) -> Int {
        var count: Int = terms.count == 0 ? 0 : headerByteCount
        for index: Int in 0..<terms.count {
            count += 2 + terms.term(at: index).count + (38 - terms.frequency(at: index).leadingZeroBitCount) / 7
        }
        return count
    }

    /// Writes `byteCount(of: terms)` bytes.
    package static func write(_ terms: DocumentTerms, fingerprint: UInt64, to target: UnsafeMutableRawPointer) {
        guard terms.count > 0 else { return }
        target.storeBytes(of: fingerprint, as: UInt64.self)
        target.storeBytes(of: terms.length, toByteOffset: 8, as: UInt32.self)
        var next: UnsafeMutableRawPointer = target + headerByteCount
        for index: Int in 0..<terms.count {
            let term: UnsafeRawBufferPointer = terms.term(at: index)
            next.storeBytes(of: UInt8(term.count), as: UInt8.self)
            UnsafeMutableRawBufferPointer(start: next + 1, count: term.count).copyMemory(from: term)
            next.storeBytes(of: terms.positions(at: index), toByteOffset: 1 + term.count, as: UInt8.self)
            next += 2 + term.count
            var frequency: UInt32 = terms.frequency(at: index)
            repeat {
                next.storeBytes(of: UInt8(frequency & 0x7F) | (frequency >= 0x80 ? 0x80 : 0), as: UInt8.self)
                next += 1
                frequency >>= 7
            } while frequency > 0
        }
    }
}
