// Upstream's clients have no requests for databases. They send the one for a document or a
// collection, with a field that gives it another meaning. Every dialect accepts these aliases.

import NexaDocumentModel
import NexaDocuments
import NexaWire

extension RequestFields {
    /// The request for which this one stands; `type` unless it is an alias.
    func meaning(of type: MessageType) throws(DocumentError) -> MessageType {
        switch type {
        case .create: try isSet(.createDatabase) ? .createDatabase : type
        case .dropCollection: try isSet(.dropDatabase) ? .dropDatabase : type
        case .collectionStats: try isSet(.getDatabaseStats) ? .getDatabaseStats : type
        case .listCollections: asksForDatabases ? .listDatabases : type
        default: type
        }
    }

    @inline(__always)
    func isSet(_ field: RequestField) throws(DocumentError) -> Bool {
        guard has(field) else { return false }
        return try flag(field) == true
    }

    /// `database: true`.
    var asksForDatabases: Bool { raw(.database).map { $0.count == 1 && $0[0] == 0xC3 } ?? false }

    /// The text of `field`, which upstream's clients call `name`.
    func textOrName(_ field: RequestField) throws(DocumentError) -> Bytes? {
        guard has(field) else { return try text(.name) }
        if let name = raw(.name), let own = raw(field), !name.elementsEqual(own) {
            throw DocumentError.badField(.name, "'name' and '\(field.name)' differ: send one of them")
        }
        return try text(field)
    }
}

/// The aliases that differ from the requests for which they stand.
struct AliasCommands: RequestHandler {
    let executor: Executor

    /// CREATE with `create_database`, which also succeeds if the database exists.
    @inline(never)
    func createDatabase(_ call: inout Call, _ session: Session, _ output: OutputBytes) throws(DocumentError) -> Outcome {
        if !mayBlock { throw .mustOffload }
        return try CatalogCommands(executor: executor).createDatabase(&call, mayExist: true, session, output)
    }

    /// DROP_COLLECTION with `drop_database`.
    func dropDatabase(_ call: inout Call) throws(DocumentError) -> Reply {
        try CatalogCommands(executor: executor).dropDatabase(&call, leading: [.init("success", .bool(true))])
    }
}
