import CSupport
import NexaBlockingClient
import NexaDocumentModel
import NexaDocuments
import NexaIndexes
import NexaStorage
import NexaSystem
import NexaWire

/// Copies collections, with their indexes, validators and channels, from a restored store into a running node
/// or cluster. Documents are sent as they were stored, and keep their timestamps.
///
/// A new collection is filled under a staging name and renamed when it is complete. That name
/// identifies the target and the restored position, so a repeated command resumes it, and one for
/// another position drops it. Documents go through an ingest channel, whose offset counts the
/// entries of the restored collection.
package struct CollectionCopy {
    package struct Skipped: Sendable {
        package var collection: String
        package var id: String
        package var reason: String
    }

    package struct Outcome: Sendable {
        package var collectionCount: Int = 0
        package var indexCount: Int = 0
        package var documentCount: UInt64 = 0
        /// Documents whose `_id` an existing collection has.
        package var presentCount: UInt64 = 0
        /// Documents that the target refused, those of them that a unique index did, and the first
        /// few.
        package var rejectedCount: UInt64 = 0
        package var duplicateCount: UInt64 = 0
        package var skipped: [Skipped] = []
        /// Why the target refused the limits of the database.
        package var limitsRefusal: String?
        /// What else was left out, or will change the documents.
        package var notes: [String] = []
    }

    private static let batchByteCount: Int = 1 << 20
    private static let batchCount: Int = 2_000
    private static let retryLimit: Duration = .seconds(60)
    private static let channelName: String = ToolChannel.prefix + "restore"
    private static let skippedCountMax: Int = 100

    private let source: Selection
    private let target: Selection
    /// The end of the staging names of this source and position.
    private let tag: String
    private let connection: FailoverConnection
    /// The target may exist. Only documents that it lacks are written, and its indexes stay as they are.
    private let addsMissing: Bool
    package var createsTTLIndexes: Bool = true
    /// The time of the restored state, in microseconds. A document that had expired by then is not
    /// part of it, even if its delete was still to come. Nil copies all.
    package var expiryTime: Int64?
    /// Of every write. With less than a majority, a failover can lose part of the copy unnoticed.
    package var writeConcern: MessagePackValue = "majority"
    package private(set) var outcome = Outcome()

    /// Throws `conflict` if the target exists, so that this is known before anything is restored.
    /// - Parameter position: identifies the restored state.
    package init(
        _ source: Selection, at position: String, to target: Selection, over connection: FailoverConnection, addsMissing: Bool
    ) throws(BackupError) {
        self.source = source
        self.target = target
        self.connection = connection
        self.addsMissing = addsMissing
        tag = "_" + Self.digest("\(source) \(position) \(target)")
        for name in [target.database] + (target.collection.map { [$0] } ?? [])
        where !Array(name.utf8).withUnsafeBytes(NameRules.isValidName) {
            throw .refused("'\(name)' is not a valid name for a database or a collection")
        }
        _ = try existingCollections()
    }

    private static func digest(_ text: String) -> String { Hex.string(nexa_xxh3(text, text.utf8.count, 0)) }

    private func stagingName(of name: String) -> String { RestoreStaging.prefix + Self.digest(name) + tag }

    private func isOwnStaging(_ name: String) -> Bool { RestoreStaging.isName(name) && name.hasSuffix(tag) }

    private func exists(_ selection: Selection) -> BackupError {
        .conflict("\(selection) exists: choose a new name, or pass --missing-only to add the documents that it lacks")
    }

    private func existingCollections() throws(BackupError) -> Set<String> {
        let names: [String]
        do throws(BackupError) {
            names = try request(.listCollections, nil)["collections"]?.arrayValue?.compactMap(\.stringValue) ?? []
        } catch .node(let error) where error.code == "NO_SUCH_DATABASE" {
            return []
        }
        // An interrupted copy of a database may have renamed some of its collections.
        let isResumed: Bool = names.contains(where: isOwnStaging)
        let isTaken: Bool =
            target.collection.map(names.contains) ?? (!isResumed && names.contains { !RestoreStaging.isName($0) })
        if isTaken, !addsMissing, target.collection == nil, names.contains(where: RestoreStaging.isName) {
            throw .conflict("\(target) holds an unfinished restore of another moment or source: drop it, or choose a new name")
        }
        guard addsMissing || !isTaken else { throw exists(target) }
        return Set(names)
    }

    /// - Parameter poll: called with the state so far; may throw to end the copy.
    package mutating func run(from engine: Engine, poll: (Outcome) throws(BackupError) -> Void) throws(BackupError) {
        let store: DocumentStore = try BackupError.inDocuments { () throws(DocumentError) in
            try DocumentStore(engine: engine, accessMethods: .builtIn(engine))
        }
        let selected: [Collection] = source.collections(in: store.catalog.view)
        let collections: [Collection] = selected.filter { source.collection != nil || !RestoreStaging.isName($0.name) }
        for other in selected where source.collection == nil && RestoreStaging.isName(other.name) {
            outcome.notes.append("\(other.name) is left out: a restore was filling it; --collection restores it")
        }
        let existing: Set<String> = try existingCollections()
        do throws(BackupError) {
            if existing.isEmpty { _ = try request(.createDatabase, nil) }
        } catch .node(let error) where error.code == "CONFLICT" {}
        let ownPrefix: String = RestoreStaging.prefix + (target.collection.map(Self.digest) ?? "")
        for name in existing where RestoreStaging.isName(name) && name.hasPrefix(ownPrefix) && !name.hasSuffix(tag) {
            _ = try request(.dropCollection, name)
        }

        let names: [String] = collections.map { target.collection ?? $0.name }
        // All staging collections are created first. So one that is gone while another is left was
        // renamed.
        for (collection, name) in zip(collections, names) {
            let staging: String = stagingName(of: name)
            if existing.contains(name), existing.contains(staging) {
                guard addsMissing else { throw exists(Selection(database: target.database, collection: name)) }
                _ = try request(.dropCollection, staging)
            } else if !existing.contains(name), !existing.contains(staging) {
                _ = try request(
                    .createCollection, staging, collection.vectorDimensions.map { [.init("dimensions", .int(Int64($0)))] } ?? [])
            }
        }
        var staged: [(staging: String, name: String, count: UInt64?)] = []
        for (collection, name) in zip(collections, names) {
            if existing.contains(name) {
                try add(collection, to: name, engine, poll)
            } else {
                staged.append((stagingName(of: name), name, try build(collection, for: name, engine, poll)))
            }
            outcome.collectionCount += 1
        }
        for (staging, name, count) in staged {
            if let count, try request(.count, staging)["count"]?.intValue != Int64(count) {
                throw .conflict("\(staging) has changed during the restore: is another one running?")
            }
            try Self.onNode { () throws(ClientError) in try makeWriter(Self.channelName, of: staging).drop() }
            _ = try request(.renameCollection, staging, [.init("to", .string(name))])
        }
        guard source.collection == nil, OwnedKind.limits.fate(in: .restore) == .follows else { return }
        if let limits = store.catalog.view.limits(of: source.database) { try copy(limits) }
    }

    /// Limits come last, because they may forbid the copy. A target keeps those that it has.
    private mutating func copy(_ limits: TenantLimits) throws(BackupError) {
        guard try request(.getDatabaseStats, nil)["limits"]?.mapValue?.isEmpty ?? true else { return }
        let given: [MessagePackValue.Entry] = limits.entries
        guard !addsMissing else { return outcome.notes.append("the database had limits then; --missing-only does not set them") }
        do throws(BackupError) {
            _ = try request(.alterDatabase, nil, given)
        } catch .node(let error) where error.code != nil {
            outcome.limitsRefusal = error.description
        }
    }

    /// Returns the number of documents that the staging collection must have; nil if some may
    /// expire.
    private mutating func build(
        _ collection: Collection, for name: String, _ engine: Engine, _ poll: (Outcome) throws(BackupError) -> Void
    ) throws(BackupError) -> UInt64? {
        let (staging, before): (String, UInt64) = (stagingName(of: name), outcome.documentCount)
        var expires: Bool = false
        for kind in OwnedKind.following(in: .restore) {
            switch kind {
            case .collections: try fill(staging, from: collection, engine, poll)
            case .indexes: expires = try copyIndexes(of: collection, for: name, poll)
            case .channels: try copyChannels(of: collection, to: staging, engine)
            // They follow the last collection.
            case .limits: break
            case .grants, .consumers, .streams, .idempotencyRecords, .leases, .placement, .moveProgress, .meters:
                invariantViolated("a restore into a running cluster cannot copy \(kind.rawValue)")
            }
        }
        if case let settings = collection.settings.entries, !settings.isEmpty {
            _ = try request(.alterCollection, staging, settings)
        }
        return expires ? nil : outcome.documentCount - before
    }

    private mutating func fill(
        _ staging: String, from collection: Collection, _ engine: Engine, _ poll: (Outcome) throws(BackupError) -> Void
    ) throws(BackupError) {
        let writer: BlockingChannelWriter = makeWriter(Self.channelName, of: staging)
        try Self.onNode { () throws(ClientError) in try writer.open() }
        // The offset is of use only if no entry before it was rejected or left out, or is gone.
        if let offset = writer.offset, case let stored = try request(.count, staging)["count"]?.intValue,
            writer.writtenCount != offset || writer.writtenCount != stored
        {
            try Self.onNode { () throws(ClientError) in
                try writer.drop()
                try writer.open()
            }
        }
        outcome.documentCount += writer.offset ?? 0
        try copyDocuments(of: collection, to: staging, engine, writer, poll)
    }

    /// Returns whether one of them has a TTL.
    private mutating func copyIndexes(
        of collection: Collection, for name: String, _ poll: (Outcome) throws(BackupError) -> Void
    ) throws(BackupError) -> Bool {
        let staging: String = stagingName(of: name)
        var expires: Bool = false
        for index in Self.indexes(of: collection) {
            let fields: MessagePackValue = .map(index)
            let label: String = "\(name).\(fields["name"]?.stringValue ?? "")"
            if fields["expire_after"] != nil {
                guard createsTTLIndexes else {
                    outcome.notes.append("the TTL index \(label) is left out")
                    continue
                }
                outcome.notes.append("the TTL index \(label) deletes what has expired; --no-ttl leaves it out")
                expires = true
            }
            // The request returns at its timeout, and is repeated to keep waiting.
            while try request(.createIndex, staging, index + [.init("timeout_ms", .int(1_000))])["state"] == "building" {
                try poll(outcome)
            }
            outcome.indexCount += 1
        }
        for index in collection.listedIndexes where !index.isKept {
            outcome.notes.append("the index \(name).\(index.name) is left out: its build had failed")
        }
        return expires
    }

    private func copyChannels(of collection: Collection, to staging: String, _ engine: Engine) throws(BackupError) {
        for (channel, offset) in try Self.channels(of: collection, engine) {
            let owner: MessagePackValue = try request(.openChannel, staging, [.init("name", .string(channel))])["owner"] ?? .null
            _ = try request(
                .channelWrite, staging,
                [
                    .init("name", .string(channel)), .init("owner", owner), .init("sequence", 1),
                    .init("source_offset", .string(offset)),
                ])
        }
    }

    /// Without their offsets, the writers would add the restored documents again.
    private static func channels(of collection: Collection, _ engine: Engine) throws(BackupError) -> [(String, offset: String)] {
        var channels: [(String, offset: String)] = []
        try BackupError.inDocuments { () throws(DocumentError) in
            try ChannelScan(engine).each(of: collection.id, at: engine.appliedLSN) { _, name, record in
                if let offset = record.offset, !ToolChannel.isName(name.utf8) { channels.append((name, offset)) }
            }
        }
        return channels
    }

    private mutating func add(
        _ collection: Collection, to name: String, _ engine: Engine, _ poll: (Outcome) throws(BackupError) -> Void
    ) throws(BackupError) {
        // A repeated command must look at every document again, so no other run shares this channel.
        let channel: String = Self.channelName + "." + Hex.string(UInt64.random(in: .min ... .max))
        let writer: BlockingChannelWriter = makeWriter(channel, of: name)
        try Self.onNode { () throws(ClientError) in try writer.open() }
        do throws(BackupError) {
            try copyDocuments(of: collection, to: name, engine, writer, poll)
        } catch {
            if case .node(let failure) = error, FailureClass(failure) != .permanent { throw error }
            // `writer` may have a batch in flight. The node bounds the channels that remain, so the
            // first error is the one to report.
            try? makeWriter(channel, of: name).drop()
            throw error
        }
        try Self.onNode { () throws(ClientError) in try writer.drop() }
        if try !Self.channels(of: collection, engine).isEmpty {
            outcome.notes.append(
                "\(name) had ingest channels then; --missing-only neither creates them nor changes their offsets")
        }
        let present: [MessagePackValue] = try request(.listIndexes, name)["indexes"]?.arrayValue ?? []
        for case let index? in present.filter({ $0["expire_after"]?.intValue != nil }).map({ $0["name"]?.stringValue }) {
            outcome.notes.append("the existing TTL index \(name).\(index) deletes what has expired: drop it first to keep that")
        }
        for case let index? in Self.indexes(of: collection).map({ MessagePackValue.map($0)["name"] })
        where !present.contains(where: { $0["name"] == index }) {
            outcome.notes.append("the index \(name).\(index.stringValue ?? "") existed then; --missing-only does not create it")
        }
    }

    /// The fields of CREATE_INDEX for each index whose build has not failed.
    private static func indexes(of collection: Collection) -> [[MessagePackValue.Entry]] {
        collection.listedIndexes.filter { $0.isKept }.map { $0.definitionFields }
    }

    private func makeWriter(_ channel: String, of name: String) -> BlockingChannelWriter {
        let leader = LeaderConnection(beside: connection.owner(of: target.database), limit: Self.retryLimit)
        let fields: [MessagePackValue.Entry] = [
            .init("database", .string(target.database)), .init("collection", .string(name)), .init("w", writeConcern),
        ]
        return BlockingChannelWriter(leader, name: channel, target: fields, kind: .operations)
    }

    /// Sends the entries after the writer's offset.
    private mutating func copyDocuments(
        of collection: Collection, to name: String, _ engine: Engine, _ writer: BlockingChannelWriter,
        _ poll: (Outcome) throws(BackupError) -> Void
    ) throws(BackupError) {
        let reader: Reader = engine.makeReader()
        let entries: EngineIterator = reader.makeIterator(
            lowerBound: collection.keySpace.lower, upperBound: collection.keySpace.upper, at: engine.appliedLSN)
        var offset: UInt64 = writer.offset ?? 0
        try BackupError.storing { () throws(StorageError) in
            try entries.seekToFirst()
            for _ in 0..<offset where entries.isValid { try entries.next() }
        }
        let frameByteCountMax: Int = try Self.onNode { () throws(ClientError) in try writer.leader.frameByteCountMax() }
        let ttl = expiryTime.flatMap { TTLFilter(of: collection, at: $0) }
        let operations: OutputBytes = OutputBytes()
        while entries.isValid {
            var ids: [String] = []
            operations.removeAll()
            while entries.isValid, ids.count < Self.batchCount,
                ids.isEmpty || operations.byteCount + entries.value.count <= min(Self.batchByteCount, frameByteCountMax / 2)
            {
                let key: UnsafeRawBufferPointer = DocumentWorker.documentKey(entries.key)
                guard let document = DocumentView(key: key, value: entries.value, lsn: 0) else {
                    throw .damaged("the document '\(key.idText)' of \(collection.name) cannot be decoded")
                }
                let isLive = ttl?.includes(document.bytes) ?? true
                if isLive, document.bytes.count > frameByteCountMax {
                    skip(key.idText, of: collection, "it has \(document.bytes.count) bytes, more than the node's max-frame")
                } else if isLive {
                    let operation: MessagePackValue = ["op": "create", "stored": .binary(Array(document.bytes))]
                    operation.encode(into: operations)
                    ids.append(key.idText)
                }
                offset += 1
                try BackupError.storing { () throws(StorageError) in try entries.next() }
            }
            if !ids.isEmpty {
                try Self.onNode { () throws(ClientError) in try writer.send(operations.bytes, count: ids.count, offset: offset) }
                try commit(ids, of: collection, to: name, writer)
            }
            try poll(outcome)
        }
    }

    /// Waits for the batch with these ids, and counts its documents.
    private mutating func commit(
        _ ids: [String], of collection: Collection, to name: String, _ writer: BlockingChannelWriter
    ) throws(BackupError) {
        var ids: [String] = ids
        while case .rejected(let rejections) = try Self.onNode({ () throws(ClientError) in try writer.receive() }) {
            for rejection in rejections {
                let reason: Refusal = rejection.reason
                if reason.code == "DUPLICATE", reason.payload["index_name"] == nil {
                    // In a staging collection it is from an earlier run.
                    if isOwnStaging(name) { outcome.documentCount += 1 } else { outcome.presentCount += 1 }
                    continue
                }
                // Other errors are not the document's fault.
                guard ["DUPLICATE", "BAD_REQUEST", "TOO_LARGE"].contains(reason.code) else { throw .node(.refused(reason)) }
                if reason.code == "DUPLICATE" { outcome.duplicateCount += 1 }
                skip(ids[rejection.index], of: collection, reason.message)
            }
            let rejected: Set<Int> = Set(rejections.map(\.index))
            ids = ids.indices.filter { !rejected.contains($0) }.map { ids[$0] }
        }
        outcome.documentCount += UInt64(ids.count)
    }

    private mutating func skip(_ id: String, of collection: Collection, _ reason: String) {
        outcome.rejectedCount += 1
        guard outcome.skipped.count < Self.skippedCountMax else { return }
        outcome.skipped.append(Skipped(collection: collection.name, id: id, reason: reason))
    }

    private func request(
        _ type: MessageType, _ collection: String?, _ fields: [MessagePackValue.Entry] = []
    ) throws(BackupError) -> MessagePackValue {
        let names: [MessagePackValue.Entry] =
            [.init("database", .string(target.database))] + (collection.map { [.init("collection", .string($0))] } ?? [])
            + (type.isWrite ? [.init("w", writeConcern)] : [])
        return try Self.onNode { () throws(ClientError) in
            let reply: Reply = try connection.request(type, .map(names + fields))
            // DUPLICATE is a response, not an error.
            guard reply.type == .success else { throw .refused(Refusal(payload: reply.payload)) }
            return reply.payload
        }
    }

    private static func onNode<R>(_ body: () throws(ClientError) -> R) throws(BackupError) -> R {
        do throws(ClientError) { return try body() } catch { throw .node(error) }
    }
}
