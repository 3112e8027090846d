import Logging
import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaReplication
import NexaSettings
import NexaStorage
import NexaSystem
import NexaWire

/// UPDATE_ACCOUNT_COPY and DETACH_ACCOUNTS. Without the secret an update costs two lookups on the
/// event loop, and changes nothing.
struct AccountCopyCommands: RequestHandler {
    /// The leaders through which an update may pass.
    private static let pathCountMax: Int = 32

    let executor: Executor
    let courier: AccountCourier
    let logger: Logger

    /// Passes the update on before it applies it: a removed account no longer leads to its copies, so
    /// a command that has failed could not be repeated otherwise.
    func update(_ call: inout Call, _ payload: Bytes) throws(DocumentError) -> Reply {
        let database: String = try fields.requiredDatabase()
        guard let secret = fields.other("secret", in: payload, of: .updateAccountCopy)?.textBytes?.text else {
            throw Self.bad("secret", "'secret' must be a string")
        }
        guard let raw = fields.other("change", in: payload, of: .updateAccountCopy), MessagePackReader(raw).nextKind == .map
        else {
            throw Self.bad("change", "'change' must be an object")
        }
        let account: Bytes? = findValue("update", in: raw).flatMap { Self.member("account", of: $0) }
        let name: String = account.flatMap { Self.member("name", of: $0) }?.textBytes?.text ?? ""
        let (view, leadership): (CatalogView, UInt64) = (catalog.view, replicationState.leadership)
        guard let link = view.link(through: database, secret: secret, to: name) else {
            // A follower may not have received the move yet.
            guard replicationState.leads else { throw DocumentError(.notLeader, "This node is not the leader") }
            // It still redirects the account's clients, so the sender must not pass it over.
            if let placement = view.placement(of: database), placement.phase == .released, placement.sharedSecret.isEmpty {
                throw DocumentError(
                    .forbidden, "The cluster has no secret for the database, as after a restore",
                    details: [.init("reason", "restored")])
            }
            throw DocumentError(
                .forbidden, "This cluster shares no database with this secret", details: [.init("reason", "secret")])
        }
        guard mayBlock else { throw .mustOffload }
        guard replicationState.leads else { throw replicationState.refusal }
        if policy.isClustered {
            call.concern = PendingConcern(
                need: .majority, timeoutMilliseconds: Int(AccountCourier.millisecondsMax), leadership: leadership, isWrite: true)
        }
        let change = MoveFields((try? MessagePackValue(decoding: raw)) ?? .null)
        let (update, path): (AccountUpdate, [String]) = (try change.value("update"), try change.texts("path"))
        guard update.account.name == name, path.count < Self.pathCountMax else {
            throw Self.bad("change", "An update names one account, and passes at most \(Self.pathCountMax) clusters")
        }
        // Also where the update began: the owner passes it back before that leader commits it.
        if change.has("first_generation") {
            let first: UInt64 = try change.number("first_generation")
            try update.checkTenancy(since: first, through: link, in: view)
            try catalog.noteFirstGeneration(first, through: link)
        }
        if path.contains(courier.id) { return Reply(["settled": true], at: view.lsn) }
        let isSettled: Bool = view.users[name].map { update.changesWhole($0, through: link) } ?? false
        let plan = try AccountPlan(relaying: update, through: link, from: try change.number("generation"), in: view)
        if executor.task?.forwarding == nil, !plan.deliveries.isEmpty {
            _ = try update.result(through: link, in: view)
            let errand: AccountErrand = try courier.send(plan, path: path, within: try change.number("time_ms"))
            executor.task?.forwarding = AccountForwarding(errand: errand)
        }
        let errand: AccountErrand? = executor.task?.forwarding?.errand
        try errand?.wait(&call)
        let lsn: LSN = try catalog.apply(
            update, from: try change.number("generation"), through: link, after: errand?.plan.deliveries ?? [])
        if view.users[name] != catalog.view.users[name] {
            logger.notice("user changed by another cluster", metadata: ["user": "\(name)", "database": "\(database)"])
        }
        return Reply(["settled": .bool(isSettled)], at: lsn, hold: lsn)
    }

    func detach(_ call: inout Call, _ payload: Bytes) throws(DocumentError) -> Reply {
        let request = try UserRequest(payload)
        let (cluster, name): (String?, String?) = (try request.text("cluster"), try request.text("username"))
        guard try fields.durability(default: .disk) == .disk else {
            throw DocumentError.badField(.durability, "DETACH_ACCOUNTS is always synced: 'durability' must be \"disk\"")
        }
        try call.applyWriteConcern(fields, policy)
        let result: (message: String, lsn: LSN)
        switch (cluster, name) {
        case (let cluster?, nil): result = try catalog.detachCluster(at: cluster)
        case (nil, let name?): result = try catalog.detachUser(name)
        default: throw Self.bad("cluster", "DETACH_ACCOUNTS takes either 'cluster' or 'username'")
        }
        logger.notice("accounts detached", metadata: [cluster == nil ? "user" : "cluster": "\(cluster ?? name ?? "")"])
        return Reply(["message": .string(result.message)], at: result.lsn, hold: result.lsn)
    }

    private static func member(_ name: StaticString, of value: Bytes) -> Bytes? {
        MessagePackReader(value).nextKind == .map ? findValue(name, in: value) : nil
    }

    private static func bad(_ field: String, _ message: String) -> DocumentError {
        DocumentError(.badRequest, message, details: [.init("field", .string(field))])
    }
}
