// Applies the limits of databases and users to a request. A session without `hasLimits` never gets here.

import NexaAccess
import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaSystem
import NexaWire

extension Executor {
    @inline(never)
    func checkLimits(_ type: MessageType, _ session: Session) throws(DocumentError) {
        isMetered = false
        // These end work, or tell about the connection.
        guard type.need != .nothing, type.need != .login else { return }
        let (first, second): (Scope, Scope?) = try access.scopes(of: type, session)
        try tenants.countConnection(session, in: first.database)
        guard messages.isWrite(type), let database = first.database else { return }
        // Operations that name their collection do not follow a handle.
        let other: String? = type == .batchWrite && second?.database != database ? second?.database : nil
        isMetered = tenants.isLimited(database) || other.map(tenants.isLimited) == true
        guard isMetered, addsData(type) else { return }
        try tenants.checkStorage(of: database)
        if let other { try tenants.checkStorage(of: other) }
    }

    /// Refuses to move a collection into a database that has no room for it. It reads at most that room.
    func checkStorage(of database: String, forMoving collection: Collection) throws(DocumentError) {
        try tenants.checkStorage(of: database) { room throws(DocumentError) in
            let scan: StatisticsScan = worker.makeStatistics([collection], atLeast: engine.appliedLSN, deadline: nil)
            while scan.statistics[0].byteCount <= room, try scan.step(budget: StepBudget()) != .done {}
            return scan.statistics[0].byteCount > room
        }
    }

    /// The least `max_request_ms`, if that is shorter than the request's own limit.
    func timeLimit(_ type: MessageType, _ session: Session, below nanoseconds: UInt64?) -> TenantLimit? {
        let database: String? = (try? access.scopes(of: type, session))?.0.database
        return tenants.limits(.requestMilliseconds, session, in: database)
            .filter { UInt64($0.value) * 1_000_000 < nanoseconds ?? .max }.min { $0.value < $1.value }
    }

    /// Whether a database that is full refuses the request at once. A rename checks its target
    /// itself, and dead letters are charged when they are committed.
    private func addsData(_ type: MessageType) -> Bool {
        switch type {
        case .batchWrite, .channelWrite:
            var addsData: Bool = fields.raw(.documents).map { $0.count > 1 } ?? false
            if !addsData { fields.eachOperation(field: "op") { addsData = addsData || !$0.isEqual(to: "delete") } }
            return addsData
        case .create, .update, .importToon: return true
        default: return type.addsDataInSlices
        }
    }
}

extension MessageType {
    /// It can write any amount, so the storage limit is checked before each of its slices.
    var addsDataInSlices: Bool { self == .updateByFilter || self == .materialize }
}
