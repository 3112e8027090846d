import CSupport
import NexaStorage
import NexaSystem

/// The storage format of the idempotency table. Its keys sort after all others of collection 0, so
/// a catalog scan never reads them. docs/reference/formats/documents.md has an example.
///
///     key     [0 0 0 0] '~'
///     value   [u32 BE newest period][i64 BE its start, microseconds since 1970]
///
///     key     [0 0 0 0] '~' [u32 BE period] [op_id]
///     value   [u8 kind][u8 flags][u64 BE fingerprint][i64 BE time of the write][outcome]
///
/// The outcome is the document key for a create, the MessagePack array `[ids, errors]` of the
/// response for a batch, and `FilterChangeProgress`, rewritten with each batch, for a change by
/// filter. For a COMMIT it is the number of documents written as u32 BE, or empty if a resolution
/// came first. Updates, deletes and catalog changes have none. Flag 1: the write was not committed with
/// durability `disk`.
package enum IdempotencyRecord {
    package enum Kind: UInt8 {
        case create = 1
        case update, delete, batch
        case createDatabase, dropDatabase, createCollection, dropCollection
        case updateByFilter, deleteByFilter
        case createIndex, dropIndex
        case commit
        case renameCollection, alterCollection, alterIndex
        case renameDatabase
    }

    static let notSynced: UInt8 = 1

    static let prefix: [UInt8] = [0, 0, 0, 0, 0x7E]
    static let keyByteCount = 5 + 4 + OperationID.byteCount
    static let headerByteCount = 1 + 1 + 8 + 8

    /// The lower bound of a period's keys.
    static func start(ofPeriod period: UInt32) -> [UInt8] {
        prefix + withUnsafeBytes(of: period.bigEndian) { Array($0) }
    }

    static func periodValue(_ period: UInt32, began: Int64) -> [UInt8] {
        withUnsafeBytes(of: period.bigEndian) { Array($0) } + withUnsafeBytes(of: began.bigEndian) { Array($0) }
    }

    static func period(_ value: UnsafeRawBufferPointer) -> (period: UInt32, began: Int64)? {
        guard value.count == 12 else { return nil }
        return (
            UInt32(bigEndian: value.loadUnaligned(as: UInt32.self)),
            Int64(bigEndian: value.loadUnaligned(fromByteOffset: 4, as: Int64.self))
        )
    }

    /// The time of the write that an entry records; nil for any other key.
    package static func microseconds(key: UnsafeRawBufferPointer, value: UnsafeRawBufferPointer) -> Int64? {
        guard key.count == keyByteCount, key.starts(with: prefix), value.count >= headerByteCount else { return nil }
        return Int64(bigEndian: value.loadUnaligned(fromByteOffset: 10, as: Int64.self))
    }

    /// Writes the key of an entry, `keyByteCount` bytes.
    static func writeKey(_ id: OperationID, period: UInt32, to target: UnsafeMutableRawPointer) {
        target.storeBytes(of: 0, as: UInt32.self)
        target.storeBytes(of: 0x7E, toByteOffset: 4, as: UInt8.self)
        target.storeBytes(of: period.bigEndian, toByteOffset: 5, as: UInt32.self)
        (target + 9).copyMemory(from: id.bytes.baseAddress!, byteCount: OperationID.byteCount)
    }
}

/// The idempotency key that a client gives to one write. Borrows the request's bytes.
package struct OperationID {
    /// A random client id of 16 bytes, then a counter.
    package static let byteCount = 24
    /// The key may be followed by a digest that stands for the write's data in its fingerprint. A
    /// client needs that if it computes the data from a read, because its retry has other data.
    static let digestByteCount: Int = 8
    /// Last may come the tag of the write's database, which asks for a `Receipt`.
    static let tagByteCount: Int = 4
    package let bytes: UnsafeRawBufferPointer

    package init?(_ bytes: UnsafeRawBufferPointer) {
        guard (bytes.count &- Self.byteCount) & ~(Self.digestByteCount | Self.tagByteCount) == 0 else { return nil }
        self.bytes = bytes
    }

    var hasTag: Bool { bytes.count & Self.tagByteCount != 0 }

    var hash: UInt64 { nexa_xxh3(bytes.baseAddress, Self.byteCount, 0) }
}

/// A write to record: its `op_id`, and a fingerprint that distinguishes a retry from a different
/// request with the same `op_id`.
package struct OperationNote {
    let id: OperationID
    let kind: IdempotencyRecord.Kind
    /// A hash of kind, names, key and body.
    let fingerprint: UInt64

    package init(
        _ id: OperationID, _ kind: IdempotencyRecord.Kind, names: UInt64, key: UnsafeRawBufferPointer,
        body: UnsafeRawBufferPointer
    ) {
        self.id = id
        self.kind = kind
        let seed = nexa_xxh3(key.baseAddress, key.count, names &+ UInt64(kind.rawValue))
        let end: Int = OperationID.byteCount + OperationID.digestByteCount
        let body = id.bytes.count >= end ? UnsafeRawBufferPointer(rebasing: id.bytes[OperationID.byteCount..<end]) : body
        fingerprint = nexa_xxh3(body.baseAddress, body.count, seed)
    }

    /// Writes the value's header, `IdempotencyRecord.headerByteCount` bytes.
    func writeHeader(to target: UnsafeMutableRawPointer, microseconds: Int64, durability: Durability) {
        target.storeBytes(of: kind.rawValue, as: UInt8.self)
        target.storeBytes(of: durability == .disk ? 0 : IdempotencyRecord.notSynced, toByteOffset: 1, as: UInt8.self)
        target.storeBytes(of: fingerprint.bigEndian, toByteOffset: 2, as: UInt64.self)
        target.storeBytes(of: microseconds.bigEndian, toByteOffset: 10, as: Int64.self)
    }
}

/// A decoded idempotency record. Borrows the reader's bytes, so it is valid until the next read.
package struct RememberedOperation {
    let kind: IdempotencyRecord.Kind
    /// The LSN of the write, whose WAL record contains this entry.
    package let lsn: LSN
    let fingerprint: UInt64
    let microseconds: Int64
    /// The write was committed with durability `disk`.
    let wasSynced: Bool
    package let outcome: UnsafeRawBufferPointer

    init?(_ value: StoredValue) {
        let bytes = value.bytes
        guard bytes.count >= IdempotencyRecord.headerByteCount, let kind = IdempotencyRecord.Kind(rawValue: bytes[0]) else {
            return nil
        }
        self.kind = kind
        lsn = value.lsn
        wasSynced = bytes[1] & IdempotencyRecord.notSynced == 0
        fingerprint = UInt64(bigEndian: bytes.loadUnaligned(fromByteOffset: 2, as: UInt64.self))
        microseconds = Int64(bigEndian: bytes.loadUnaligned(fromByteOffset: 10, as: Int64.self))
        outcome = UnsafeRawBufferPointer(rebasing: bytes[IdempotencyRecord.headerByteCount...])
    }
}
