import NexaDocumentModel
import NexaDocuments
import NexaSystem
import NexaTransactions
import NexaWire
import Synchronization

/// The snapshots that a node holds for readers on any connection, like those that PostgreSQL
/// exports. Each is a read-only transaction that runs no statement, from which BEGIN derives others.
/// As a job, it releases those whose lease has expired, and sleeps until the next one does.
package final class SnapshotLeases: Job, Sendable {
    private struct Lease {
        let transaction: Transaction
        let operationID: UInt64
        var nanoseconds: UInt64
        var deadline: UInt64

        var lastUse: UInt64 { deadline - nanoseconds }
    }

    /// A name is private to its user.
    struct Name: Hashable {
        let user: String?
        let text: String
    }

    private static let countMax: Int = 1_024
    private static let nameCountMax: Int = 16_384
    private static let idleNanoseconds: UInt64 = 3_600_000_000_000

    package let priority = JobPriority.system
    private let store: DocumentStore
    private let running: RunningOperations
    private let leases = Mutex<[SnapshotToken: Lease]>([:])
    /// `order` is a ring, in which `next` is the oldest once it is full.
    private let names = Mutex<(tokens: [Name: SnapshotToken], order: [Name], next: Int)>(([:], [], 0))

    init(_ store: DocumentStore, running: RunningOperations) { (self.store, self.running) = (store, running) }

    /// Returns the token of `name`, which becomes `proposed` if it has none. A name outlives its
    /// lease, so that a late reader learns that it is late.
    func bind(_ name: Name, to proposed: SnapshotToken?) -> SnapshotToken? {
        names.withLock { names in
            if let bound = names.tokens[name] { return bound }
            guard let proposed else { return nil }
            if names.order.count < Self.nameCountMax {
                names.order.append(name)
            } else {
                names.tokens[exchange(&names.order[names.next], with: name)] = nil
                names.next = (names.next + 1) % Self.nameCountMax
            }
            names.tokens[name] = proposed
            return proposed
        }
    }

    /// Renews a lease and returns its snapshot; nil if there is none.
    func renew(_ token: SnapshotToken, for nanoseconds: UInt64? = nil) -> Transaction? {
        let now: UInt64 = MonotonicClock.nanoseconds()
        return leases.withLock {
            guard var lease = $0[token], lease.deadline > now else { return nil }
            lease.nanoseconds = nanoseconds ?? lease.nanoseconds
            lease.deadline = now + lease.nanoseconds
            $0[token] = lease
            return lease.transaction
        }
    }

    /// Lists the lease in LIST_OPERATIONS, where it can be killed. The caller wakes the job. At the
    /// limit the least recently used lease ends: most readers cannot release theirs.
    func add(_ transaction: Transaction, as token: SnapshotToken, for nanoseconds: UInt64, user: String?) {
        let operation = RunningOperation(
            id: running.takeID(), kind: "SNAPSHOT_LEASE", user: user, WorkContext(store.memory, .committed)
        ) { [weak self] in self?.release(token) }
        operation.update { $0.state = .idle }
        let lease = Lease(
            transaction: transaction, operationID: operation.id, nanoseconds: nanoseconds,
            deadline: MonotonicClock.nanoseconds() + nanoseconds)
        leases.withLock { leases in
            if leases.count >= Self.countMax, let oldest = leases.min(by: { $0.value.lastUse < $1.value.lastUse }) {
                leases[oldest.key] = nil
                running.remove(oldest.value.operationID)
            }
            if let replaced = leases.updateValue(lease, forKey: token) { running.remove(replaced.operationID) }
            running.add(operation)
        }
    }

    func release(_ token: SnapshotToken) {
        if let lease = leases.withLock({ $0.removeValue(forKey: token) }) { running.remove(lease.operationID) }
    }

    /// Releases the leases that have expired by `now`, and returns the next deadline.
    @discardableResult
    func expire(at now: UInt64) -> UInt64? {
        leases.withLock { leases in
            for (token, lease) in leases where lease.deadline <= now {
                leases[token] = nil
                running.remove(lease.operationID)
            }
            return leases.values.map(\.deadline).min()
        }
    }

    package func step() -> JobStep {
        let now: UInt64 = MonotonicClock.nanoseconds()
        return .sleep(nanoseconds: expire(at: now).map { $0 - now } ?? Self.idleNanoseconds)
    }
}
