// Enforces the limits of databases and users. A session without `hasLimits` never gets here.

import NexaAccess
import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaSystem
import NexaWire

extension NodeContext {
    /// An admin is exempt, so that it can always inspect and repair a tenant.
    fileprivate func limits(_ kind: TenantLimits.Kind, _ session: Session, in database: String?) -> [TenantLimit] {
        guard session.hasLimits, session.principal?.user.role.isForTenants ?? true else { return [] }
        var found: [TenantLimit] = []
        if let principal = session.principal, let value = principal.user.limits[kind] {
            found.append(TenantLimit(tenant: .user(principal.user.name), kind: kind, value: value))
        }
        if let database, let value = store.catalog.view.limits(of: database)?[kind] {
            found.append(TenantLimit(tenant: .database(database), kind: kind, value: value))
        }
        return found
    }

    /// A connection counts for a database only from its first authorized request there, so that
    /// others cannot use up its limit.
    func countConnection(_ session: Session, in database: String?) throws(DocumentError) {
        for limit in limits(.connections, session, in: database) { try session.leases.take(limit, from: usage) }
    }

    /// Nil if the stream has no limit.
    package func takeStream(_ session: Session, in database: String?) throws(DocumentError) -> TenantUsage.Lease? {
        let limits: [TenantLimit] = limits(.streams, session, in: database)
        return limits.isEmpty ? nil : try usage.take(limits)
    }

    /// `exceeds` tells whether the request needs more than the bytes that are left.
    func checkStorage(of database: String, exceeds: (Int) throws(DocumentError) -> Bool = { _ in false }) throws(DocumentError) {
        guard let limit = store.catalog.view.limits(of: database)?[.storedBytes], replicationState.leads else { return }
        let room: Int = limit - storage.size(of: database, limit: limit)
        if room > 0, try !exceeds(room) { return }
        throw TenantLimit(tenant: .database(database), kind: .storedBytes, value: limit)
            .error(.quotaExceeded, advice: ": delete documents, or have the limit raised")
    }
}

extension Executor {
    @inline(never)
    func checkLimits(_ type: MessageType, _ session: Session) throws(DocumentError) {
        // These end work, or tell about the connection.
        guard type.need != .nothing, type.need != .login else { return }
        let (first, second): (Scope, Scope?) = try access.scopes(of: type, session)
        try node.countConnection(session, in: first.database)
        guard let database = first.database, addsData(type) else { return }
        try node.checkStorage(of: database)
        // Operations that name their collection do not follow a handle.
        if type == .batchWrite, let other = second?.database, other != database { try node.checkStorage(of: other) }
    }

    /// Refuses to move a collection into a database that has no room for it. It reads at most that room.
    func checkStorage(of database: String, forMoving collection: Collection) throws(DocumentError) {
        try node.checkStorage(of: database) { room throws(DocumentError) in
            let scan: StatisticsScan = worker.makeStatistics([collection], atLeast: engine.appliedLSN, deadline: nil)
            while scan.statistics[0].byteCount <= room, try scan.step(budget: StepBudget()) != .done {}
            return scan.statistics[0].byteCount > room
        }
    }

    /// The least `max_request_ms`, if that is shorter than the request's own limit.
    func timeLimit(_ type: MessageType, _ session: Session, below nanoseconds: UInt64?) -> TenantLimit? {
        let database: String? = (try? access.scopes(of: type, session))?.0.database
        return node.limits(.requestMilliseconds, session, in: database)
            .filter { UInt64($0.value) * 1_000_000 < nanoseconds ?? .max }.min { $0.value < $1.value }
    }

    /// Whether a database that is full refuses the request. A rename checks its target itself.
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
