import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaReplication
import NexaSettings
import NexaStorage
import NexaSystem
import NexaWire

/// Chooses the position of a read that has a token, a staleness bound or a read concern.
///
/// `ReadGate` decides, the same pure function on leader and follower. A read that must wait
/// releases its thread and is executed again when the position has advanced. Unless its concern is
/// `local`, its response then waits until what it shows is committed.
struct ReadConcernCheck {
    private let policy: RequestPolicy
    private let membership: Membership
    private let engine: Engine
    private let fields: RequestFields
    let hasStrongerDefault: Bool

    init(_ policy: RequestPolicy, _ membership: Membership, _ engine: Engine, _ fields: RequestFields) {
        self.policy = policy
        self.membership = membership
        self.engine = engine
        self.fields = fields
        hasStrongerDefault = policy.defaultReadConcern != .local
    }

    @inline(__always) private var replicationState: ReplicationState { membership.replicationState }

    /// How long a read on a node of a cluster waits for its token, when it does not say.
    private static let waitMillisecondsDefault = 1_000
    private static let waitMillisecondsMax = 60_000
    /// About thirty years: larger bounds count as this one.
    private static let stalenessMillisecondsMax = 1_000_000_000_000

    @inline(never)
    func position(_ call: inout Call, visible lsn: LSN, after: LogPosition? = nil) throws(DocumentError) -> LSN {
        var request = ReadRequest()
        request.after = after == nil ? try fields.token() : after
        if let bound = try fields.count(.maxStalenessMilliseconds) {
            request.stalenessMax = Microseconds(min(bound, Self.stalenessMillisecondsMax)) * 1000
        }
        let concern = try concern()
        try refuseWithoutData(visible: lsn)
        if case .linearizable = concern {
            try addReadIndex(&call, &request)
            try passGate(request, &call, visible: lsn)
        } else if request.after != nil || request.stalenessMax != nil {
            try passGate(request, &call, visible: lsn)
        }
        // A read index is a lower bound: what is read may be newer, and not committed yet.
        try awaitCommit(of: lsn, &call, concern)
        return lsn
    }

    /// For a request that shows only the catalog, and takes no read fields.
    func awaitCatalog(_ call: inout Call) throws(DocumentError) { try awaitCommit(of: 0, &call, policy.defaultReadConcern) }

    private func awaitCommit(of lsn: LSN, _ call: inout Call, _ concern: DefaultReadConcern) throws(DocumentError) {
        guard policy.isClustered else { return }
        var fallback: Int = Self.waitMillisecondsDefault
        switch concern {
        case .local: return
        case .committed, .linearizable: break
        case .auto:
            guard replicationState.mayRollBack else { return }
            // No other node could serve it sooner, so it waits as long as a write does.
            if replicationState.leads {
                fallback = policy.requestLimit.isOff ? Self.waitMillisecondsMax : max(fallback, policy.requestLimit.milliseconds)
            }
        }
        call.concern = PendingConcern(
            need: .majority, timeoutMilliseconds: try waitMilliseconds(default: fallback),
            leadership: replicationState.leadership, isWrite: false, lsn: lsn,
            latest: fields.has(.timeoutMilliseconds) ? try fields.deadline(of: call, policy) : nil)
    }

    /// Returns if the request may read at `lsn`.
    private func passGate(_ request: ReadRequest, _ call: inout Call, visible lsn: LSN) throws(DocumentError) {
        let view = replicationState.readView(engine, visible: lsn)
        switch ReadGate.decide(request, view) {
        case .read: return
        case .wait:
            var wanted = request.after?.lsn ?? 0
            if case .linearizable(let index) = request.concern { wanted = max(wanted, index) }
            try waitUntilVisible(&call, for: wanted)
            throw stale(
                .position,
                "This node has not reached position \(request.after.map { "\($0.epoch):\($0.lsn)" } ?? "\(wanted)") in time", view
            )
        case .tokenLost(let common):
            throw DocumentError(
                .tokenLost,
                "The write of this token was lost in a failover: the surviving history diverges after LSN \(common)",
                details: [.init("common_lsn", .uint(common)), .init("epoch", .uint(view.history.lastEpoch))])
        case .stale:
            throw stale(
                .staleness, "This node's data may be staler than max_staleness_ms allows", view)
        }
    }

