import NexaDocumentModel
import NexaDocuments
import NexaWire
import Synchronization

/// Counts this node's connections and streams of the databases and users that limit them.
package final class TenantUsage: Sendable {
    fileprivate struct Key: Hashable {
        let tenant: Tenant
        let kind: TenantLimits.Kind
    }

    /// Counts until it is released.
    package final class Lease: Sendable {
        private let usage: TenantUsage
        private let keys: [Key]

        fileprivate init(_ usage: TenantUsage, _ keys: [Key]) { (self.usage, self.keys) = (usage, keys) }

        deinit { usage.counts.withLock { for key in keys { $0[key] = $0[key] == 1 ? nil : $0[key]! - 1 } } }
    }

    private let counts = Mutex<[Key: Int]>([:])

    /// Takes a place within each of the limits, or takes none and throws QUOTA_EXCEEDED. After
    /// OVERLOADED, clients would try to subscribe for ever.
    func take(_ limits: [TenantLimit]) throws(DocumentError) -> Lease {
        let keys: [Key] = limits.map { Key(tenant: $0.tenant, kind: $0.kind) }
        let reached: TenantLimit? = counts.withLock { counts in
            if let (limit, _) = zip(limits, keys).first(where: { counts[$1] ?? 0 >= $0.value }) { return limit }
            for key in keys { counts[key, default: 0] += 1 }
            return nil
        }
        if let reached { throw reached.error(.quotaExceeded) }
        return Lease(self, keys)
    }
}

/// The places of one connection, which its event loop and its requests in the pool take.
package final class ConnectionLeases: Sendable {
    private let leases = Mutex<[Tenant: TenantUsage.Lease]>([:])

    /// A new place replaces those of the databases that no longer exist.
    func take(_ limit: TenantLimit, from usage: TenantUsage, exists: (DatabaseID) -> Bool) throws(DocumentError) {
        try leases.withLock { leases throws(DocumentError) in
            guard leases[limit.tenant] == nil else { return }
            for case .database(let id) in leases.keys where !exists(id) { leases[.database(id)] = nil }
            leases[limit.tenant] = try usage.take([limit])
        }
    }

    package func removeAll() { leases.withLock { $0.removeAll(keepingCapacity: true) } }
}
