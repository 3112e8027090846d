import Glibc
import NexaBlockingClient
import NexaDocumentModel
import NexaDocuments
import NexaWire

/// Moves a database between two clusters (docs/internals/moves.md). It has no state of its own: after
/// a failure it begins again from what the two logs say.
struct Mover {
    enum Stage: String {
        case copying, following, indexing, verifying
        /// The source has written faster than the target for a while.
        case lagging = "waiting for the source to write less"
        case cuttingOver = "cutting over"
    }

    struct Status {
        let placement: Placement?
        /// The source has the database, or a copy of it.
        let exists: Bool
        let documentCount: UInt64
    }

    struct Outcome {
        let released: Placement
        /// From the fence to the new owner; nil if an earlier mover had released the database.
        let pause: Duration?
    }

    private static let copyCountMax: Int = 3

    private let source: MovePeer<MoveOutStep>
    /// For how long failures in a row are retried.
    private let patience: Duration
    private let notify: (String) -> Void
    private let isInterrupted: () -> Bool

    init(
        _ source: MovePeer<MoveOutStep>, patience: Duration, notify: @escaping (String) -> Void,
        isInterrupted: @escaping () -> Bool
    ) {
        (self.source, self.patience, self.notify, self.isInterrupted) = (source, patience, notify, isInterrupted)
    }

    func status(retries: Bool = true) throws(MoveError) -> Status {
        let response: MoveFields = try retries ? read(.status, from: source) : source.run(.status)
        return Status(
            placement: try response.placement(), exists: response.flag("exists"), documentCount: try response.count("documents"))
    }

    func move(
        to target: MovePeer<MoveInStep>, mergesUsers: Bool, skipsUserCheck: Bool, report: @escaping (Stage, MoveProgress) -> Void
    ) throws(MoveError)
        -> Outcome
    {
        let status: MoveFields = try read(.status, from: source)
        if let known = try status.placement(), known.phase == .released {
            guard
                known.peerSecret.isEmpty == false
                    || target.addresses.arrayValue?.contains(where: { known.peer.contains($0.stringValue ?? "") }) == true
            else { throw .refused("the database has moved to \(known.peer.joined(separator: ",")): give that cluster as --host") }
        } else {
            _ = try read(.check, from: target, ["source": status.map, "skips_users": .bool(skipsUserCheck)])
        }
        var (copyCount, restarts, hasAdvanced) = (1, false, false)
        var (released, fencedAt): (Placement?, ContinuousClock.Instant?)
        func takeAdvance() -> Bool { exchange(&hasAdvanced, with: false) }
        try retrying(hasAdvanced: takeAdvance) { () throws(MoveError) -> Bool in
            let begun: MoveFields = try source.run(.begin, ["cluster": target.addresses])
            guard let placement = try begun.placement(), placement.phase == .moving else {
                released = try begun.placement()
                return true
            }
            fencedAt = nil
            let stored: MoveProgress? =
                try target.run(.begin, ["source": placement.value, "cluster": source.addresses]).progress()
            let (resumed, fresh) = (restarts ? nil : stored, MoveProgress(at: try begun.position()))
            var attempt = MoveAttempt(
                source, target, ticket: placement.ticket, from: resumed ?? fresh,
                restarts: resumed == nil, mergesUsers: mergesUsers
            ) { stage, progress throws(MoveError) in
                if stage != .cuttingOver, isInterrupted() { throw .interrupted }
                report(stage, progress)
            }
            defer { (restarts, hasAdvanced) = (restarts || attempt.restarts, attempt.progress.uncopied != stored?.uncopied) }
            restarts = false
            do throws(MoveError) {
                (released, fencedAt) = try attempt.run()
                return true
            } catch {
                if error.cause == .schemaChanged { return false }
                guard error.cause == .copyUnusable, copyCount < Self.copyCountMax else {
                    throw error
                }
                notify("copying again: \(error)")
                (copyCount, restarts) = (copyCount + 1, true)
                return false
            }
        }
        guard let released else { throw .refused("the source has no release") }
        let adoptedAt: ContinuousClock.Instant = try adopt(released, on: target)
        return Outcome(released: released, pause: fencedAt.map { adoptedAt - $0 })
    }

