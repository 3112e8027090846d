import NexaAccess
import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaWire

/// Enforces the limits of databases and users.
package final class TenantLimiter: Sendable {
    let replicationState: ReplicationState
    let storage: StorageMeters
    let holdings: TenantHoldings
    /// Those that began while `max-transactions` was half used.
    let transactionShares = TenantShares()
    private let catalog: Catalog
    private let usage = TenantUsage()

    init(_ store: DocumentStore, _ replicationState: ReplicationState, _ jobs: BackgroundJobs) {
        catalog = store.catalog
        self.replicationState = replicationState
        storage = jobs.storage
        holdings = TenantHoldings(leases: jobs.leases, consumers: jobs.consumers, temporarySpace: store.memory.temporarySpace)
    }

    /// An admin is exempt, so that it can always inspect and repair a tenant.
    func limits(_ kind: TenantLimits.Kind, _ session: Session, in database: String?) -> [TenantLimit] {
        guard session.hasLimits, session.principal?.user.role.isForTenants ?? true else { return [] }
        var found: [TenantLimit] = []
        if let principal = session.principal, let value = principal.user.limits[kind] {
            let name: String = principal.user.name
            found.append(TenantLimit(tenant: .user(name), name: name, kind: kind, value: value))
        }
        if let database, let limit = limit(kind, of: database) { found.append(limit) }
        return found
    }

    func limit(_ kind: TenantLimits.Kind, of database: String) -> TenantLimit? {
        guard let entry = catalog.view.database(database), let value = entry.limits[kind] else { return nil }
        return TenantLimit(tenant: .database(entry.id), name: database, kind: kind, value: value)
    }

    /// Whom a request that needs no right in `database` is charged to. So that nobody uses up another's
    /// share, a database that the user cannot see is treated like one that does not exist.
    package func tenant(of session: Session, in database: String?) -> Tenant {
        guard let database, session.visibility.shows(database), let id = catalog.view.database(database)?.id else {
            return .user(session.principal?.user.name ?? "")
        }
        return .database(id)
    }

    /// A connection counts for a database only from its first authorized request there, so that
    /// others cannot use up its limit.
    func countConnection(_ session: Session, in database: String?) throws(DocumentError) {
        for limit in limits(.connections, session, in: database) {
            try session.leases.take(limit, from: usage) { catalog.view.databaseName(of: $0) != nil }
        }
    }

    /// Nil if the stream has no limit.
    package func takeStream(_ session: Session, in database: String?) throws(DocumentError) -> TenantUsage.Lease? {
        let limits: [TenantLimit] = limits(.streams, session, in: database)
        return limits.isEmpty ? nil : try usage.take(limits)
    }
}
