import NexaAccess
import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaWire

/// Enforces the limits of databases and users.
package final class TenantLimiter: Sendable {
    private let catalog: Catalog
    private let replicationState: ReplicationState
    private let usage = TenantUsage()
    private let storage: StorageMeters

    init(_ catalog: Catalog, _ replicationState: ReplicationState, _ storage: StorageMeters) {
        self.catalog = catalog
        self.replicationState = replicationState
        self.storage = storage
    }

    /// An admin is exempt, so that it can always inspect and repair a tenant.
    func limits(_ kind: TenantLimits.Kind, _ session: Session, in database: String?) -> [TenantLimit] {
        guard session.hasLimits, session.principal?.user.role.isForTenants ?? true else { return [] }
        var found: [TenantLimit] = []
        if let principal = session.principal, let value = principal.user.limits[kind] {
            found.append(TenantLimit(tenant: .user(principal.user.name), kind: kind, value: value))
        }
        if let database, let value = catalog.view.limits(of: database)?[kind] {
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
        guard let limit = catalog.view.limits(of: database)?[.storedBytes], replicationState.leads else { return }
        let room: Int = limit - storage.size(of: database, limit: limit)
        if room > 0, try !exceeds(room) { return }
        throw TenantLimit(tenant: .database(database), kind: .storedBytes, value: limit)
            .error(.quotaExceeded, advice: ": delete documents, or have the limit raised")
    }
}
