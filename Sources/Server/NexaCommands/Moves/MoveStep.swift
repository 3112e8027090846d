import Logging
import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire

/// What all steps of a move have in common. docs/internals/moves.md lists them.
struct MoveStep {
    let database: String
    private let payload: MoveFields

    init(_ call: inout Call, _ payload: Bytes, _ executor: Executor) throws(DocumentError) {
        let fields: RequestFields = executor.fields
        database = try fields.requiredDatabase()
        guard let decoded = try? MessagePackValue(decoding: payload) else {
            throw DocumentError(.badRequest, "The request is nested too deeply")
        }
        self.payload = MoveFields(decoded)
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

    func request<Request: MoveRequest>() throws(DocumentError) -> Request { try Request(payload) }

    func existing(_ placement: Placement?) throws(DocumentError) -> Placement {
        guard let placement else {
            throw DocumentError(
                .conflict, "Database '\(database)' takes part in no move here", details: [.init("reason", "superseded")])
        }
        return placement
    }

    /// Clients are redirected to them.
    static func check(addresses: [String]) throws(DocumentError) {
        guard (1...32).contains(addresses.count),
            addresses.allSatisfy({ $0.utf8.count <= 300 && printable($0, characterCountMax: 300) == $0 })
        else {
            throw DocumentError(.badRequest, "'cluster' must be 1 to 32 addresses", details: [.init("field", "cluster")])
        }
    }

    /// The refusal after which a mover begins again.
    static func outOfPhase(_ message: String) -> DocumentError {
        DocumentError(.conflict, message, details: [.init("reason", "phase")])
    }
}

extension RequestHandler {
    func logMove(of database: String, step: String, _ placement: Placement?) {
        executor.telemetry.logger.notice(
            "step of a move",
            metadata: [
                "database": "\(database)", "step": "\(step)", "phase": "\(placement?.phase.rawValue ?? "none")",
                "peer": "\(placement?.peer.joined(separator: ",") ?? "")",
            ])
    }
}
