import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// A named position in the WAL, like a logical replication slot of PostgreSQL.
package struct Consumer: Equatable, Sendable {
    package let database: String
    package let name: String
    package var position: StreamPosition
    package var isLive: Bool
    /// When it was created or last advanced, in microseconds since 1970.
    package var updatedAt: Int64

    package init(database: String, name: String, position: StreamPosition, isLive: Bool, updatedAt: Int64) {
        (self.database, self.name, self.position, self.isLive, self.updatedAt) = (database, name, position, isLive, updatedAt)
    }

    /// As a move sends it.
    package var portable: MessagePackValue {
        ["name": .string(name), "position": position.token, "live": .bool(isLive), "updated_at": .int(updatedAt)]
    }

    package init(portable fields: MoveFields, in database: String) throws(DocumentError) {
        self.init(
            database: database, name: try fields.text("name"), position: try fields.token("position"),
            isLive: fields.flag("live"),
            updatedAt: try fields.read("updated_at", \.intValue))
        try Catalog.check(name, isNameOf: "consumer")
    }
}

/// The consumers of a store. They are ordinary keys of the engine, so the WAL, snapshots and backups
/// carry them. They sort after the catalog, which an acknowledgement therefore does not change.
///
///     key     [0 0 0 0] 7F [database] 00 [name]
///     value   [i64 BE updatedAt][u8 1: of a live query][resume token]
///
///     key     [0 0 0 0] 81
///     value   the roster: 8 bytes that change whenever a consumer is created or dropped
///
/// Every call may wait for the disk.
package final class ConsumerTable: Sendable {
    package struct Entry: Equatable {
        package let position: StreamPosition
        package let isLive: Bool

        package init(_ position: StreamPosition, isLive: Bool) { (self.position, self.isLive) = (position, isLive) }
    }

    package static let countMax: Int = 10_000
    static let prefix: [UInt8] = [0, 0, 0, 0, 0x7F]
    static let rosterKey: [UInt8] = [0, 0, 0, 0, 0x81]

    private let engine: Engine
    private let clock: WallClock
    /// Serializes changes.
    private let lock = NexaLock()

    package init(_ store: DocumentStore) { (engine, clock) = (store.engine, store.clock) }

    /// In the order of databases and names.
    package func list(in database: String? = nil, at lsn: LSN) throws(DocumentError) -> [Consumer] {
        let lower: [UInt8] = database.map { Self.key($0, "") } ?? Self.prefix
        try engine.waitUntilApplied(lsn, mayBlock: true)
        let snapshot: Snapshot = engine.makeSnapshot(atLeast: lsn)
        defer { snapshot.release() }
        let entries = engine.makeReader().makeIterator(
            lowerBound: lower, upperBound: KeySpace.upperBound(ofPrefix: lower), at: snapshot.lsn)
        var consumers: [Consumer] = []
        try DocumentError.mapping { () throws(StorageError) in try entries.seekToFirst() }
        while entries.isValid {
            consumers.append(try Self.consumer(Array(entries.key), Array(entries.value)))
            try DocumentError.mapping { () throws(StorageError) in try entries.next() }
        }
        return consumers
    }

    /// The newest state of all consumers, given an earlier result. Unless one was created or dropped
    /// since, this takes only point reads: an iterator would make a bulk load sort its memtable.
    package func reread(_ known: [Consumer], roster: [UInt8]?) throws(DocumentError) -> (consumers: [Consumer], roster: [UInt8]?)
    {
        let reader: Reader = engine.makeReader()
        let current: [UInt8]? = try get(Self.rosterKey, reader)
        guard current == roster else { return (try list(at: engine.newestLSN), current) }
        var consumers: [Consumer] = []
        for each in known {
            if let consumer = try find(Self.key(each.database, each.name), reader) { consumers.append(consumer) }
        }
        return (consumers, current)
    }

    /// Replaces the entry of a consumer by what `change` makes of it. Nil stands for a consumer
    /// that does not exist. A response about the result has to wait for `lsn`.
    package func change(
        _ name: String, in database: String, durability: Durability,
        _ change: (Entry?) throws(DocumentError) -> Entry?
    ) throws(DocumentError) -> (entry: Entry?, isChanged: Bool, lsn: LSN) {
        try Catalog.check(database, isNameOf: "database")
        try Catalog.check(name, isNameOf: "consumer")
        lock.lock()
        defer { lock.unlock() }
        let (key, lsn): ([UInt8], LSN) = (Self.key(database, name), engine.newestLSN)
        try engine.waitUntilApplied(lsn, mayBlock: true)
        let old: Entry? = try find(key, engine.makeReader()).map { Entry($0.position, isLive: $0.isLive) }
        let new: Entry? = try change(old)
        guard new != old else { return (old, false, lsn) }
        if old == nil, try list(at: lsn).count >= Self.countMax {
            throw DocumentError(.tooLarge, "A cluster holds at most \(Self.countMax) consumers")
        }
        let batch = WriteBatch(reserve: 256)
        if let new {
            if old == nil { Self.noteRoster(after: lsn, in: batch) }
            let now: Int64 = clock.microseconds()
            Self.put(
                Consumer(database: database, name: name, position: new.position, isLive: new.isLive, updatedAt: now), in: batch)
        } else {
            Self.delete(name, in: database, after: lsn, in: batch)
        }
        return (
            new, true, try DocumentError.mapping { () throws(StorageError) in try engine.commit(batch, durability: durability) }
        )
    }

    // MARK: Parts of a record that follows `lsn`

    package static func noteRoster(after lsn: LSN, in batch: WriteBatch) {
        rosterKey.withUnsafeBytes { key in withUnsafeBytes(of: lsn.bigEndian) { batch.put(key: key, value: $0) } }
    }

    /// A new consumer needs `noteRoster`, too.
    package static func put(_ consumer: Consumer, in batch: WriteBatch) {
        var value: [UInt8] = withUnsafeBytes(of: consumer.updatedAt.bigEndian) { Array($0) }
        value.append(consumer.isLive ? 1 : 0)
        value += ResumeToken.encode(consumer.position)
        key(consumer.database, consumer.name).withUnsafeBytes { key in value.withUnsafeBytes { batch.put(key: key, value: $0) } }
    }

    package static func delete(_ name: String, in database: String, after lsn: LSN, in batch: WriteBatch) {
        noteRoster(after: lsn, in: batch)
        key(database, name).withUnsafeBytes { batch.delete(key: $0) }
    }

    package static func replace(in database: String, by consumers: [Consumer], after lsn: LSN, in batch: WriteBatch) {
        let lower: [UInt8] = key(database, "")
        lower.withUnsafeBytes { start in
            KeySpace.upperBound(ofPrefix: lower).withUnsafeBytes { batch.deleteRange(start: start, end: $0) }
        }
        noteRoster(after: lsn, in: batch)
        for consumer in consumers { put(consumer, in: batch) }
    }

    // MARK: Keys

    /// Nil for the key of anything else.
    static func database(ofKey key: UnsafeRawBufferPointer) -> String? {
        key.starts(with: prefix) ? String(decoding: key.dropFirst(prefix.count).prefix { $0 != 0 }, as: UTF8.self) : nil
    }

    private static func key(_ database: String, _ name: String) -> [UInt8] { prefix + Array("\(database)\0\(name)".utf8) }

    private func get(_ key: [UInt8], _ reader: Reader) throws(DocumentError) -> [UInt8]? {
        let result: Result<[UInt8]?, StorageError> = key.withUnsafeBytes { key in
            Result { () throws(StorageError) in
                try reader.get(key, hash: DocumentWorker.hash(key), at: .max, mayBlock: true).map { Array($0.bytes) }
            }
        }
        return try result.mapError { DocumentError($0) }.get()
    }

    private func find(_ key: [UInt8], _ reader: Reader) throws(DocumentError) -> Consumer? {
        guard let value = try get(key, reader) else { return nil }
        return try Self.consumer(key, value)
    }

    private static func consumer(_ key: [UInt8], _ value: [UInt8]) throws(DocumentError) -> Consumer {
        let names: [ArraySlice<UInt8>] = key.dropFirst(prefix.count).split(separator: 0)
        guard names.count == 2, let position = value.dropFirst(9).withUnsafeBytes(ResumeToken.decode) else {
            throw DocumentError(.corruption, "The entry of a consumer cannot be read; run `nexadb check`")
        }
        return Consumer(
            database: String(decoding: names[0], as: UTF8.self), name: String(decoding: names[1], as: UTF8.self),
            position: position, isLive: value[8] == 1,
            updatedAt: value.withUnsafeBytes { Int64(bigEndian: $0.loadUnaligned(as: Int64.self)) })
    }
}
