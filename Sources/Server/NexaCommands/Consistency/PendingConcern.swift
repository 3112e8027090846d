import NexaReplication
import NexaStorage
import NexaSystem
import NexaWire

/// A write or read concern as the command requested it, before its response is queued.
package struct PendingConcern {
    var need: WriteConcern
    var timeoutMilliseconds: Int?
    /// The leadership under which the command was executed, as `LeadershipLedger` counts them.
    var leadership: UInt64
    var isWrite: Bool
    /// For reads. The position of a write is known when its response is queued.
    var lsn: LSN = 0
    /// For reads: the end of the request's own time, in `MonotonicClock`; nil: it named none.
    var latest: UInt64?

    /// The concern of the response at `lsn`; nil if it is met already.
    package func unmet(at lsn: LSN, requestID: UInt32?, _ node: NodeContext) -> ResponseConcern? {
        let now = MonotonicClock.nanoseconds()
        let timeout = timeoutMilliseconds.map { now &+ UInt64($0) &* 1_000_000 }
        let concern = ResponseConcern(
            need: need, lsn: isWrite ? lsn : max(lsn, self.lsn), leadership: leadership,
            deadline: timeout.map { min($0, latest ?? .max) } ?? latest,
            requestID: requestID, isWrite: isWrite, epoch: node.engine.epoch, heldAt: now)
        return node.replicationState.judge(concern, now: 0) == .met ? nil : concern
    }
}
