/// Decides on a node of a cluster whether a write is executed now, later or not at all. While leadership is handed over the write
/// waits, while followers lag it is delayed, and on a node that does not lead it is refused. With an open gate, writes do not
/// come here.

import NexaDocuments
import NexaReplication
import NexaStorage
import NexaWire

extension Executor {
    /// Returns when the write may go on; throws `wouldBlock` with `pendingWait` set when it has to wait.
    @inline(never)
    func admitWrite(_ call: Call) throws(DocumentError) {
        let now = MonotonicClock.nanoseconds()
        // Read before the gate is asked, so that a change after that ends the wait at once.
        let changes = gate.admissionChanges
        switch gate.admit(call.wait, now: now) {
        case .admit: return
        case .refuse: throw gate.refusal
        case .wait(let longest):
            let deadline = min(longest, try deadline(call) ?? .max)
            guard now < deadline else { throw gate.refusal }
            pendingWait = RequestWait(event: .gate(changes: changes), deadline: deadline)
        case .delay(let nanoseconds):
            node.replication?.counters.throttled(nanoseconds: nanoseconds)
            pendingWait = RequestWait(event: .time, deadline: now &+ nanoseconds)
        }
        throw .wouldBlock
    }

    /// The engine has refused a write as read-only, so nothing was committed. Where the log was sealed after the write had passed
    /// the gate, the write is treated like one that comes after the seal.
    @inline(never)
    func refusedAsReadOnly(_ error: DocumentError, _ call: Call) -> DocumentError {
        guard let replication = node.replication, !error.isWouldBlock else { return error }
        guard gate.isClosed else {
            replication.writeWasRefused()
            return error
        }
        do throws(DocumentError) {
            try admitWrite(call)
            // The gate is open again: the write is executed once more after a millisecond.
            guard !call.wait.isDelayed else { return error }
            pendingWait = RequestWait(event: .time, deadline: MonotonicClock.nanoseconds() &+ 1_000_000)
            return .wouldBlock
        } catch {
            return error
        }
    }
}
