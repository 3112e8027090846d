import Glibc
import NexaBlockingClient
import NexaDocumentModel
import NexaDocuments
import NexaWire

/// The beginning and the end of a move. It checks what the clusters have before anything is overwritten
/// or deleted, and before it reports success (docs/internals/recovery.md).
struct MoveSettler {
    /// For how long a drop waits for consumers. One that is running needs a heartbeat to get there.
    private static let readerPatience: Duration = .seconds(10)

    let database: String
    /// The cluster that the command was given.
    let source: MovePeer
    /// The other cluster, if the command names one.
    let target: MovePeer?
    /// For the clusters to which these two lead.
    let options: ClientConnection.Options
    let retry: MoveRetry

    /// Refuses a move that would overwrite data which the source lacks.
    func checkStart() throws(MoveError) {
        guard let target, try retry.read(MoveInspect(), from: source).holding.isOwner else { return }
        // In this order, a concurrent mover cannot make the target seem to know more.
        let survey = HoldingSurvey(of: database, lists: false, options, retry)
        let (there, here): (Int, Int) = (try survey.ask(target), try survey.ask(source))
        try survey.compare()
        do throws(DocumentError) { try survey.holdings[here].checkMove(to: survey.holdings[there]) } catch {
            throw .conflict(error.message)
        }
    }

    /// Makes the target the owner, and returns when it has become that.
    /// - Parameter isFresh: this command has just made the release. Of an older one, the target may
    ///   have been restored since, so the owner is looked for.
    @discardableResult
    func complete(_ released: Placement, isFresh: Bool) throws(MoveError) -> ContinuousClock.Instant {
        let adoptedAt: ContinuousClock.Instant = try deliver(released)
        guard !isFresh else { return adoptedAt }
        let (survey, owner): (HoldingSurvey, Int?) = try findOwner()
        guard let owner, let state = survey.holdings[owner].state, state.generation >= released.generation else { throw unserved }
        // A move does not depend on etcd, and neither does an owner while that is down.
        if (try? survey.sites[owner].peer.run(MoveInspect(lists: true)))?.holding.isContested == true { throw unserved }
        return adoptedAt
    }

    /// Returns the source's state. If that is a release, the move has been completed instead.
    func abort() throws(MoveError) -> Placement? {
        let state: Placement? = try retry.run { () throws(MoveError) -> MoveAbort.Response? in try source.run(MoveAbort()) }
            .placement
        if let state, state.phase == .released {
            try complete(state, isFresh: false)
            return state
        }
        if state != nil { retry.notify("the source has ended the move") }
        try retry.run { () throws(MoveError) -> Bool? in
            let survey: HoldingSurvey = try begin()
            let copy: Int = if let target { try survey.ask(target) } else { try survey.ask(state?.peer ?? []) }
            guard survey.holdings[copy].placement?.isImport == true,
                survey.holdings[copy].state?.lineage == survey.holdings[0].state?.lineage
            else { return true }
            try survey.compare()
            guard Recovery(survey.holdings).next == .discard(copy, owner: 0) else {
                throw .conflict("the target knows more of the database than the source, and keeps its copy: run --recover")
            }
            return try drop(copy, in: survey, given: 0)
        }
        return state
    }

    /// On the target, whose source is lost: `force` deletes a partial import. A whole one stays.
    func abortImport(force: Bool) throws(MoveError) {
        try retry.run { () throws(MoveError) -> Bool? in
            let survey: HoldingSurvey = try begin()
            guard let placement = survey.holdings[0].placement, placement.isImport else { return true }
            if force, !survey.holdings[0].hasWholeCopy { return try drop(0, in: survey, given: nil, force: true) }
            throw .conflict(
                "this cluster is the target: abort the move on \(placement.peer.joined(separator: ",")). If that is lost, "
                    + (survey.holdings[0].hasWholeCopy ? "this is the last copy: run --recover --lost" : "pass --force"))
        }
    }

