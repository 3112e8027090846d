import NexaDocumentModel
import NexaStorage
import NexaSystem
import NexaWire

/// The consumers of a store. They are ordinary keys of the engine, so the WAL, snapshots and backups
/// carry them. They sort after the catalog, which an acknowledgement therefore does not change.
///
///     key     [0 0 0 0] 7F [database] 00 [name]
///     value   [i64 BE updatedAt][u8 1 if of a live query, plus twice its tenure][resume token]
///
///     key     [0 0 0 0] 81
///     value   the roster: 8 bytes that change whenever a consumer is created, ended or dropped
///
/// Every call may wait for the disk.
package final class ConsumerTable: Sendable {
    /// Beyond this many in the cluster, only a database within its guaranteed number gets another.
    package static let sharedCountMax: Int = 10_000
    package static let guaranteedCount: Int = 100
    static let prefix: [UInt8] = [0, 0, 0, 0, 0x7F]
    static let rosterKey: [UInt8] = [0, 0, 0, 0, 0x81]

    private let catalog: Catalog
    private let engine: Engine
    /// Serializes changes.
    private let lock = NexaLock()
    /// Guarded by `lock`.
    nonisolated(unsafe) private var census: ConsumerCensus?

    package convenience init(_ store: DocumentStore) { self.init(store.catalog) }

    init(_ catalog: Catalog) { (self.catalog, engine) = (catalog, catalog.engine) }

    /// The consumers of the database that has this name now.
    package func list(in database: String, at lsn: LSN) throws(DocumentError) -> [Consumer] {
        try all(in: database, at: lsn).filter { $0.tenure == .current }
    }

    /// With the ended ones, in the order of databases and names.
    package func all(in database: String? = nil, at lsn: LSN) throws(DocumentError) -> [Consumer] {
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
        guard current == roster else { return (try all(at: engine.newestLSN), current) }
        var consumers: [Consumer] = []
        for each in known {
            if let consumer = try find(Self.key(each.database, each.name), reader) { consumers.append(consumer) }
        }
        return (consumers, current)
    }

    /// Replaces the entry of a consumer by what `change` makes of it, given the database that has the
    /// name. Nil stands for a consumer that does not exist. `change` runs again if a drop, a rename
    /// or a move has intervened. A response about the result has to wait for `lsn`.
    ///
    /// `isGranted`: a grant names the database, so it has its guaranteed number before it exists.
    package func change(
        _ name: String, in database: String, isGranted: Bool, durability: Durability,
        _ change: (Consumer?, DatabaseEntry?) throws(DocumentError) -> Consumer?
    ) throws(DocumentError) -> (consumer: Consumer?, lsn: LSN) {
        try Catalog.check(database, isNameOf: "database")
        try Catalog.check(name, isNameOf: "consumer")
        lock.lock()
        defer { lock.unlock() }
        while true {
            let (version, view, lsn): (UInt64, CatalogView, LSN) = (catalog.version, catalog.view, engine.newestLSN)
            let (old, owner): (Consumer?, DatabaseEntry?) = (try newest(name, in: database), view.database(database))
            var new: Consumer? = try change(old, owner)
            guard new != old else { return (old, max(lsn, engine.newestLSN)) }
            new?.updatedAt = catalog.clock.microseconds()
            let isAdded: Bool = new?.tenure == .current && old?.tenure != .current
            let obsolete: [Consumer] =
                isAdded
                ? try takeCensus().makeRoom(
                    in: database, isGuaranteed: isGranted || owner != nil, view, now: catalog.clock.microseconds()) : []
            // A blank store gets its version only with its first catalog record.
            if new?.needsRelease20 == true, catalog.clusterVersion.stored < .release20 { try catalog.raiseClusterVersion() }

            // A drop ends the consumers that it finds under this lock.
            catalog.changes.lock()
            defer { catalog.changes.unlock() }
            let isUnchanged: Bool = catalog.version == version
            if !isUnchanged, try newest(name, in: database) != old || catalog.view.database(database)?.id != owner?.id {
                continue
            }
            return (new, try replace(old, by: new, deleting: isUnchanged ? obsolete : [], durability))
        }
    }

    /// Under `lock` and the catalog's `changes`, which every writer of the roster holds.
    private func replace(_ old: Consumer?, by new: Consumer?, deleting obsolete: [Consumer], _ durability: Durability)
        throws(DocumentError) -> LSN
    {
        let (batch, last): (WriteBatch, LSN) = (WriteBatch(reserve: 256), engine.newestLSN)
        for each in obsolete + (new == nil ? old.map { [$0] } ?? [] : []) {
            Self.delete(each.name, in: each.database, after: last, in: batch)
        }
        if let new {
            if old?.tenure != new.tenure { Self.noteRoster(after: last, in: batch) }
            Self.put(new, in: batch)
        }
        var isCounted: Bool = old == nil && obsolete.isEmpty
        if isCounted { isCounted = try get(Self.rosterKey, engine.makeReader()) == census?.roster }
        let lsn: LSN = try DocumentError.mapping { () throws(StorageError) in try engine.commit(batch, durability: durability) }
        if isCounted, let new {
            census?.add(to: new.database, roster: Self.roster(after: last))
        } else if old?.tenure != .current {
            census = nil
        }
        return lsn
    }

    /// Under `lock`.
    private func takeCensus() throws(DocumentError) -> ConsumerCensus {
        let roster: [UInt8]? = try get(Self.rosterKey, engine.makeReader())
        if let census, census.roster == roster { return census }
        let taken = ConsumerCensus(try all(at: engine.newestLSN), roster: roster)
        census = taken
        return taken
    }

    private func newest(_ name: String, in database: String) throws(DocumentError) -> Consumer? {
        try engine.waitUntilApplied(engine.newestLSN, mayBlock: true)
        return try find(Self.key(database, name), engine.makeReader())
    }

    // MARK: Parts of a record that follows `lsn`

    package static func noteRoster(after lsn: LSN, in batch: WriteBatch) {
        rosterKey.withUnsafeBytes { key in roster(after: lsn).withUnsafeBytes { batch.put(key: key, value: $0) } }
    }

    private static func roster(after lsn: LSN) -> [UInt8] { withUnsafeBytes(of: lsn.bigEndian) { Array($0) } }

    /// A new consumer needs `noteRoster`, too.
    package static func put(_ consumer: Consumer, in batch: WriteBatch) {
        var value: [UInt8] = withUnsafeBytes(of: consumer.updatedAt.bigEndian) { Array($0) }
        value.append((consumer.isLive ? 1 : 0) | consumer.tenure.rawValue << 1)
        value += consumer.storedToken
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
        guard names.count == 2, let token = value.dropFirst(9).withUnsafeBytes(ResumeToken.content),
            let tenure = Consumer.Tenure(rawValue: value[8] >> 1)
        else {
            throw DocumentError(.corruption, "The entry of a consumer cannot be read; run `nexadb check`")
        }
        var consumer = Consumer(
            database: String(decoding: names[0], as: UTF8.self), name: String(decoding: names[1], as: UTF8.self),
            position: token.position, isLive: value[8] & 1 == 1,
            updatedAt: value.withUnsafeBytes { Int64(bigEndian: $0.loadUnaligned(as: Int64.self)) })
        (consumer.scope, consumer.tenure) = (token.scope ?? .undecided, tenure)
        return consumer
    }
}
