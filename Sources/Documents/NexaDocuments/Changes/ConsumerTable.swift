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
}

/// The consumers of a store. They are ordinary keys of the engine, so the WAL, snapshots and backups
/// carry them. They sort after the catalog, which an acknowledgement therefore does not change.
///
///     key     [0 0 0 0] 7F [database] 00 [name]
///     value   [i64 BE updatedAt][u8 1: of a live query][resume token]
///
/// Every call may wait for the disk.
package final class ConsumerTable: Sendable {
    package struct Entry: Equatable {
        package let position: StreamPosition
        package let isLive: Bool

        package init(_ position: StreamPosition, isLive: Bool) { (self.position, self.isLive) = (position, isLive) }
    }

    package static let countMax: Int = 10_000
    private static let prefix: [UInt8] = [0, 0, 0, 0, 0x7F]

    private let engine: Engine
    private let clock: WallClock
    /// Serializes changes.
    private let lock = NexaLock()

    package init(_ store: DocumentStore) { (engine, clock) = (store.engine, store.clock) }

    /// In the order of databases and names.
    package func list(in database: String? = nil, at lsn: LSN) throws(DocumentError) -> [Consumer] {
        let lower: [UInt8] = database.map { Self.key($0, "") } ?? Self.prefix
        return try read(from: lower, below: KeySpace.upperBound(ofPrefix: lower), at: lsn)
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
        let old: Entry? = try read(from: key, below: key + [0], at: lsn).first.map { Entry($0.position, isLive: $0.isLive) }
        let new: Entry? = try change(old)
        guard new != old else { return (old, false, lsn) }
        if old == nil, try list(at: lsn).count >= Self.countMax {
            throw DocumentError(.tooLarge, "A cluster holds at most \(Self.countMax) consumers")
        }
        let batch = WriteBatch(reserve: 256)
        if let new {
            var value: [UInt8] = withUnsafeBytes(of: clock.microseconds().bigEndian) { Array($0) }
            value.append(new.isLive ? 1 : 0)
            value += ResumeToken.encode(new.position)
            key.withUnsafeBytes { key in value.withUnsafeBytes { batch.put(key: key, value: $0) } }
        } else {
            key.withUnsafeBytes { batch.delete(key: $0) }
        }
        return (
            new, true, try DocumentError.mapping { () throws(StorageError) in try engine.commit(batch, durability: durability) }
        )
    }

    private static func key(_ database: String, _ name: String) -> [UInt8] { prefix + Array("\(database)\0\(name)".utf8) }

    private func read(from lower: [UInt8], below upper: [UInt8], at lsn: LSN) throws(DocumentError) -> [Consumer] {
        let snapshot: Snapshot = engine.makeSnapshot(atLeast: lsn)
        defer { snapshot.release() }
        let entries = engine.makeReader().makeIterator(lowerBound: lower, upperBound: upper, at: snapshot.lsn)
        var consumers: [Consumer] = []
        try DocumentError.mapping { () throws(StorageError) in try entries.seekToFirst() }
        while entries.isValid {
            let (names, value) = (entries.key.dropFirst(Self.prefix.count).split(separator: 0), entries.value)
            guard names.count == 2, value.count > 9,
                let position = ResumeToken.decode(UnsafeRawBufferPointer(rebasing: value[9...]))
            else { throw DocumentError(.corruption, "The entry of a consumer cannot be read; run `nexadb check`") }
            consumers.append(
                Consumer(
                    database: String(decoding: names[0], as: UTF8.self), name: String(decoding: names[1], as: UTF8.self),
                    position: position, isLive: value[8] == 1, updatedAt: Int64(bigEndian: value.loadUnaligned(as: Int64.self))))
            try DocumentError.mapping { () throws(StorageError) in try entries.next() }
        }
        return consumers
    }
}