    /// Drops the copy that a former owner has kept, once the owner has all of it.
    /// - Parameter forgets: the cluster stops redirecting, too.
    func dropCopy(forgets: Bool, force: Bool = false) throws(MoveError) {
        let end: ContinuousClock.Instant = .now + min(Self.readerPatience, retry.patience)
        var wasReached: Bool = false
        func isRetried() -> Bool { wasReached }
        try retry.run(while: isRetried) { () throws(MoveError) -> Bool? in
            // An attempt whose response was lost may have removed the placement.
            guard let released = try retry.read(MoveInspect(), from: source).holding.placement else { return true }
            guard released.phase == .released else { throw .conflict("the database has come back to this cluster") }
            var (survey, owner): (HoldingSurvey, Int?) = (try begin(), nil)
            do throws(MoveError) {
                try deliver(released)
                (survey, owner) = try findOwner()
            } catch {
                // Without a copy, only a redirect is at stake.
                guard force, !survey.holdings[0].hasWholeCopy else {
                    if !wasReached, case .node(let cause, .target) = error, cause.code == nil {
                        retry.notify(
                            "nothing is deleted until the owner confirms that it has the database. Start that cluster, or if "
                                + "it is lost and stays stopped, run --recover --lost with its address")
                    }
                    throw error
                }
            }
            wasReached = true
            do throws(MoveError) {
                return try drop(0, in: survey, given: owner, forgets: forgets, force: force)
            } catch {
                guard error.reason == "readers", .now < end else { throw error }
                if retry.isInterrupted() { throw .interrupted }
                usleep(200_000)
                return nil
            }
        }
    }

    /// Ends the redirect of a cluster that has no copy, for a database that is gone.
    func forgetWithoutCopy() throws(MoveError) {
        let survey: HoldingSurvey = try begin()
        _ = try drop(0, in: survey, given: nil, forgets: true, force: true)
    }

    // MARK: Their parts

    private var unserved: MoveError {
        .conflict("no cluster serves the database, since its owner was restored or replaced: run this command with --recover")
    }

    func begin(lists: Bool = false) throws(MoveError) -> HoldingSurvey {
        let survey = HoldingSurvey(of: database, lists: lists, options, retry)
        try survey.ask(source)
        return survey
    }

    @discardableResult
    private func deliver(_ released: Placement) throws(MoveError) -> ContinuousClock.Instant {
        guard !released.peerSecret.isEmpty else { return .now }
        let endpoints: [Endpoint] = released.peer.compactMap { Endpoint(parsing: $0) }
        guard target != nil || !endpoints.isEmpty else { throw .refused("the target has no address: pass --to") }
        do throws(MoveError) {
            return try deliver(
                released, from: source, to: target ?? MovePeer(.target, Topology(endpoints, options), database: database))
        } catch {
            // A target that has moved the database on has another secret.
            guard case .node(let cause, .target) = error, cause.code == "FORBIDDEN" else { throw error }
            guard let owner = try findOwner().owner, owner != 0 else { throw unserved }
            return .now
        }
    }

    @discardableResult
    func deliver(_ released: Placement, from source: MovePeer, to target: MovePeer) throws(MoveError) -> ContinuousClock.Instant {
        let adoptedAt: ContinuousClock.Instant = try retry.run { () throws(MoveError) -> ContinuousClock.Instant? in
            try target.adopt(secret: released.peerSecret)
            return .now
        }
        try retry.read(MoveConfirm(ticket: released.ticket), from: source)
        return adoptedAt
    }

    /// Follows the redirects from the source. If they end nowhere, the directory may know a later owner.
    private func findOwner() throws(MoveError) -> (survey: HoldingSurvey, owner: Int?) {
        let survey: HoldingSurvey = try begin()
        let lineage: String? = survey.holdings[0].state?.lineage
        func follow(from start: Int) throws(MoveError) -> Int? {
            var (index, visited): (Int, Set<Int>) = (start, [])
            while visited.insert(index).inserted, let state = survey.holdings[index].state, state.lineage == lineage {
                if state.servesReads { return index }
                guard state.phase == .released else { return nil }
                index = try survey.ask(state.peer)
            }
            return nil
        }
        var failure: MoveError?
        do throws(MoveError) {
            let start: Int = if let target { try survey.ask(target) } else { 0 }
            if let owner = try follow(from: start) { return (survey, owner) }
        } catch {
            failure = error
        }
        if let listed = (try? source.run(MoveInspect(lists: true)))?.holding.listing, !listed.isHere, !listed.cluster.isEmpty,
            let owner = try follow(from: try survey.ask(listed.cluster))
        {
            return (survey, owner)
        }
        if let failure { throw failure }
        return (survey, nil)
    }

    /// The cluster itself decides, on what the owner has reported.
    func drop(_ index: Int, in survey: HoldingSurvey, given owner: Int?, forgets: Bool = false, force: Bool = false)
        throws(MoveError) -> Bool
    {
        guard let expected = survey.holdings[index].placement else { return true }
        let request = MoveDrop(
            expected: expected, owner: owner.map { survey.holdings[$0] }, consumers: owner.map { survey.consumers[$0] } ?? [],
            forgets: forgets, force: force)
        try survey.sites[index].peer.run(request)
        return true
    }
}

extension MoveError {
    fileprivate var reason: String? {
        guard case .node(.refused(let refusal), _) = self else { return nil }
        return refusal.payload["reason"]?.stringValue
    }
}
