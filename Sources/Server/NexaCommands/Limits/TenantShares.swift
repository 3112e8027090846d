import Synchronization

/// Who has the places within a limit of the node. One tenant may have all that the others leave. At
/// the limit, the tenant with most gives way to one that has fewer even then.
package final class TenantShares: Sendable {
    package enum Measure { case count, byteCount }

    private struct Place {
        let byteCount: Int
        let revoke: @Sendable () -> Void
    }

    private struct Share {
        var places: [UInt64: Place] = [:]
        var byteCount: Int = 0

        func size(by measure: Measure) -> Int { measure == .count ? places.count : byteCount }
    }

    /// No share is empty.
    private let shares = Mutex<[Tenant: Share]>([:])

    package init() {}

    /// `revoke` ends the holder. It is called at most once, on any thread, and under no lock.
    package func add(_ id: UInt64, of tenant: Tenant, byteCount: Int = 0, revoke: @escaping @Sendable () -> Void) {
        shares.withLock { shares in
            let old: Place? = shares[tenant, default: Share()].places.updateValue(
                Place(byteCount: byteCount, revoke: revoke), forKey: id)
            precondition(old == nil, "a place has one holder")
            shares[tenant]!.byteCount += byteCount
        }
    }

    /// Has no effect on a place that was revoked.
    package func remove(_ id: UInt64, of tenant: Tenant) { _ = shares.withLock { Self.remove(id, of: tenant, from: &$0) } }

    /// Revokes places of another tenant, so that `tenant` can have `amount` more. Returns false, having
    /// revoked none, if it has its share. Takes time in proportion to the number of tenants.
    package func reclaim(_ amount: Int, by measure: Measure, for tenant: Tenant) -> Bool {
        let revoked: [Place] = shares.withLock { shares in
            func size(of tenant: Tenant) -> Int { shares[tenant]?.size(by: measure) ?? 0 }
            let largest: Tenant = tenant.orLarger(in: shares) { $0.size(by: measure) }
            let rest: Int = size(of: largest) - amount
            guard rest >= size(of: tenant) + amount else { return [] }
            var revoked: [Place] = []
            while size(of: largest) > rest, let id = shares[largest]?.places.keys.first {
                revoked.append(Self.remove(id, of: largest, from: &shares)!)
            }
            return revoked
        }
        for place in revoked { place.revoke() }
        return !revoked.isEmpty
    }

    private static func remove(_ id: UInt64, of tenant: Tenant, from shares: inout [Tenant: Share]) -> Place? {
        guard let place = shares[tenant]?.places.removeValue(forKey: id) else { return nil }
        shares[tenant]!.byteCount -= place.byteCount
        if shares[tenant]!.places.isEmpty { shares[tenant] = nil }
        return place
    }
}
