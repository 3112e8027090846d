import NexaStorage
import NexaSystem
import NexaWire

/// What an id from the catalog's counter stands for: all keys of the engine that begin with it.
///
///     [ u32 BE id ][ rest of the key ]
///
/// The first bit tells the ids of indexes from those of collections, whose names are in their catalog entries. Code that reads
/// the log or the store asks for the kind, handles the kinds that concern it, and skips the others and ids that it does not know.
package enum KeySpace: Hashable, Sendable {
    /// Id 0: the catalog's own entries, and idempotency records after them.
    case catalog
    /// Documents by their keys.
    case collection(CollectionName)
    /// Entries of an index, in the format of its access method.
    case index

    /// Set in the id of every index.
    package static let indexBit: UInt32 = 1 << 31
    /// Set in the id of a unique index, too. Every write looks up entries of such an index, while those of others are only read
    /// in order: memtables have a hash table for these look-ups.
    static let uniqueBit: UInt32 = 1 << 30
    package static let catalogID: UInt32 = 0

    /// The id in front of a key of the engine; nil if the key ends within it.
    @inline(__always)
    package static func id(of key: UnsafeRawBufferPointer) -> UInt32? {
        key.count < 4 ? nil : UInt32(bigEndian: key.loadUnaligned(as: UInt32.self))
    }

    /// Replaces `prefix`, which begins with an id, by the exclusive upper bound of the keys that
    /// begin with it, and returns the bound's length. The bound also begins with a whole id, even
    /// after a carry into it.
    @inline(__always)
    package static func makeUpperBound(_ prefix: UnsafeMutableRawBufferPointer) -> Int {
        guard let count: Int = incrementPrefix(prefix) else { preconditionFailure("no id is all ones") }
        return max(count, MemoryLayout<UInt32>.size)
    }

    /// See `makeUpperBound`.
    package static func upperBound(ofPrefix prefix: [UInt8]) -> [UInt8] {
        var key: [UInt8] = prefix
        let count: Int = key.withUnsafeMutableBytes { makeUpperBound($0) }
        key.removeLast(key.count - count)
        return key
    }
}

extension CatalogRecord {
    /// The id that a catalog entry defines, and what it stands for; nil for entries that define none.
    package static func keySpace(madeBy key: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer) -> (
        id: UInt32, space: KeySpace
    )? {
        switch kind(of: key) {
        case .collection:
            guard let id = id(rest(of: key)), let map = try? MessagePackValue(decoding: value),
                let database = map["database"]?.stringValue, let name = map["name"]?.stringValue
            else { return nil }
            return (id, .collection(CollectionName(database: database, collection: name)))
        case .nextID, .version, .database, .index, .user, .placement, .directory, nil:
            return nil
        }
    }

    /// What the id stands for, if an entry in this catalog record defines it.
    static func keySpace(_ id: UInt32, madeIn payload: UnsafeRawBufferPointer) -> KeySpace? {
        var cursor = BatchCursor(payload)
        while let operation = try? cursor.next() {
            guard operation.kind == .put, let made = keySpace(madeBy: operation.key, operation.value), made.id == id else {
                continue
            }
            return made.space
        }
        return nil
    }

    /// The kind of a catalog entry; nil for any other key.
    package static func kind(of key: UnsafeRawBufferPointer) -> Kind? {
        guard key.count >= prefixByteCount, key.prefix(4).elementsEqual(lowerBound) else { return nil }
        return Kind(tag: key[4])
    }

    /// A key without the prefix and its kind.
    package static func rest(of key: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(rebasing: key[prefixByteCount...])
    }
}
