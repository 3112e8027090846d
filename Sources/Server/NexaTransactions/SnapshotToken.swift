import NexaDocumentModel
import NexaWire

/// Names a leased snapshot on every node: `[u64 epoch][u64 lsn][i64 microseconds][u64 nonce]`,
/// big-endian.
package struct SnapshotToken: Hashable, Sendable {
    package let epoch: UInt64
    package let lsn: UInt64
    /// The time at which TTLs are evaluated.
    package let microseconds: Int64
    /// Tells apart the leases of one position, so that one holder cannot release another's.
    private let nonce: UInt64

    package init(epoch: UInt64, lsn: UInt64, microseconds: Int64) {
        (self.epoch, self.lsn, self.microseconds, nonce) = (epoch, lsn, microseconds, .random(in: 0...UInt64.max))
    }

    /// `value` is the MessagePack of the field `snapshot`.
    package init(field value: UnsafeRawBufferPointer) throws(DocumentError) {
        var reader = MessagePackReader(value)
        guard let bytes = try? reader.readBinBytes(), bytes.count == 32 else {
            throw DocumentError(
                .badRequest, "'snapshot' must be a token that LEASE_SNAPSHOT returned", details: [.init("field", "snapshot")])
        }
        func word(_ index: Int) -> UInt64 { UInt64(bigEndian: bytes.loadUnaligned(fromByteOffset: 8 * index, as: UInt64.self)) }
        (epoch, lsn, microseconds, nonce) = (word(0), word(1), Int64(bitPattern: word(2)), word(3))
    }

    package var encoded: [UInt8] {
        [epoch, lsn, UInt64(bitPattern: microseconds), nonce].flatMap { withUnsafeBytes(of: $0.bigEndian) { Array($0) } }
    }
}
