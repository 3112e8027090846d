import NexaCluster
import NexaDocumentModel
import NexaReplication
import NexaSystem
import NexaWire

/// Admission control for writes in a cluster. A write waits during a leadership transfer, is
/// delayed while followers lag, and is rejected on a node that is not the leader. Writes bypass
/// this while the gate is open.
struct WriteAdmitter {
    let policy: RequestPolicy
    let membership: Membership
    let fields: RequestFields

    private var replicationState: ReplicationState { membership.replicationState }

    /// Returns when the write may continue; throws `mustWait` if it has to wait.
    @inline(never)
    func admitWrite(_ call: inout Call) throws(DocumentError) {
        let now = MonotonicClock.nanoseconds()
        // Read before the gate is asked, so that a change after that ends the wait at once.
        let changes = replicationState.admissionChanges
        switch replicationState.admit(call.wait, now: now) {
        case .admit: return
        case .refuse: throw replicationState.refusal
        case .wait(let longest):
            throw try waitAtGate(&call, changes: changes, until: longest) ?? replicationState.refusal
        case .delay(let nanoseconds):
            membership.replication?.counters.throttled(nanoseconds: nanoseconds)
            throw call.waiting(for: .time, until: now &+ nanoseconds)
        }
    }

    /// Returns nil if the write has no time left.
    private func waitAtGate(_ call: inout Call, changes: UInt64, until longest: UInt64) throws(DocumentError) -> DocumentError? {
        let deadline = min(longest, try fields.deadline(of: call, policy) ?? .max)
        guard MonotonicClock.nanoseconds() < deadline else { return nil }
        return call.waiting(for: .gate(changes: changes), until: deadline)
    }

    /// Handles a write that the engine rejected as read-only, so nothing was committed. If the WAL
    /// was sealed after the write passed the gate, it is treated like a write that arrives after
    /// the seal. Otherwise it is executed once more after the leader has decided on a transfer: by
    /// then the disk budget may also have freed space.
    @inline(never)
    func refusedAsReadOnly(_ error: DocumentError, _ call: inout Call) -> DocumentError {
        guard let replication = membership.replication, !error.isDeferral else { return error }
        guard replicationState.isParked || !replicationState.leads else {
            let changes = replicationState.admissionChanges
            let longest = MonotonicClock.nanoseconds() &+ ReplicationState.parkNanosecondsMax
            replication.writeWasRefused()
            guard call.wait.gateDeadline == 0 else { return error }
            return (try? waitAtGate(&call, changes: changes, until: longest)) ?? error
        }
        do throws(DocumentError) {
            try admitWrite(&call)
            // The gate is open again: the write is executed once more after a millisecond.
            guard !call.wait.isDelayed else { return error }
            return call.waiting(for: .time, until: MonotonicClock.nanoseconds() &+ 1_000_000)
        } catch {
            return error
        }
    }
}