    /// For the COMMIT of a transaction without writes, unless its write concern is 1: the response
    /// waits until the snapshot at `lsn` is committed. A read index shows that a leader was not
    /// already deposed when it took the snapshot.
    func confirm(_ call: inout Call, _ lsn: LSN, asLeader: Bool) throws(DocumentError) {
        guard policy.isClustered, try Call.writeConcern(fields, policy) != .nodes(1) else { return }
        var request = ReadRequest()
        if asLeader { try addReadIndex(&call, &request) }
        call.concern = PendingConcern(
            need: .majority, timeoutMilliseconds: try waitMilliseconds(), leadership: replicationState.leadership,
            isWrite: false, lsn: lsn)
    }

    private func concern() throws(DocumentError) -> DefaultReadConcern {
        guard let text = try fields.text(.readConcern) else { return policy.defaultReadConcern }
        if text.isEqual(to: "local") { return .local }
        if text.isEqual(to: "committed") { return .committed }
        if text.isEqual(to: "linearizable") { return .linearizable }
        throw DocumentError(
            .badRequest, "'read_concern' must be \"local\", \"committed\" or \"linearizable\"",
            details: [.init("field", "read_concern")])
    }

    /// Without the cluster's data the node would report existing documents as missing.
    private func refuseWithoutData(visible lsn: LSN) throws(DocumentError) {
        guard replicationState.refusesReads else { return }
        let cause =
            replicationState.isOfAnotherCluster
            ? ReplicationState.otherClusterAdvice : "it has not caught up since it joined the cluster"
        throw stale(.position, "This node serves no reads: " + cause, replicationState.readView(engine, visible: lsn))
    }

    private func waitMilliseconds(default milliseconds: Int = Self.waitMillisecondsDefault) throws(DocumentError) -> Int {
        let fallback = !policy.isClustered ? 0 : milliseconds
        let wait = min(try fields.count(.waitMilliseconds) ?? fallback, Self.waitMillisecondsMax)
        // The time for the whole request bounds the wait in it.
        guard let whole = try fields.count(.timeoutMilliseconds), whole > 0 else { return wait }
        return min(wait, whole)
    }

    /// Requests a read index from the leader first; a standalone node is its own leader.
    private func addReadIndex(_ call: inout Call, _ request: inout ReadRequest) throws(DocumentError) {
        guard policy.isClustered else { return }
        switch call.wait.index {
        case 0:
            throw call.waiting(for: .readIndex, until: try waitDeadline(call))
        case .max:
            membership.replication?.counters.recordStaleRead(.leader)
            throw DocumentError(
                .staleRead, "No leader confirmed its leadership in time, so this read cannot be linearizable",
                details: [.init("retryable", .bool(true))])
        case let index: request.concern = .linearizable(index)
        }
    }

    private func waitDeadline(_ call: Call) throws(DocumentError) -> UInt64 {
        if call.wait.deadline > 0 { return call.wait.deadline }
        return MonotonicClock.nanoseconds() &+ UInt64(max(1, try waitMilliseconds())) &* 1_000_000
    }

    /// Throws `mustWait`, unless the time to wait is over.
    private func waitUntilVisible(_ call: inout Call, for lsn: LSN) throws(DocumentError) {
        if call.wait.deadline == 0, try waitMilliseconds() == 0 { return }
        let deadline = try waitDeadline(call)
        guard MonotonicClock.nanoseconds() < deadline else { return }
        throw call.waiting(for: .visible(lsn), until: deadline)
    }

    private func stale(_ reason: ReplicationCounters.StaleReason, _ message: String, _ view: ReadView) -> DocumentError {
        membership.replication?.counters.recordStaleRead(reason)
        return DocumentError(
            .staleRead, message,
            details: [
                .init("epoch", .uint(view.history.lastEpoch)), .init("lsn", .uint(view.visible)),
                .init("retryable", .bool(true)),
            ])
    }
}

extension RequestHandler {
    /// The position at which this request reads. In a transaction, BEGIN has met the read concern.
    @inline(__always)
    func readPosition(_ call: inout Call) throws(DocumentError) -> LSN {
        let lsn = readLSN(call)
        guard
            fields.has(.after) || fields.has(.maxStalenessMilliseconds) || fields.has(.readConcern)
                || executor.readConcern.hasStrongerDefault && call.transaction == nil || replicationState.refusesReads
        else { return lsn }
        return try executor.readConcern.position(&call, visible: lsn)
    }

    /// The position at which a read of this connection reads: it covers what is acknowledged and the connection's own writes.
    @inline(__always)
    func readLSN(_ call: Call) -> LSN { max(engine.visibleLSN, call.floor) }
}
