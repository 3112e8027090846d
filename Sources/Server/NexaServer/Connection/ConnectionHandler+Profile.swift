/// Reports a connection's slow and traced requests to the node's `Profiler`.
///
/// The event loop reads the clock per burst, not per request. So a slow burst, and a slow group of
/// pipelined writes that wait for one sync, each make one entry, without a shape. Requests in the
/// work pool, and traced ones, are measured one by one.

import NexaCommands
import NexaSystem
import NexaTelemetry
import NexaWire

extension ConnectionHandler {
    // MARK: On the event loop

    /// Follows the execution of a request that was sampled or has a `traceparent`. `start` is 0
    /// unless it was sampled.
    @inline(never)
    func observe(_ type: MessageType, _ executor: Executor, start: UInt64, isHeld: Bool) {
        let profiler: Profiler = loop.node.telemetry.profiler
        guard type != .ping, start != 0 || profiler.tracer != nil else { return }
        let now: UInt64 = MonotonicClock.nanoseconds()
        if sample.contains(.timed) {
            executor.load.add(
                (now &- start) &* UInt64(RequestSampler.timingWeight), to: .busyNanoseconds, of: executor.collectionID)
        }
        guard sample.contains(.traced) || executor.fields.has(.traceparent) else { return }
        let parts: QueryParts = executor.queryParts
        guard profiler.traces(parts.trace, isSampled: sample.contains(.traced)) else { return }
        let profile: RequestProfile = loop.node.telemetry.makeProfile(
            type, arrival: arrival, collectionID: executor.collectionID, session, parts, NormalizedQuery(parts))
        (profile.isTraced, profile.error) = (true, executor.errorCode)
        profile.times.execute = now &- (start != 0 ? start : max(arrival, observedAt))
        profile.times.fill(to: now &- arrival)
        observedAt = now
        finish(profile, at: now, isHeld: isHeld)
    }

    /// A burst has kept the event loop busy for too long. `tag` names its last request.
    @inline(never)
    func observeBurst(_ tag: RequestTag, nanoseconds: UInt64) {
        let profile: RequestProfile = makeProfile(tag, arrival: arrival)
        profile.times.execute = nanoseconds
        finish(profile, at: 0, isHeld: false)
    }

    // MARK: In the work pool

    /// The task has ended, with `error` if it was not its last turn that ended it.
    func observe(_ task: PoolTask, error: ErrorCode? = nil, isHeld: Bool = false) {
        if let record = task.takeAuditRecord() { audit(record, error: error) }
        guard let profile = task.takeProfile(loop.node.telemetry) else { return }
        if let error { profile.error = error }
        finish(profile, at: MonotonicClock.nanoseconds(), isHeld: isHeld)
    }

    // MARK: Held responses

    /// Responses that waited are released, or abandoned by their client.
    @inline(never)
    func observe(_ held: HeldRequests, at now: UInt64) {
        let durableAt: UInt64 = held.durableAt != 0 ? held.durableAt : now
        for profile in heldProfiles.prefix(held.profileCount) {
            profile.times.hold(from: profile.readyAt, durable: durableAt, until: now)
            if let error = held.error { profile.error = error }
            loop.node.telemetry.profiler.finish(profile)
        }
        heldProfiles.removeFirst(held.profileCount)
        guard held.count > held.profileCount, now &- held.arrival >= loop.slowNanoseconds else { return }
        let profile: RequestProfile = makeProfile(held.tag, arrival: held.arrival)
        let readyAt: UInt64 = held.readyAt != 0 ? held.readyAt : now
        profile.error = held.error
        profile.times.execute = readyAt &- held.arrival
        profile.times.hold(from: readyAt, durable: durableAt, until: now)
        finish(profile, at: now, isHeld: false)
    }

    /// The held responses will never be sent.
    func observeAbandoned(_ error: ErrorCode) {
        let now: UInt64 = MonotonicClock.nanoseconds()
        for var held in machine.responses.heldRequests {
            held.error = error
            observe(held, at: now)
        }
    }

    private func makeProfile(_ tag: RequestTag, arrival: UInt64) -> RequestProfile {
        loop.node.telemetry.makeProfile(tag.type, arrival: arrival, collectionID: tag.collectionID, session)
    }

    /// `isHeld`: the response is the last in the queue, and the profile is completed on its release.
    private func finish(_ profile: RequestProfile, at now: UInt64, isHeld: Bool) {
        profile.client = peer
        guard isHeld else { return loop.node.telemetry.profiler.finish(profile) }
        profile.readyAt = now
        heldProfiles.append(profile)
        machine.responses.countProfile()
    }
}
