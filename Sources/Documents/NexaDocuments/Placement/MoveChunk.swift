import CSupport
import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// Documents and channels on their way to another cluster, in the format of a batch. Each key occurs
/// once. In place of a collection's id it has the collection's place in the schema, from 1. Range
/// deletes come first, and each empties a collection. A `Receipt` has the place 0, and may recur.
package struct MoveChunk {
    /// A chunk ends with the entry that reaches this size.
    package static let byteCountMax: Int = 2 << 20
    /// Small collections share a chunk. Each costs two seeks.
    package static let collectionCountMax: Int = 1_000
    /// Of one scan, with what it skips.
    private static let readByteCountMax: Int = 32 << 20

    package let batch = WriteBatch(reserve: 64 << 10)

    package init() {}

    package var isFull: Bool { batch.byteCount >= Self.byteCountMax }
    package var digest: String { Hex.string(nexa_xxh3(batch.bytes.baseAddress, batch.byteCount, 0)) }

    /// The collection of the key of a document or channel.
    static func collectionID(ofKey key: UnsafeRawBufferPointer) -> UInt32? {
        if let id = ChannelRecord.collectionID(ofKey: key) { return id }
        return KeySpace.id(of: key).flatMap { $0 == KeySpace.catalogID || $0 & KeySpace.indexBit != 0 ? nil : $0 }
    }

    /// The collection that a range delete empties. Nil for any other operation.
    static func emptiedID(by operation: NexaStorage.BatchOperation) -> UInt32? {
        guard operation.kind == .rangeDelete, operation.key.count == Collection.prefixByteCount else { return nil }
        return collectionID(ofKey: operation.key)
    }

    /// Calls `body` with the key of the same document or channel in another collection.
    static func withKey<Result, Failure>(
        _ key: UnsafeRawBufferPointer, in id: UInt32, _ body: (UnsafeRawBufferPointer) throws(Failure) -> Result
    ) throws(Failure) -> Result {
        let offset: Int = KeySpace.id(of: key) == KeySpace.catalogID ? ChannelRecord.prefix.count : 0
        return try withUnsafeTemporaryAllocation(byteCount: key.count, alignment: 1) { copy throws(Failure) in
            copy.copyMemory(from: key)
            copy.storeBytes(of: id.bigEndian, toByteOffset: offset, as: UInt32.self)
            return try body(UnsafeRawBufferPointer(copy))
        }
    }

    /// An empty `value` deletes. Whether a document has replaced another is a fact of one store only.
    func add(_ key: UnsafeRawBufferPointer, _ value: UnsafeRawBufferPointer, place: UInt32) {
        Self.withKey(key, in: place) { placed in
            guard !value.isEmpty else { return batch.delete(key: placed) }
            batch.put(key: placed, valueByteCount: value.count) { copy in
                copy.copyMemory(from: value)
                if KeySpace.id(of: key) != KeySpace.catalogID { copy[0] &= ~DocumentFlags.replaced.rawValue }
            }
        }
    }

    /// Fills the chunk from the collections at `places`, at one LSN: the channels of each and then its
    /// documents, expired ones included. In the first it goes on after `key`, unless that is empty.
    /// Returns how many were read to their end, and the last key that was read of the next, or none.
    /// - Parameters:
    ///   - collections: in the order of the schema.
    ///   - last: what was written after it is skipped.
    package func scan(
        _ places: [UInt64], of collections: [Collection], after key: [UInt8], through last: LSN = .max, _ engine: Engine
    ) throws(DocumentError) -> (finishedCount: Int, lastKey: [UInt8], lsn: LSN) {
        guard (1...Self.collectionCountMax).contains(places.count), places.allSatisfy({ $0 >= 1 && $0 <= collections.count })
        else {
            throw DocumentError(
                .badRequest, "'places' must be 1 to \(Self.collectionCountMax) places in the schema",
                details: [.init("field", "places")])
        }
        guard key.count <= NameRules.keyByteCountMax else {
            throw DocumentError(.badRequest, "'after_key' is longer than a key", details: [.init("field", "after_key")])
        }
        let snapshot: Snapshot = engine.makeSnapshot(atLeast: try engine.settledLSN())
        let reader: Reader = engine.makeReader()
        defer {
            reader.release()
            snapshot.release()
        }
        var readByteCount: Int = 0
        func copy(from lower: [UInt8], to upper: [UInt8], place: UInt32, isWhole: Bool) throws(StorageError) -> [UInt8]? {
            let entries = reader.makeIterator(lowerBound: lower, upperBound: upper, at: snapshot.lsn, fillCache: false)
            try entries.seekToFirst()
            while entries.isValid {
                if entries.lsn <= last { add(entries.key, entries.value, place: place) }
                readByteCount += entries.key.count + entries.value.count
                if isFull || readByteCount >= Self.readByteCountMax, !isWhole {
                    return Array(DocumentWorker.documentKey(entries.key))
                }
                try entries.next()
            }
            return nil
        }
        return try DocumentError.mapping { () throws(StorageError) in
            for (finishedCount, place) in places.lazy.map({ UInt32($0) }).enumerated() {
                let (collection, after): (Collection, [UInt8]) = (collections[Int(place) - 1], finishedCount == 0 ? key : [])
                if after.isEmpty, case let prefix = ChannelRecord.key(collection.id) {
                    _ = try copy(from: prefix, to: KeySpace.upperBound(ofPrefix: prefix), place: place, isWhole: true)
                }
                let (lower, upper): ([UInt8], [UInt8]) = (collection.keySpace.lower + after + [0], collection.keySpace.upper)
                if let lastKey = try copy(from: lower, to: upper, place: place, isWhole: false) {
                    return (finishedCount, lastKey, snapshot.lsn)
                }
                if isFull { return (finishedCount + 1, [], snapshot.lsn) }
            }
            return (places.count, [], snapshot.lsn)
        }
    }
}

