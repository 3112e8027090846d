import CSupport
import NexaDocumentModel
import NexaStorage

/// The collections that a worker has looked up recently, found by the bytes of their names. A hit needs no allocation and no
/// lock.
///
/// Direct-mapped, and emptied when the catalog's version changes. The last hit is compared first, because consecutive requests
/// mostly use the same collection. Confined to one thread.
struct CollectionCache: ~Copyable {
    private static let slotCount = 64

    private var slots: ContiguousArray<Collection?> = .init(repeating: nil, count: slotCount)
    private var version: UInt64 = 0

    private var last: Collection?
    /// The names by which `last` was looked up: the database's, then the collection's.
    private let lastNames: UnsafeMutableRawPointer = .allocate(byteCount: 2 * NameRules.nameByteCountMax, alignment: 8)
    private var lastDatabaseByteCount = 0
    /// 0 while there is no last hit: no name is empty.
    private var lastNameByteCount = 0
    private var lastCollectionID: UInt32 = 0

    deinit { lastNames.deallocate() }

    /// The id of the collection with these names if it was the last hit; this saves the reference count. Nil if its documents can
    /// expire: then a read needs the collection itself.
    @inline(__always)
    func lastID(database: UnsafeRawBufferPointer, name: UnsafeRawBufferPointer, version current: UInt64) -> UInt32? {
        isLast(database, name, current) && lastCollectionID != 0 ? lastCollectionID : nil
    }

    /// The cached collection of that name, unless the catalog has changed since it was stored. An empty `database` means
    /// `default`.
    @inline(__always)
    mutating func find(
        database: UnsafeRawBufferPointer, name: UnsafeRawBufferPointer, version current: UInt64
    ) -> Collection? {
        isLast(database, name, current) ? last : findOther(database: database, name: name, version: current)
    }

    mutating func store(_ collection: Collection, database: UnsafeRawBufferPointer, name: UnsafeRawBufferPointer) {
        slots[Self.slot(database, name)] = collection
    }

    @inline(__always)
    private func isLast(_ database: UnsafeRawBufferPointer, _ name: UnsafeRawBufferPointer, _ current: UInt64) -> Bool {
        current == version && name.count == lastNameByteCount && database.count == lastDatabaseByteCount && name.count > 0
            && Self.matches(name, lastNames + database.count) && Self.matches(database, lastNames)
    }

    /// Whether the bytes at `stored` begin with `name`. For names this short, a call of `memcmp`
    /// costs more than the comparison.
    @inline(__always)
    private static func matches(_ name: UnsafeRawBufferPointer, _ stored: UnsafeMutableRawPointer) -> Bool {
        guard let start: UnsafeRawPointer = name.baseAddress else { return true }
        var offset: Int = name.count
        while offset >= 4 {
            offset &-= 4
            let word: UInt32 = (start + offset).loadUnaligned(as: UInt32.self)
            if word != (stored + offset).loadUnaligned(as: UInt32.self) { return false }
        }
        while offset > 0 {
            offset &-= 1
            if (start + offset).load(as: UInt8.self) != (stored + offset).load(as: UInt8.self) { return false }
        }
        return true
    }

    @inline(never)
    private mutating func findOther(
        database: UnsafeRawBufferPointer, name: UnsafeRawBufferPointer, version current: UInt64
    ) -> Collection? {
        if current != version {
            for index in slots.indices { slots[index] = nil }
            last = nil
            lastNameByteCount = 0
            version = current
            return nil
        }
        let fullDatabase = database.count == 0 ? DocumentWorker.defaultDatabase : database
        guard let collection = slots[Self.slot(fullDatabase, name)], collection.isNamed(database: fullDatabase, name: name)
        else { return nil }
        last = collection
        lastCollectionID = collection.hasTTL ? 0 : collection.id
        lastDatabaseByteCount = database.count
        lastNameByteCount = name.count
        if let start = database.baseAddress { lastNames.copyMemory(from: start, byteCount: database.count) }
        (lastNames + database.count).copyMemory(from: name.baseAddress!, byteCount: name.count)
        return collection
    }

    @inline(__always)
    private static func slot(_ database: UnsafeRawBufferPointer, _ name: UnsafeRawBufferPointer) -> Int {
        let seed = nexa_xxh3(database.baseAddress, database.count, 0)
        return Int(truncatingIfNeeded: nexa_xxh3(name.baseAddress, name.count, seed)) & (slotCount - 1)
    }
}
