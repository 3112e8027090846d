/// A dictionary of bounded size that tenants share. When it is full, it forgets the oldest entry of
/// the tenant that has most, so nobody can displace the entries of one that has fewer.
package struct TenantHistory<Key: Hashable, Value> {
    private let countMax: Int
    private var values: [Key: Value] = [:]
    /// Oldest first, and never empty.
    private var keys: [Tenant: ArraySlice<Key>] = [:]

    package init(countMax: Int) {
        precondition(countMax > 0, "a history has room for one entry")
        self.countMax = countMax
    }

    package subscript(key: Key) -> Value? { values[key] }

    /// A key that exists keeps its age and its tenant. Takes time in proportion to the number of
    /// tenants once it is full.
    package mutating func add(_ value: Value, for key: Key, of tenant: Tenant) {
        guard values.updateValue(value, forKey: key) == nil else { return }
        if values.count > countMax {
            let largest: Tenant = tenant.orLarger(in: keys, by: \.count)
            values[keys[largest]!.removeFirst()] = nil
            if keys[largest]!.isEmpty { keys[largest] = nil }
        }
        keys[tenant, default: []].append(key)
    }
}

extension Tenant {
    /// The tenant that gives up one thing so that this one can have another: the one with most, which
    /// in a tie is this one.
    func orLarger<Holding>(in holdings: [Tenant: Holding], by count: (Holding) -> Int) -> Tenant {
        guard let most = holdings.max(by: { count($0.value) < count($1.value) }) else { return self }
        return count(most.value) > holdings[self].map(count) ?? 0 ? most.key : self
    }
}
