// Redirects the requests for a database that another cluster owns, and parks them during a cutover or
// while it is throttled. This is for the client's sake: the fence in the engine is what keeps a write
// from being lost.

import NexaAccess
import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem
import NexaWire

extension Executor {
    private static let pollNanoseconds: UInt64 = 4_000_000
    /// Beyond the deadline of a fence and a failover.
    private static let fencedNanosecondsMax: UInt64 = 15_000_000_000
    /// After this a target sends the client back, since the source may have lifted its fence.
    private static let readyNanosecondsMax: UInt64 = 500_000_000

    @inline(never)
    func checkPlacement(_ call: inout Call, _ payload: Bytes, _ session: Session) throws(DocumentError) {
        switch call.type {
        // A subscription is checked with its position.
        case .adoptDatabase, .updateAccountCopy, .bind, .subscribeChanges: return
        case _ where call.type.isMoveStep: return
        case .listChannels where fields.has(.collection): try check(fields.requestedNames(session).database, &call, session)
        default:
            let (first, second): (Scope, Scope?) = try access.scopes(of: call.type, session)
            if let database = first.database { try check(database, &call, session) }
            if let database = second?.database, database != first.database { try check(database, &call, session) }
            guard catalog.throttles.isActive, call.type.need == .writeData, let database = first.database else { return }
            try throttle(&call, byteCount: payload.count, in: database)
        }
    }

    private func check(_ database: String, _ call: inout Call, _ session: Session) throws(DocumentError) {
        let placement: Placement? = catalog.view.placement(of: database)
        try checkOwner(of: database, placement, &call)
        guard let placement else {
            return try checkDirectory(database, directoryNeed(of: call.type, session), &call)
        }
        if placement.takesWrites { return }
        let isWrite: Bool = messages.isWrite(call.type)
        // NOT_LEADER follows: the leader may know more.
        if isWrite, placement.phase != .released, !replicationState.leads { return }
        if placement.phase == .fenced {
            if isWrite { throw waitAtFence(&call) }
            return
        }
        // The retry of a write that was committed here gets its result. The owner would execute it again.
        if isWrite, let operation = try fields.idempotencyKey(),
            try IdempotentWriter(worker).hasRecord(of: operation, mayBlock: mayBlock)
        {
            return
        }
        if placement.phase == .ready, let wait = try park(&call, forAtMost: Self.readyNanosecondsMax) { throw wait }
        throw redirect(database, placement)
    }

    /// A follower that has not reached the start of a stream may have missed a move to its cluster. It
    /// would then refuse the token or redirect the client, and neither is retried.
    func checkArrival(forSubscriptionTo database: String?) throws(DocumentError) {
        guard let database, !replicationState.leads else { return }
        let (known, token): (Placement?, StreamPosition?) = (catalog.view.placement(of: database), try fields.resumeToken())
        let (isOwner, after): (Bool, LogPosition?) = (known?.servesReads ?? true, try fields.token())
        let isRefused: Bool = token.map { isOwner && $0.generation > known?.generation ?? 0 } ?? !isOwner
        guard isRefused, let start = token?.log.record ?? after, start.lsn > engine.visibleLSN else { return }
        throw DocumentError(
            .staleRead, "Database '\(database)' may have moved to this cluster, and this node has not received it yet",
            details: [.init("reason", "stale"), .init("retryable", .bool(true))])
    }

    /// Returns the error that executes a write again after it has met a fence.
    @inline(never)
    func waitAtFence(_ call: inout Call) -> DocumentError {
        do throws(DocumentError) {
            return try park(&call, forAtMost: Self.fencedNanosecondsMax)
                ?? DocumentError(.overloaded, "The database is being moved to another cluster, and the cutover has not ended")
        } catch {
            return error
        }
    }

    /// As `waitAtFence` for a step of a long write, which is not admitted again.
    func waitAtFence(_ call: inout Call, in database: String) -> DocumentError {
        if let placement = catalog.view.placement(of: database), !placement.servesReads { return placement.redirect(database) }
        return call.waiting(for: .time, until: MonotonicClock.nanoseconds() + Self.pollNanoseconds)
    }

    /// Nil if the request has no time left.
    func park(_ call: inout Call, forAtMost nanoseconds: UInt64) throws(DocumentError) -> DocumentError? {
        let now: UInt64 = MonotonicClock.nanoseconds()
        let end: UInt64 = min(
            (call.wait.since == 0 ? now : call.wait.since) + nanoseconds, try fields.deadline(of: call, policy) ?? .max)
        return now + Self.pollNanoseconds < end ? call.waiting(for: .time, until: now + Self.pollNanoseconds) : nil
    }
}
