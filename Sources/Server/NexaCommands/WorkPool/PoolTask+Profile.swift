import NexaDocuments
import NexaStorage
import NexaSystem
import NexaTelemetry
import NexaWire

extension PoolTask {
    /// A request that is faster than this fraction of `slow-query-threshold` is not described in
    /// detail. If it then waits long for the WAL or for other nodes, its plan is not the cause.
    private static var detailDivisor: UInt64 { 16 }

    /// Ends a turn that began at `start`, when the thread had waited `diskStart` for reads.
    func measure(_ turn: Turn, _ executor: Executor, start: UInt64, diskStart: UInt64) {
        let now: UInt64 = MonotonicClock.nanoseconds()
        let disk: UInt64 = min(DiskWait.nanoseconds &- diskStart, now &- start)
        meter.times.disk &+= disk
        meter.times.execute &+= now &- start &- disk
        executor.load.add(now &- start, to: .busyNanoseconds, of: meter.collectionID)
        if let (documents, entries) = operation?.examined, documents != meter.examinedCount || entries != meter.entryCount {
            // The counts restart with a read that had to wait for memory.
            executor.load.add(UInt64(max(0, documents - meter.examinedCount)), to: .documentsExamined, of: meter.collectionID)
            executor.load.add(UInt64(max(0, entries - meter.entryCount)), to: .keysExamined, of: meter.collectionID)
            (meter.examinedCount, meter.entryCount) = (documents, entries)
        }
        guard case .finished = turn else { return }
        if let error = executor.errorCode { meter.audit?.result = error.rawValue }
        executor.load.count(type, of: meter.collectionID)
        // The shape is made here, since that reads the whole filter.
        if wantsProfile(executor.telemetry, at: now) {
            meter.profile = makeProfile(executor.telemetry, error: executor.errorCode)
        }
    }

    /// Syncs the WAL on a pool thread, which counts as the request's disk time.
    package func syncLog(of engine: Engine) {
        let start = MonotonicClock.nanoseconds()
        engine.flushLogInline()
        meter.times.disk &+= MonotonicClock.nanoseconds() &- start
    }

    /// Writes and syncs the record of a finished request, on a pool thread. A denial stays with
    /// the connection: it has changed nothing, and must not let its sender force syncs.
    @inline(never)
    package func syncAuditRecord(_ executor: Executor) {
        guard type.syncsAuditRecord, executor.errorCode != .forbidden, executor.errorCode != .unauthenticated,
            let log = executor.telemetry.audit, var record = meter.audit.take()
        else { return }
        let start = MonotonicClock.nanoseconds()
        record.address = meter.auditAddress
        log.write(record)
        DiskWait.during { log.flush() }
        meter.times.disk &+= MonotonicClock.nanoseconds() &- start
    }

    package func setAuditAddress(_ address: String?) { meter.auditAddress = address }
    package func takeAuditRecord() -> AuditRecord? { meter.audit.take() }

    /// Ends the measurement. Returns nil unless the request is traced or may be slow.
    package func takeProfile(_ telemetry: NodeTelemetry) -> RequestProfile? {
        meter.endWait()
        let now = MonotonicClock.nanoseconds()
        guard let profile = meter.profile.take() ?? (wantsProfile(telemetry, at: now) ? makeProfile(telemetry, error: nil) : nil)
        else {
            return nil
        }
        profile.times = meter.times
        profile.times.fill(to: meter.elapsed(since: arrival, at: now))
        return profile
    }

    func isSlow(_ telemetry: NodeTelemetry) -> Bool {
        meter.elapsed(since: arrival, at: MonotonicClock.nanoseconds()) >= telemetry.profiler.thresholdNanoseconds
    }

    private func wantsProfile(_ telemetry: NodeTelemetry, at now: UInt64) -> Bool {
        meter.elapsed(since: arrival, at: now) >= telemetry.profiler.thresholdNanoseconds / Self.detailDivisor
            || telemetry.profiler.traces(meter.parts.trace, isSampled: meter.isSampled)
    }

    /// Without its times and client.
    private func makeProfile(_ telemetry: NodeTelemetry, error: ErrorCode?) -> RequestProfile {
        let shape: NormalizedQuery? = NormalizedQuery(meter.parts)
        let profile: RequestProfile = telemetry.makeProfile(
            type, arrival: arrival, collectionID: meter.collectionID, session, meter.parts, shape)
        profile.error = error
        profile.isTraced = telemetry.profiler.traces(meter.parts.trace, isSampled: meter.isSampled)
        guard let status = operation?.status else { return profile }
        if profile.collection == nil, !status.collection.isEmpty {
            profile.database = status.database.truncated(to: RunningOperation.textByteCountMax)
            profile.collection = status.collection.truncated(to: RunningOperation.textByteCountMax)
        }
        if status.plan != nil || status.examinedCount > 0 { profile.examinedCount = status.examinedCount }
        guard let plan = status.plan else { return profile }
        (profile.plan, profile.returnedCount) = (
            plan.summary.truncated(to: RunningOperation.textByteCountMax), status.resultCount
        )
        if IndexAdvice.wouldHelp(examined: status.examinedCount, needed: status.neededCount) {
            profile.advice = telemetry.catalog.view.collection(id: meter.collectionID)?.unlessIndexed(shape?.advice)
        }
        return profile
    }
}
