import CSupport
import NexaBlockingClient
import NexaDocumentModel
import NexaSystem
import NexaWire

/// The staging collection of an import that replaces a collection.
///
/// Invariant: the old collection is untouched until `publish`, which is one atomic rename. The
/// staging name identifies the collection and the import, so a resumed run finds its documents, and
/// another import of that collection finds those that were abandoned.
///
/// If the staging collection is dropped or swapped away, a sender that opens its channel creates
/// another one with its name. A marker channel tells the two apart: it is opened only in the first,
/// and stays with it through failovers and moves.
struct Replacement {
    private static let marker: MessagePackValue = "nexadb-import"

    let staging: String
    /// Names the collection that is replaced.
    let plan: ImportPlan
    /// Shared by all imports that replace this collection.
    private let prefix: String

    init(_ plan: ImportPlan, id: ImportID) {
        self.plan = plan
        prefix = "nexadb_importing_\(Hex.string(nexa_xxh3(plan.collection, plan.collection.utf8.count, 0)))_"
        staging = prefix + id.text
    }

    /// Drops the staging collections of other imports, and creates this one if it is missing.
    func begin(over connection: FailoverConnection) throws(ClientError) {
        // The node would see this name only after the whole import.
        guard Array(plan.collection.utf8).withUnsafeBytes(NameRules.isValidName) else {
            throw .refused(
                Refusal(payload: ["code": "BAD_REQUEST", "error": .string("'\(plan.collection)' is not a valid collection name")])
            )
        }
        let listed: MessagePackValue? = try requestIfExists(.listCollections, nil, over: connection)
        let names: [String] = listed?["collections"]?.arrayValue?.compactMap(\.stringValue) ?? []
        for name in names where name.hasPrefix(prefix) && name != staging {
            _ = try requestIfExists(.dropCollection, name, over: connection)
        }
        if !names.contains(staging) { _ = try request(.openChannel, staging, [.init("name", Self.marker)], over: connection) }
    }

    /// Whether the staging name still means the collection that `begin` has created.
    func isIntact(over connection: FailoverConnection) throws(ClientError) -> Bool {
        let listed: MessagePackValue? = try requestIfExists(.listChannels, staging, over: connection)
        return listed?["channels"]?.arrayValue?.contains { $0["name"] == Self.marker } == true
    }

    func oldDocumentCount(over connection: FailoverConnection) throws(ClientError) -> Int64 {
        try requestIfExists(.count, plan.collection, over: connection)?["count"]?.intValue ?? 0
    }

    /// The indexes and options that `publish` will drop.
    func oldCatalog(over connection: FailoverConnection) throws(ClientError) -> CollectionCatalog {
        try CollectionCatalog(database: plan.database, collection: plan.collection) { type, payload throws(ClientError) in
            try connection.request(type, payload).payload
        }
    }

    func publish(over connection: FailoverConnection) throws(ClientError) {
        _ = try request(
            .renameCollection, staging, [.init("to", .string(plan.collection)), .init("drop_target", true)], over: connection)
    }

    /// After `publish`.
    func removeMarker(over connection: FailoverConnection) throws(ClientError) {
        _ = try request(.dropChannel, plan.collection, [.init("name", Self.marker)], over: connection)
    }

    func discard(over connection: FailoverConnection) throws(ClientError) {
        _ = try requestIfExists(.dropCollection, staging, over: connection)
    }

    private func requestIfExists(
        _ type: MessageType, _ collection: String?, over connection: FailoverConnection
    ) throws(ClientError) -> MessagePackValue? {
        do throws(ClientError) {
            return try request(type, collection, over: connection)
        } catch {
            guard ["NO_SUCH_COLLECTION", "NO_SUCH_DATABASE"].contains(error.code) else { throw error }
            return .none
        }
    }

    private func request(
        _ type: MessageType, _ collection: String?, _ options: [MessagePackValue.Entry] = [], over connection: FailoverConnection
    ) throws(ClientError) -> MessagePackValue {
        var fields: [MessagePackValue.Entry] = [.init("database", .string(plan.database))] + options
        if let collection { fields.append(.init("collection", .string(collection))) }
        if type == .renameCollection, let concern = plan.writeConcern { fields.append(.init("w", concern.value)) }
        let reply: Reply = try connection.request(type, .map(fields))
        guard reply.type == .success else { throw .refused(Refusal(payload: reply.payload)) }
        return reply.payload
    }
}
