import NexaDocumentModel
import NexaDocuments
import NexaSystem
import NexaTransactions
import NexaWire
import Synchronization

/// The snapshots that a node holds for readers on any connection, like those that PostgreSQL
/// exports. Each is a read-only transaction that runs no statement, from which BEGIN derives others.
/// As a job, it ends the leases that have expired or have lost their database.
package final class SnapshotLeases: Job, Sendable {
    /// Who asks for a lease, and whom it is charged to.
    struct Holder {
        let user: String?
        let tenant: Tenant
        /// Empty unless the tenant is a database.
        let database: String
    }

    /// A name is private to its user.
    struct Name: Hashable {
        let user: String?
        let text: String
    }

    private struct Lease {
        let transaction: Transaction
        let holder: Holder
        let operationID: UInt64
        var nanoseconds: UInt64
        var deadline: UInt64

        var lastUse: UInt64 { deadline - nanoseconds }
    }

    private struct State {
        var leases: [SnapshotToken: Lease] = [:]
        var names = TenantHistory<Name, SnapshotToken>(countMax: 16_384)
        /// Why the node has ended a lease before its time.
        var causes = TenantHistory<SnapshotToken, Cause>(countMax: 16_384)
    }

    private struct Cause {
        let error: DocumentError
        /// The snapshot must not be leased again.
        let isFinal: Bool
    }

    private static let countMax: Int = 1_024
    private static let sweepNanoseconds: UInt64 = 1_000_000_000

    package let priority = JobPriority.system
    private let store: DocumentStore
    private let running: RunningOperations
    private let state = Mutex(State())

    init(_ store: DocumentStore, running: RunningOperations) { (self.store, self.running) = (store, running) }

    static func lost(_ cause: String) -> DocumentError {
        DocumentError(.snapshotLost, "This node does not hold the snapshot: \(cause)")
    }

    /// Of the leases that are charged to a database.
    var countsByDatabase: [String: Int] {
        state.withLock { Dictionary($0.leases.values.lazy.map { ($0.holder.database, 1) }, uniquingKeysWith: +) }
    }

    /// Returns the token of `name`, which becomes `proposed` if it has none. A name outlives its
    /// lease, so that a late reader learns that it is late.
    func bind(_ name: String, to proposed: SnapshotToken?, for holder: Holder) -> SnapshotToken? {
        let name = Name(user: holder.user, text: name)
        return state.withLock { state in
            if let bound = state.names[name] { return bound }
            if let proposed { state.names.add(proposed, for: name, of: holder.tenant) }
            return proposed
        }
    }

    /// Renews a lease and returns its snapshot. Returns nil if there is none, or throws the reason if
    /// there cannot be one again.
    func renew(_ token: SnapshotToken, for nanoseconds: UInt64? = nil) throws(DocumentError) -> Transaction? {
        let (now, catalog): (UInt64, CatalogView) = (MonotonicClock.nanoseconds(), store.catalog.view)
        return try state.withLock { state throws(DocumentError) in
            endIfOver(token, at: now, catalog, &state)
            guard var lease = state.leases[token] else {
                if let cause = state.causes[token], cause.isFinal { throw cause.error }
                return nil
            }
            lease.nanoseconds = nanoseconds ?? lease.nanoseconds
            lease.deadline = now + lease.nanoseconds
            state.leases[token] = lease
            return lease.transaction
        }
    }

    /// Renews a lease that has to exist.
    func use(_ token: SnapshotToken) throws(DocumentError) -> Transaction {
        if let transaction = try renew(token) { return transaction }
        throw state.withLock { $0.causes[token]?.error }
            ?? Self.lost("its lease has ended, the node has restarted, or it was leased on another node")
    }

    /// Lists the lease in LIST_OPERATIONS, where it can be killed. The caller wakes the job.
    func add(_ transaction: Transaction, as token: SnapshotToken, for nanoseconds: UInt64, by holder: Holder) {
        let context = WorkContext(store.memory, .committed)
        let operation = RunningOperation(id: running.takeID(), kind: "SNAPSHOT_LEASE", user: holder.user, context) {
            [weak self] in
            let cause: Cause? = context.revocation.map { Cause(error: $0, isFinal: true) }
            self?.state.withLock { self?.end(token, because: cause, &$0) }
        }
        operation.update { ($0.state, $0.database, $0.snapshotLSN) = (.idle, holder.database, transaction.lsn) }
        let lease = Lease(
            transaction: transaction, holder: holder, operationID: operation.id, nanoseconds: nanoseconds,
            deadline: MonotonicClock.nanoseconds() + nanoseconds)
        state.withLock { state in
            end(token, because: nil, &state)
            if state.leases.count >= Self.countMax { makeRoom(for: holder.tenant, &state) }
            state.leases[token] = lease
            running.add(operation)
        }
    }

    func release(_ token: SnapshotToken) { state.withLock { end(token, because: nil, &$0) } }

    /// Ends the leases that are over by `now`, and returns the next deadline.
    @discardableResult
    func expire(at now: UInt64) -> UInt64? {
        let catalog: CatalogView = store.catalog.view
        return state.withLock { state in
            for token in Array(state.leases.keys) { endIfOver(token, at: now, catalog, &state) }
            return state.leases.values.map(\.deadline).min()
        }
    }

    package func step() -> JobStep {
        let now: UInt64 = MonotonicClock.nanoseconds()
        return expire(at: now).map { .sleep(nanoseconds: min($0 - now, Self.sweepNanoseconds)) } ?? .sleepUntilWoken
    }

    /// Ends the least recently used lease of the tenant that has most. Refusing the new one would not
    /// do: most readers cannot release theirs.
    private func makeRoom(for tenant: Tenant, _ state: inout State) {
        let counts = Dictionary(state.leases.values.lazy.map { ($0.holder.tenant, 1) }, uniquingKeysWith: +)
        let largest: Tenant = tenant.orLarger(in: counts) { $0 }
        let oldest = state.leases.lazy.filter { $0.value.holder.tenant == largest }.min { $0.value.lastUse < $1.value.lastUse }
        guard let token = oldest?.key else { preconditionFailure("the largest tenant has a lease") }
        let error: DocumentError = Self.lost("the node had \(Self.countMax) leases, and its database or user had most of them")
        end(token, because: Cause(error: error, isFinal: false), &state)
    }

    private func endIfOver(_ token: SnapshotToken, at now: UInt64, _ catalog: CatalogView, _ state: inout State) {
        guard let lease = state.leases[token] else { return }
        if lease.deadline <= now { return end(token, because: nil, &state) }
        // A catalog from before the snapshot may not have the database yet.
        guard case .database(let id) = lease.holder.tenant, catalog.lsn > lease.transaction.lsn,
            catalog.owner(of: .leases, madeIn: lease.holder.database, id: id) == nil
        else { return }
        end(token, because: Cause(error: Self.lost("its database was dropped or renamed"), isFinal: true), &state)
    }

    private func end(_ token: SnapshotToken, because cause: Cause?, _ state: inout State) {
        guard let lease = state.leases.removeValue(forKey: token) else { return }
        running.remove(lease.operationID)
        if let cause { state.causes.add(cause, for: token, of: lease.holder.tenant) }
    }
}