/// Collects the final versions that a run of WAL records leaves in one database.
///
/// Applied as a whole, they lead from one state of the source to another, so they satisfy its unique
/// indexes. A record that is larger than a chunk is sent in parts: first the deletes of all documents
/// that it replaces, then the new versions. Every state in between is a subset of one of the source's.
package struct MoveChanges {
    private struct Entry {
        let key: [UInt8]
        let place: UInt32
        /// Empty: deleted.
        var value: [UInt8]
        /// The document existed before the first of the records.
        let replaces: Bool
    }

    /// By collection id.
    private let places: [UInt32: UInt32]
    /// Of the database's receipts.
    private let tag: [UInt8]
    private var entries: [Entry] = []
    private var positions: [[UInt8]: Int] = [:]
    /// The places of the collections whose content a record has replaced. Such a collection keeps its
    /// id, so the replay has also given the target what was written to its predecessor.
    private var emptied: Set<UInt32> = []
    package private(set) var byteCount: Int = 0

    package init(of database: String, places: [UInt32: UInt32]) { (self.places, tag) = (places, Receipt.tag(of: database)) }

    package var isEmpty: Bool { entries.isEmpty && emptied.isEmpty }

    /// Returns false if the payload is no batch.
    package mutating func add(_ payload: UnsafeRawBufferPointer) -> Bool {
        var cursor = BatchCursor(payload)
        while !cursor.isAtEnd {
            guard let operation = try? cursor.next() else { return false }
            if let place = MoveChunk.emptiedID(by: operation).flatMap({ places[$0] }) {
                emptied.insert(place)
                for position in entries.indices where entries[position].place == place { entries[position].value = [] }
            }
            // Any other range delete belongs to a drop, which the schema shows.
            guard operation.kind != .rangeDelete, let place = place(ofKey: operation.key) else { continue }
            let (key, value): ([UInt8], [UInt8]) = (Array(operation.key), operation.kind == .put ? Array(operation.value) : [])
            byteCount += key.count + value.count
            if let position = positions[key] {
                entries[position].value = value
                continue
            }
            let isDocument: Bool = KeySpace.id(of: operation.key) != KeySpace.catalogID
            let replaces: Bool = isDocument && value.first.map { DocumentFlags(rawValue: $0).contains(.replaced) } ?? true
            positions[key] = entries.count
            entries.append(Entry(key: key, place: place, value: value, replaces: replaces))
        }
        return true
    }

    private func place(ofKey key: UnsafeRawBufferPointer) -> UInt32? {
        Receipt.isKey(key, tag: tag) ? Receipt.place : MoveChunk.collectionID(ofKey: key).flatMap { places[$0] }
    }

    /// Fills `chunk` from the entry `offset` on. Returns the next offset, or 0 after the last entry.
    package func write(to chunk: MoveChunk, from offset: Int) -> Int {
        func add(_ entry: Entry, _ value: [UInt8]) {
            entry.key.withUnsafeBytes { key in value.withUnsafeBytes { chunk.add(key, $0, place: entry.place) } }
        }
        for place in emptied.sorted() where offset == 0 {
            let (lower, upper): ([UInt8], [UInt8]) = (CatalogRecord.bytes(of: place), CatalogRecord.bytes(of: place + 1))
            lower.withUnsafeBytes { lower in upper.withUnsafeBytes { chunk.batch.deleteRange(start: lower, end: $0) } }
        }
        guard byteCount > 2 * MoveChunk.byteCountMax else {
            for entry in entries { add(entry, entry.value) }
            return 0
        }
        let count: Int = entries.count
        for next in min(offset, 2 * count)..<2 * count {
            if chunk.isFull || (next == count && chunk.batch.count > 0) { return next }
            let entry: Entry = entries[next % count]
            if next >= count { add(entry, entry.value) } else if entry.replaces { add(entry, []) }
        }
        return 0
    }
}
