import NexaCluster
import NexaDocuments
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
        var lsn: LSN = lsn
        if !isWrite {
            // The catalog has no versions: a read sees its newest change at any position.
            lsn = max(lsn, self.lsn, node.store.catalog.view.lsn)
            if lsn <= node.replicationState.committedLSN, leadership == node.replicationState.leadership { return nil }
            node.engine.requestSync(upTo: lsn)
        }
        let now = MonotonicClock.nanoseconds()
        let timeout = timeoutMilliseconds.map { now &+ UInt64($0) &* 1_000_000 }
        let concern = ResponseConcern(
            need: need, lsn: lsn, leadership: leadership,
            deadline: timeout.map { min($0, latest ?? .max) } ?? latest,
            requestID: requestID, isWrite: isWrite, epoch: node.engine.epoch, heldAt: now)
        return node.replicationState.judge(concern, now: 0) == .met ? nil : concern
    }
}

extension Call {
    /// The result of this read has not changed since `lsn`, so its response waits for no later write.
    /// A busy node nearly always has uncommitted writes, but rarely to the documents of a short read.
    @inline(__always)
    mutating func narrowRead(to lsn: LSN) { concern?.lsn = lsn }
}

extension ErrorCode {
    /// Whether the error may depend on stored data, such as an existing key, a dropped collection or
    /// the type of a field. That data may still be rolled back, so the error waits like a result.
    var mayRevealData: Bool {
        switch self {
        case .duplicate, .conflict, .badRequest, .badFilter, .badUpdate, .tooLarge, .resultTooLarge, .noSuchCollection,
            .noSuchDatabase, .noSuchIndex, .noSuchUser, .channelFenced, .channelGap:
            true
        default: false
        }
    }
}
