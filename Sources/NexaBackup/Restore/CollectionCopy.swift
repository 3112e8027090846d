import NexaBlockingClient
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire

/// Copies collections, with their indexes and validators, from a restored store into a running node or cluster.
/// Documents keep their `_id` and `_created_at`; `_updated_at` is the time of the copy.
package struct CollectionCopy {
    package struct Outcome: Sendable {
        package var collectionCount: Int = 0
        package var indexCount: Int = 0
        package var documentCount: UInt64 = 0
        /// With `addsMissing`: documents whose `_id` the target has.
        package var presentCount: UInt64 = 0
        /// With `addsMissing`: documents that a unique index of the target rejected, and the first one's error.
        package var rejectedCount: UInt64 = 0
        package var firstRejection: String?
        /// As COLLECTION.INDEX: the TTL indexes that were created, and the indexes that an existing target lacks.
        package var expiringIndexes: [String] = []
        package var absentIndexes: [String] = []
    }

    private static let batchByteCount: Int = 1 << 20
    private static let batchCount: Int = 2_000

    private let source: Selection
    private let target: Selection
    private let connection: FailoverConnection
    /// The target may exist. Only documents that it lacks are written, and its indexes stay as they are.
    private let addsMissing: Bool
    package var createsTTLIndexes: Bool = true
    package private(set) var outcome: Outcome = Outcome()

    /// Throws `conflict` if the target exists, so that this is known before anything is restored.
    package init(
        _ source: Selection, to target: Selection, over connection: FailoverConnection, addsMissing: Bool
    ) throws(BackupError) {
        self.source = source
        self.target = target
        self.connection = connection
        self.addsMissing = addsMissing
        for name in [target.database] + (target.collection.map { [$0] } ?? [])
        where !Array(name.utf8).withUnsafeBytes(NameRules.isValidName) {
            throw .refused("'\(name)' is not a valid name for a database or a collection")
        }
        _ = try existingCollections()
    }

    private func existingCollections() throws(BackupError) -> [String] {
        let names: [String]
        do throws(BackupError) {
            names = try request(.listCollections, nil)["collections"]?.arrayValue?.compactMap(\.stringValue) ?? []
        } catch .node(let error) where error.code == "NO_SUCH_DATABASE" {
            return []
        }
        guard addsMissing || !(target.collection.map(names.contains) ?? !names.isEmpty) else {
            throw .conflict("\(target) exists: choose a new name, or pass --missing-only to add the documents that it lacks")
        }
        return names
    }

    /// - Parameter poll: called with the state so far; may throw to end the copy.
    package mutating func run(from engine: Engine, poll: (Outcome) throws(BackupError) -> Void) throws(BackupError) {
        let store: DocumentStore = try BackupError.inDocuments { () throws(DocumentError) in try DocumentStore(engine: engine) }
        let collections: [Collection] = try source.collections(in: store.catalog.view)
        let existing: [String] = try existingCollections()
        if existing.isEmpty { _ = try request(.createDatabase, nil) }
        for collection in collections {
            let name: String = target.collection ?? collection.name
            let isNew: Bool = !existing.contains(name)
            let dimensions: [MessagePackValue.Entry] =
                collection.vectorDimensions.map { [.init("dimensions", .int(Int64($0)))] } ?? []
            if isNew { _ = try request(.createCollection, name, dimensions) }
            try copyDocuments(of: collection, to: name, engine, poll)
            let present: [MessagePackValue] = isNew ? [] : try request(.listIndexes, name)["indexes"]?.arrayValue ?? []
            for index in Self.indexes(of: collection) {
                let fields: MessagePackValue = .map(index)
                let label: String = "\(name).\(fields["name"]?.stringValue ?? "")"
                guard isNew else {
                    if !present.contains(where: { $0["name"] == fields["name"] }) { outcome.absentIndexes.append(label) }
                    continue
                }
                if fields["expire_after"] != nil {
                    guard createsTTLIndexes else { continue }
                    outcome.expiringIndexes.append(label)
                }
                // The request returns at its timeout, and is repeated to keep waiting.
                while try request(.createIndex, name, index + [.init("timeout_ms", .int(1_000))])["state"] == "building" {
                    try poll(outcome)
                }
                outcome.indexCount += 1
            }
            // Last, because documents that are older than the validator need not meet it.
            if isNew, let validator = collection.validator { _ = try request(.alterCollection, name, validator.entries) }
            outcome.collectionCount += 1
        }
    }

    /// The fields of CREATE_INDEX for each index whose build has not failed.
    private static func indexes(of collection: Collection) -> [[MessagePackValue.Entry]] {
        var indexes: [[MessagePackValue.Entry]] = collection.indexes.filter {
            if case .failed = $0.state { false } else { true }
        }.map(\.currentDefinition.entries)
        if let text = collection.textIndex, text.isKept { indexes.append(text.definition.entries) }
        for index in collection.vectorIndexes {
            let stored: MessagePackValue = .map(index.definition.entries)
            let options: [MessagePackValue.Entry] = ["dimensions", "metric", "precision"].map { .init($0, stored[$0] ?? .null) }
            indexes.append([
                .init("name", stored["name"] ?? .null), .init("keys", stored["field"] ?? .null), .init("vector", .map(options)),
            ])
        }
        return indexes
    }

    private mutating func copyDocuments(
        of collection: Collection, to name: String, _ engine: Engine, _ poll: (Outcome) throws(BackupError) -> Void
    ) throws(BackupError) {
        let reader: Reader = engine.makeReader()
        let entries: EngineIterator = reader.makeIterator(
            lowerBound: collection.keySpace.lower, upperBound: collection.keySpace.upper, at: engine.appliedLSN)
        try BackupError.storing { () throws(StorageError) in try entries.seekToFirst() }
        while entries.isValid {
            var (operations, byteCount): ([MessagePackValue], Int) = ([], 0)
            while entries.isValid, operations.count < Self.batchCount,
                operations.isEmpty || byteCount + entries.value.count <= Self.batchByteCount
            {
                let key: UnsafeRawBufferPointer = DocumentWorker.documentKey(entries.key)
                guard let view = DocumentView(key: key, value: entries.value, lsn: 0),
                    let document = try? MessagePackValue(decoding: view.bytes)
                else { throw .damaged("the document '\(key.idText)' of \(collection.name) cannot be decoded") }
                operations.append(["op": "create", "data": document, "created_at": document["_created_at"] ?? .null])
                byteCount += entries.value.count
                try BackupError.storing { () throws(StorageError) in try entries.next() }
            }
            try write(operations, to: name)
            try poll(outcome)
        }
    }

    private mutating func write(_ operations: [MessagePackValue], to name: String) throws(BackupError) {
        let response: MessagePackValue = try request(
            .batchWrite, name,
            [.init("operations", .array(operations)), .init("atomic", .bool(!addsMissing)), .init("ordered", false)])
        let errors: [MessagePackValue] = response["errors"]?.arrayValue ?? []
        outcome.documentCount += UInt64(operations.count - errors.count)
        for error in errors {
            guard error["code"] == "DUPLICATE" else { throw .node(.refused(Refusal(payload: error))) }
            if error["index_name"] == nil {
                outcome.presentCount += 1
            } else {
                outcome.rejectedCount += 1
                outcome.firstRejection = outcome.firstRejection ?? error["error"]?.stringValue
            }
        }
    }

    private func request(
        _ type: MessageType, _ collection: String?, _ fields: [MessagePackValue.Entry] = []
    ) throws(BackupError) -> MessagePackValue {
        let names: [MessagePackValue.Entry] =
            [.init("database", .string(target.database))] + (collection.map { [.init("collection", .string($0))] } ?? [])
        do throws(ClientError) {
            let reply: Reply = try connection.request(type, .map(names + fields))
            // DUPLICATE is a response, not an error.
            guard reply.type == .success else { throw .refused(Refusal(payload: reply.payload)) }
            return reply.payload
        } catch {
            throw .node(error)
        }
    }
}
