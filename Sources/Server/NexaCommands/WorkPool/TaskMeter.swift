import NexaSystem
import NexaTelemetry
import NexaWire

/// What a request in the work pool has used so far. It is owned by one thread at a time, with its
/// `PoolTask`.
package struct TaskMeter {
    /// Without `queue`, which is whatever remains of the duration.
    var times = RequestTimes()
    /// The node's sampler has picked the request for a trace.
    var isSampled: Bool = false
    /// Set by the last turn if the request is traced, or may turn out slow.
    var profile: RequestProfile?
    /// Set by the execution of an audited request; its last turn adds an error.
    var audit: AuditRecord?
    /// The client of a request that `syncsAuditRecord`.
    var auditAddress: String?
    /// 0 until it is known, or if the request has none.
    package internal(set) var collectionID: UInt32 = 0
    /// Slices of the task's payload.
    var parts = QueryParts()
    /// The documents that `CollectionLoad` has counted.
    var examinedCount: Int = 0
    var entryCount = 0
    /// The time that a stream has waited for its client, which is not part of its duration.
    private var idleNanoseconds: UInt64 = 0
    private var wait: (since: UInt64, kind: Wait)?

    enum Wait {
        case client, replication, indexBuild
    }

    mutating func beginWait(for kind: Wait) { wait = (MonotonicClock.nanoseconds(), kind) }

    /// Returns the duration of the wait.
    @discardableResult
    mutating func endWait() -> UInt64 {
        guard let (since, kind) = wait.take() else { return 0 }
        let nanoseconds: UInt64 = MonotonicClock.nanoseconds() &- since
        switch kind {
        case .client: idleNanoseconds &+= nanoseconds
        case .replication: times.replication &+= nanoseconds
        case .indexBuild: times.execute &+= nanoseconds
        }
        return nanoseconds
    }

    /// The duration so far.
    func elapsed(since arrival: UInt64, at now: UInt64) -> UInt64 { now &- arrival &- idleNanoseconds }
}
