import NexaCommands
import NexaWire

/// As much about a request as is kept for every one: enough to name it in the slow-query log.
package struct RequestTag: Equatable, Sendable {
    package var type: MessageType
    /// 0: none.
    package var collectionID: UInt32

    package init(type: MessageType = .ping, collectionID: UInt32 = 0) { (self.type, self.collectionID) = (type, collectionID) }
}

/// The requests whose responses are behind one mark of a `ResponseQueue`. Times are in
/// `MonotonicClock`. It has no references, so that marks are copied as plain bytes.
package struct HeldRequests: Sendable {
    /// Of the first request.
    package var arrival: UInt64
    package var tag: RequestTag
    /// How their latency is recorded; nil: more responses follow.
    package var latencyClass: LatencyClass?
    /// The error that has replaced the response.
    package var error: ErrorCode?
    package var count: Int
    /// How many of them have a `RequestProfile` in the connection's `heldProfiles`.
    package var profileCount: Int = 0
    /// When their burst ended; 0 until then.
    package var readyAt: UInt64 = 0
    /// When the WAL had their records, if they then still waited for other nodes; otherwise 0.
    package var durableAt: UInt64 = 0
}
