import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire

/// A MOVE_OUT or MOVE_IN. docs/internals/moves.md lists the steps and their arguments.
struct MoveStep {
    let name: String
    let database: String
    let arguments: MoveFields

    init(_ call: inout Call, _ payload: Bytes, _ executor: Executor) throws(DocumentError) {
        let (fields, type): (RequestFields, MessageType) = (executor.fields, call.type)
        func decoded(_ name: StaticString) throws(DocumentError) -> MessagePackValue {
            guard let raw = fields.other(name, in: payload, of: type) else { return .null }
            guard let value = try? MessagePackValue(decoding: raw) else {
                throw DocumentError(.badRequest, "'\(name)' is nested too deeply")
            }
            return value
        }
        let request = MoveFields(["step": try decoded("step"), "arguments": try decoded("arguments")])
        database = try fields.requiredDatabase()
        (name, arguments) = (
            try request.text("step"), request.has("arguments") ? try request.fields("arguments") : MoveFields([:])
        )
        guard Array(database.utf8).withUnsafeBytes(NameRules.isValidName) else { throw DocumentError.badName("database") }
        guard database != CatalogView.defaultDatabase else {
            throw DocumentError(
                .badRequest, "Every cluster has the database 'default', so it cannot move: swap it with another one")
        }
        guard try fields.durability(default: .disk) == .disk else {
            throw DocumentError.badField(.durability, "A move is always synced: 'durability' must be \"disk\"")
        }
        try call.applyWriteConcern(fields, executor.policy)
    }

    var unknown: DocumentError {
        DocumentError(.badRequest, "Unknown step '\(printable(name, characterCountMax: 40))'", details: [.init("field", "step")])
    }

    func existing(_ placement: Placement?) throws(DocumentError) -> Placement {
        guard let placement else {
            throw DocumentError(
                .conflict, "Database '\(database)' takes part in no move here", details: [.init("reason", "superseded")])
        }
        return placement
    }

    /// The collection that the arguments name, and its place in the schema.
    func collection(in view: CatalogView) throws(DocumentError) -> (Collection, place: UInt32) {
        let (name, all): (String, [Collection]) = (try arguments.text("collection"), view.collections(of: database) ?? [])
        guard let index = all.firstIndex(where: { $0.name == name }) else {
            throw Catalog.noSuchCollection(printable(name, characterCountMax: 120), database: database)
        }
        return (all[index], UInt32(index + 1))
    }

    func key(_ name: String) throws(DocumentError) -> [UInt8] {
        let key: [UInt8] = try arguments.bytes(name)
        guard key.count <= NameRules.keyByteCountMax else { throw DocumentError(.badRequest, "'\(name)' is longer than a key") }
        return key
    }

    /// The response waits until `lsn` has the write concern, so a mover acts only on committed states.
    func reply(_ placement: Placement?, at lsn: LSN, _ entries: [MessagePackValue.Entry] = []) -> Reply {
        Reply(.map([.init("placement", placement?.value ?? .null), .init("lsn", .uint(lsn))] + entries), at: lsn, hold: lsn)
    }
}
