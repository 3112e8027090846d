/// The write or read concern of a queued response: enough nodes must have its record, within the
/// same leadership. `Acknowledgement` decides, as it does in the cluster simulator; this type adds
/// the deadline and the errors.

import NexaReplication
import NexaSystem
import NexaWire

package struct ResponseConcern: Equatable, Sendable {
    package enum Verdict: Equatable {
        case wait, met
        case failed(WireError)
    }

    package var need: WriteConcern
    package var lsn: LSN
    /// The leadership under which the request was executed, as `LeadershipLedger` counts them.
    package var leadership: UInt64
    /// In `MonotonicClock`; nil: waits as long as it takes.
    package var deadline: UInt64?
    package var requestID: UInt32?
    /// False for a read: its response waits because it may show records that a later leader could
    /// lack.
    package var isWrite: Bool
    package var epoch: Epoch
    /// When the response was ready, in `MonotonicClock`.
    package var heldAt: UInt64
    /// The response is the first chunk of a stream, which continues only once the concern is met.
    package var opensStream: Bool = false

    package init(
        need: WriteConcern, lsn: LSN, leadership: UInt64, deadline: UInt64?, requestID: UInt32?, isWrite: Bool, epoch: Epoch,
        heldAt: UInt64 = 0
    ) {
        self.need = need
        self.lsn = lsn
        self.leadership = leadership
        self.deadline = deadline
        self.requestID = requestID
        self.isWrite = isWrite
        self.epoch = epoch
        self.heldAt = heldAt
    }

    /// `reached` is the position that `need` has come to, read before `current`.
    package func judge(reached: LSN, current: UInt64, now: UInt64, atEnd: (UInt64) -> LSN = { _ in 0 }) -> Verdict {
        switch Acknowledgement(of: lsn, in: leadership, for: need, reached: reached, current: current, atEnd: atEnd) {
        case .acknowledged: return .met
        // Clients retry on the words "leadership changed" (docs/reference/protocol.md).
        case .unknown: return .failed(failure("the leadership changed before it was known"))
        case .wait:
            if let deadline, now >= deadline { return .failed(failure("it was not reached in time")) }
            return .wait
        }
    }

    private func failure(_ reason: String) -> WireError {
        guard isWrite else {
            return WireError(
                .staleRead, "The data read is not known to be committed: \(reason)",
                details: [.init("lsn", .uint(lsn)), .init("retryable", .bool(true))])
        }
        let what =
            switch need {
            case .majority: "majority"
            case .nodes(let count): "\(count) nodes"
            }
        return WireError(
            .writeConcernTimeout,
            "The write is durable on the leader, but its write concern (\(what)) is unconfirmed: \(reason). "
                + "It may or may not survive the loss of the leader",
            details: [
                .init("applied", .bool(true)), .init("epoch", .uint(epoch)), .init("lsn", .uint(lsn)),
                .init("outcome", .string("unknown")),
            ])
    }
}
