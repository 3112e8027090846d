import NexaDocumentModel
import NexaDocuments

/// Takes a database up to its release to another cluster (docs/internals/moves.md). It has no state of
/// its own: after a failure it begins again from what the two logs say.
struct Mover {
    enum Stage: String {
        case copying, following, indexing, verifying
        /// Following, while the source's writes are held back.
        case throttling
        case cuttingOver = "cutting over"
    }

    struct Outcome {
        let released: Placement
        /// When the writes began to wait; nil if an earlier attempt had released the database.
        let fencedAt: ContinuousClock.Instant?
    }

    private static let copyCountMax: Int = 3

    private let source: MovePeer
    private let retry: MoveRetry

    init(_ source: MovePeer, patience: Duration, notify: @escaping (String) -> Void, isInterrupted: @escaping () -> Bool) {
        (self.source, retry) = (source, MoveRetry(patience: patience, notify: notify, isInterrupted: isInterrupted))
    }

    func status(retries: Bool = true) throws(MoveError) -> MoveStatus.Response {
        try retries ? retry.read(MoveStatus(), from: source) : source.run(MoveStatus())
    }

    func move(to target: MovePeer, mergesUsers: Bool, skipsUserCheck: Bool, report: @escaping (Stage, MoveProgress) -> Void)
        throws(MoveError) -> Outcome
    {
        let status: MoveStatus.Response = try status()
        if let known = status.placement, known.phase == .released {
            guard !known.peerSecret.isEmpty || target.addresses.contains(where: known.peer.contains) else {
                throw .refused("the database has moved to \(known.peer.joined(separator: ",")): give that cluster as --host")
            }
            return Outcome(released: known, fencedAt: nil)
        }
        let check = MoveInCheck(
            source: status.placement, collections: status.collections, bytes: status.bytes, logins: status.logins,
            skipsUsers: skipsUserCheck, mergesUsers: mergesUsers)
        try retry.read(check, from: target)
        var (copyCount, restarts, hasAdvanced, throttle) = (1, false, false, MoveThrottleControl())
        func takeAdvance() -> Bool { exchange(&hasAdvanced, with: false) }
        return try retry.run(hasAdvanced: takeAdvance) { () throws(MoveError) -> Outcome? in
            let begun: MoveOutBegin.Response = try source.run(MoveOutBegin(cluster: target.addresses))
            guard begun.placement.phase == .moving else { return Outcome(released: begun.placement, fencedAt: nil) }
            let stored: MoveProgress? = try target.run(MoveInBegin(source: begun.placement, cluster: source.addresses)).progress
            let resumed: MoveProgress? = restarts ? nil : stored
            let copy = MoveCopy(
                source, target, ticket: begun.placement.ticket, from: resumed ?? MoveProgress(at: begun.position),
                restarts: resumed == nil, mergesUsers: mergesUsers, throttle: throttle)
            let attempt = MoveAttempt(copy) { [retry] stage throws(MoveError) in
                if stage != .cuttingOver, retry.isInterrupted() { throw .interrupted }
                report(stage, copy.progress)
            }
            defer {
                (restarts, throttle) = (restarts || copy.restarts, copy.throttle)
                hasAdvanced = copy.progress.copying != stored?.copying ?? MoveCursor()
            }
            restarts = false
            do throws(MoveError) {
                return try attempt.run()
            } catch {
                if error.cause == .schemaChanged { return nil }
                guard error.cause == .copyUnusable, copyCount < Self.copyCountMax else { throw error }
                retry.notify("copying again: \(error)")
                (copyCount, restarts) = (copyCount + 1, true)
                return nil
            }
        }
    }
}
