import NexaStorage
import NexaWire

/// How the catalog lies in the engine: as entries of collection 0, which no user can name.
///
///     key                                   value
///     [0 0 0 0] 'n'                         [u32 BE id of the next collection]
///     [0 0 0 0] 'f'                         MessagePack map {version}: the `ClusterVersion`; {keys: 2} for 1.1
///     [0 0 0 0] 'd' [name]                  MessagePack map: a `DatabaseEntry`
///     [0 0 0 0] 'c' [u32 BE id]             MessagePack map {database, name, created_at, dimensions?, validator?,
///                                           validation_level?, before_images?}
///     [0 0 0 0] tag [u32 BE id]             MessagePack map {collection, created_at, ...}: an index, with the tag and
///                                           the fields of its `IndexAccessMethod`
///     [0 0 0 0] 'u' [name]                  MessagePack map {role, password, created_at, password_changed_at?, key?,
///                                           key_prefix?, databases?, limits?}
///     [0 0 0 0] 'p' [name]                  MessagePack map: the `Placement` of a database
///     [0 0 0 0] 'j'                         MessagePack map: the `DirectoryMembership` of the cluster
///
/// The entries of idempotency records follow these (`IdempotencyRecord`), then those of
/// `ConsumerTable`, the key of `BeforeImage`, and the entries of `ChannelRecord` and `MoveProgress`.
/// Ids start at 1 and are never reused: 'n' grows in the batch that creates a collection or an index, and never shrinks.
/// Unknown fields of the maps are ignored by a reader, so that later versions may add some.
package enum CatalogRecord {
    package enum Kind: UInt8, CaseIterable {
        case nextID = 0x6E
        case version = 0x66
        case database = 0x64
        case collection = 0x63
        case user = 0x75
        case placement = 0x70
        case directory = 0x6A
        /// Any other lower-case letter.
        case index = 0

        init?(tag: UInt8) {
            guard (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(tag) else { return nil }
            self = Kind(rawValue: tag) ?? .index
        }
    }

    static let prefixByteCount = 5
    static let upperBound = IdempotencyRecord.prefix
    static let lowerBound: [UInt8] = [0, 0, 0, 0]

    static func key(_ kind: Kind, _ rest: some Sequence<UInt8>) -> [UInt8] {
        precondition(kind != .index, "the key of an index has the tag of its access method")
        return [0, 0, 0, 0, kind.rawValue] + rest
    }

    package static func bytes(of id: UInt32) -> [UInt8] { withUnsafeBytes(of: id.bigEndian) { Array($0) } }

    package static func id(_ bytes: UnsafeRawBufferPointer) -> UInt32? {
        guard bytes.count == 4 else { return nil }
        return UInt32(bigEndian: bytes.loadUnaligned(as: UInt32.self))
    }

    static func collectionValue(_ name: CollectionName, dimensions: Int?, settings: CollectionSettings, createdAt: Int64)
        -> [UInt8]
    {
        var entries: [MessagePackValue.Entry] = [
            .init("database", .string(name.database)), .init("name", .string(name.collection)),
            .init("created_at", .int(createdAt)),
        ]
        if let dimensions { entries.append(.init("dimensions", .int(Int64(dimensions)))) }
        return MessagePackValue.map(entries + settings.entries).encoded()
    }
}
