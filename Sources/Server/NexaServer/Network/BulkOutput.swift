import NexaResources

/// Limits the time that an event loop spends on the output of streams and on sockets that had been
/// full. Otherwise a small request would wait for megabytes of each other connection.
///
/// One turn has a slice for such work. While the node is shared, the work is also paced by the generic
/// cell rate algorithm (GCRA), to an eighth of the time of all cores. Streams that run freely saturate
/// a small machine: the pool produces, the loop sends and the kernel receives. Each thread that another
/// database's request passes would then wait for the scheduler.
package struct BulkOutput {
    static let sliceNanoseconds: UInt64 = 250_000
    /// With so many cores, a loop is not paced.
    private static let unpacedCoreCount: UInt64 = 8
    /// The longest pause. After idle time, work may run ahead of its pace by half as much.
    private static let toleranceNanoseconds: UInt64 = 2_000_000

    private var pacing: (databases: ActiveDatabases, coreCount: UInt64)?
    /// The time that this turn has spent on such work.
    private var spent: UInt64 = 0
    private var pausedUntil: UInt64 = 0
    private var deferred = RoundRobin<() -> Void>()

    package init() {}

    package var hasDeferred: Bool { !deferred.isEmpty }
    package var hasTimeLeft: Bool { spent < Self.sliceNanoseconds }

    package mutating func pace(while databases: ActiveDatabases, coreCount: Int) {
        if coreCount < Self.unpacedCoreCount { pacing = (databases, UInt64(max(2, coreCount))) }
    }

    /// How long the pace forbids more work.
    package func pause(at now: UInt64) -> UInt64 { pausedUntil - min(pausedUntil, now) }

    package func allowsWork(at now: UInt64) -> Bool { hasTimeLeft && pause(at: now) == 0 }

    package mutating func charge(from start: UInt64, to now: UInt64) {
        spent += now - start
        guard let (databases, coreCount) = pacing, databases.isShared(at: now) else { return }
        let base: UInt64 = max(pausedUntil, start - min(start, Self.toleranceNanoseconds / 2))
        pausedUntil = min(base + (now - start) * Self.unpacedCoreCount / coreCount, now + Self.toleranceNanoseconds)
    }

    /// Returns false if the caller should run `work` now.
    package mutating func postpone(_ work: @escaping () -> Void, of database: String, at now: UInt64) -> Bool {
        guard hasDeferred || !allowsWork(at: now) else { return false }
        deferred.append(work, of: database)
        return true
    }

    /// The next work, while there is time. With `isFirst` the slice does not count, so that none starves.
    package mutating func next(isFirst: Bool, at now: UInt64) -> (() -> Void)? {
        (hasTimeLeft || isFirst) && pause(at: now) == 0 ? deferred.popFirst() : nil
    }

    package mutating func endTurn() { spent = 0 }
}
