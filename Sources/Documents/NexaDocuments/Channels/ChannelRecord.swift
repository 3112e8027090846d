import NexaDocumentModel
import NexaWire

/// The state of an ingest channel, and the rule by which it accepts a batch. It is an ordinary key
/// of the engine, so the WAL, snapshots and backups carry it with the documents that it describes.
///
///     key     [0 0 0 0] 82 [u32 BE collection id][name]
///     value   [u64 owner][u64 sequence][u64 fingerprint][u64 written][u64 rejected]
///             [i64 updatedAt][u8 1: has an offset][offset]            numbers are big-endian
package struct ChannelRecord: Equatable, Sendable {
    /// What becomes of a batch.
    package enum Verdict: Equatable {
        case commit, repeated, fenced, gap
        /// It has the number of the last batch, but other contents.
        case renumbered
    }

    package static let offsetByteCountMax: Int = 4096
    static let prefix: [UInt8] = [0, 0, 0, 0, 0x82]
    private static let headerByteCount: Int = 49

    /// The fencing token. It is random, because a failover can roll back an open, and a counter
    /// would then give the same token to two writers.
    package var owner: UInt64
    /// The number of the owner's last batch, and a hash of that batch.
    package var sequence: UInt64 = 0
    package var fingerprint: UInt64 = 0
    package var writtenCount: UInt64 = 0
    package var rejectedCount: UInt64 = 0
    /// The time of the last batch or of the creation, in microseconds since 1970.
    package var updatedAt: Int64
    package var offset: String?

    package init(owner: UInt64, updatedAt: Int64) { (self.owner, self.updatedAt) = (owner, updatedAt) }

    package func judge(owner: UInt64, sequence: UInt64, fingerprint: UInt64) -> Verdict {
        if owner != self.owner { return .fenced }
        if sequence > self.sequence { return sequence - self.sequence == 1 ? .commit : .gap }
        return sequence == self.sequence && fingerprint != self.fingerprint ? .renumbered : .repeated
    }

    static func key(_ collectionID: UInt32, _ name: String = "") -> [UInt8] {
        prefix + CatalogRecord.bytes(of: collectionID) + name.utf8
    }

    /// Nil for the key of anything else.
    static func collectionID(ofKey key: UnsafeRawBufferPointer) -> UInt32? {
        key.starts(with: prefix) ? KeySpace.id(of: UnsafeRawBufferPointer(rebasing: key[prefix.count...])) : nil
    }

    package var encoded: [UInt8] {
        var value: [UInt8] = []
        value.reserveCapacity(Self.headerByteCount + (offset?.utf8.count ?? 0))
        for word in [owner, sequence, fingerprint, writtenCount, rejectedCount, UInt64(bitPattern: updatedAt)] {
            withUnsafeBytes(of: word.bigEndian) { value += $0 }
        }
        value.append(offset == nil ? 0 : 1)
        return value + (offset ?? "").utf8
    }

    package init(decoding value: UnsafeRawBufferPointer) throws(DocumentError) {
        guard value.count >= Self.headerByteCount else {
            throw DocumentError(.corruption, "The entry of a channel cannot be read; run `nexadb check`")
        }
        func word(_ index: Int) -> UInt64 { UInt64(bigEndian: value.loadUnaligned(fromByteOffset: 8 * index, as: UInt64.self)) }
        (owner, sequence, fingerprint, writtenCount, rejectedCount) = (word(0), word(1), word(2), word(3), word(4))
        updatedAt = Int64(bitPattern: word(5))
        if value[Self.headerByteCount - 1] == 1 { offset = String(decoding: value[Self.headerByteCount...], as: UTF8.self) }
    }
}