    /// Returns the source's state. If that is a release, the move has been completed instead.
    func abort(target: MovePeer<MoveInStep>) throws(MoveError) -> Placement? {
        var state: Placement?
        try retrying { () throws(MoveError) -> Bool in
            state = try source.run(.abort).placement()
            return true
        }
        guard let state else { return nil }
        if state.phase == .released {
            try adopt(state, on: target)
            return state
        }
        notify("the source has ended the move")
        try retrying { () throws(MoveError) -> Bool in try target.run(.discard, ["source": state.value]).has("lsn") }
        return state
    }

    /// Drops the source's copy, once the target is known to own the database.
    /// - Parameter forgets: the source stops redirecting, too.
    func dropCopy(_ released: Placement, target: MovePeer<MoveInStep>, forgets: Bool) throws(MoveError) {
        try adopt(released, on: target)
        try drop(released, forgets: forgets)
    }

    /// As `dropCopy`, for a target that is gone.
    func forget(_ released: Placement) throws(MoveError) { try drop(released, forgets: true) }

    private func drop(_ released: Placement, forgets: Bool) throws(MoveError) {
        var attemptCount: Int = 0
        try retrying { () throws(MoveError) -> Bool in
            attemptCount += 1
            do throws(MoveError) {
                try source.run(.drop, ["ticket": .uint(released.ticket), "forgets": .bool(forgets)])
            } catch {
                // An attempt whose response was lost has removed the placement.
                guard forgets, attemptCount > 1, error.cause == .superseded else { throw error }
            }
            return true
        }
    }

    /// A step that changes nothing. It fails at once for a cluster that was never reached, whose
    /// address may be mistyped.
    private func read<Step>(_ step: Step, from peer: MovePeer<Step>, _ arguments: MessagePackValue = [:]) throws(MoveError)
        -> MoveFields
    {
        var response = MoveFields([:])
        func wasReached() -> Bool { peer.wasReached }
        try retrying(while: wasReached) { () throws(MoveError) -> Bool in
            response = try peer.run(step, arguments)
            return true
        }
        return response
    }

    /// Returns when the target became the owner.
    @discardableResult
    private func adopt(_ released: Placement, on target: MovePeer<MoveInStep>) throws(MoveError) -> ContinuousClock.Instant {
        guard !released.peerSecret.isEmpty else { return .now }
        try retrying { () throws(MoveError) -> Bool in
            try target.adopt(secret: released.peerSecret)
            return true
        }
        let adoptedAt: ContinuousClock.Instant = .now
        try retrying { () throws(MoveError) -> Bool in try source.run(.confirm, ["ticket": .uint(released.ticket)]).has("lsn") }
        return adoptedAt
    }

    /// Repeats `body` until it returns true, or has failed for `patience` without advancing.
    private func retrying(
        hasAdvanced: () -> Bool = { false }, while isRetried: () -> Bool = { true }, _ body: () throws(MoveError) -> Bool
    ) throws(MoveError) {
        var (failingSince, lastMessage): (ContinuousClock.Instant?, String?)
        while true {
            do throws(MoveError) {
                if try body() { return }
            } catch {
                if hasAdvanced() { failingSince = nil }
                let since: ContinuousClock.Instant = failingSince ?? .now
                guard error.isTransient, isRetried(), .now - since < patience else { throw error }
                if isInterrupted() { throw .interrupted }
                if exchange(&lastMessage, with: error.description) != error.description { notify("retrying: \(error)") }
                if exchange(&failingSince, with: since) != nil { usleep(100_000) }
            }
        }
    }
}
