import NexaSystem
import Synchronization

/// The write rates of the databases that outrun their moves.
///
/// Each write gets a turn, and the next turn follows after the time that its bytes take at the rate
/// (virtual scheduling, as in GCRA). A rate is a lease in the leader's memory: it ends unless the
/// mover renews it. Times are in `MonotonicClock`.
package final class MoveThrottles: Sendable {
    package enum Turn: Equatable, Sendable {
        case now
        /// The write has this turn, and needs no other.
        case at(UInt64)
        /// The turns are given away for too long. The write asks again.
        case notYet
    }

    private struct Throttle {
        var bytesPerSecond: UInt64
        var expiresAt: UInt64
        var nextTurn: UInt64
    }

    package static let leaseNanoseconds: UInt64 = 5_000_000_000
    /// No turn is further ahead, so a write waits for no longer than this after a throttle has ended.
    private static let horizonNanoseconds: UInt64 = 250_000_000
    /// What an idle moment saves up. Without it, timers would make every write late.
    private static let burstNanoseconds: UInt64 = 10_000_000
    /// For one write, however large.
    private static let chargeNanosecondsMax: UInt64 = 2_000_000_000

    private let throttles = Mutex<[String: Throttle]>([:])
    private let hasAny = Atomic<Bool>(false)
    private let delayed = Atomic<UInt64>(0)

    package init() {}

    package var isActive: Bool { hasAny.load(ordering: .relaxed) }
    /// The writes that have got a later turn.
    package var delayedCount: UInt64 { delayed.load(ordering: .relaxed) }

    package func rates(at now: UInt64) -> [String: UInt64] {
        throttles.withLock { $0.filter { now < $0.value.expiresAt }.mapValues(\.bytesPerSecond) }
    }

    /// Sets or renews a rate; nil ends it. Returns whether `isActive` has changed.
    package func set(_ bytesPerSecond: UInt64?, of database: String, at now: UInt64) -> Bool {
        change { all in
            let nextTurn: UInt64 = all[database]?.nextTurn ?? now
            all[database] = bytesPerSecond.map {
                Throttle(bytesPerSecond: max($0, 1), expiresAt: now + Self.leaseNanoseconds, nextTurn: nextTurn)
            }
        }
    }

    /// Forgets the rates that have ended. Returns whether `isActive` has changed.
    package func expire(at now: UInt64) -> Bool { change { all in all = all.filter { now < $0.value.expiresAt } } }

    package func takeTurn(in database: String, byteCount: Int, at now: UInt64) -> Turn {
        throttles.withLock { all in
            guard let throttle = all[database], now < throttle.expiresAt else { return .now }
            guard throttle.nextTurn <= now + Self.horizonNanoseconds else { return .notYet }
            let turn: UInt64 = max(throttle.nextTurn, now - min(now, Self.burstNanoseconds))
            let charge: UInt64 = UInt64(byteCount) * 1_000_000_000 / throttle.bytesPerSecond
            all[database]?.nextTurn = turn + min(charge, Self.chargeNanosecondsMax)
            guard turn > now else { return .now }
            delayed.add(1, ordering: .relaxed)
            return .at(turn)
        }
    }

    private func change(_ body: (inout [String: Throttle]) -> Void) -> Bool {
        throttles.withLock { all in
            body(&all)
            return hasAny.exchange(!all.isEmpty, ordering: .relaxed) == all.isEmpty
        }
    }
}

extension Catalog {
    /// Limits the writes of a database for `MoveThrottles.leaseNanoseconds`; nil lifts the limit.
    package func throttle(_ database: String, to bytesPerSecond: UInt64?) {
        // Sessions look at `isActive` when they check their login.
        if throttles.set(bytesPerSecond, of: database, at: MonotonicClock.nanoseconds()) { noteKeyExpiry() }
    }

    package func expireThrottles() {
        if throttles.isActive, throttles.expire(at: MonotonicClock.nanoseconds()) { noteKeyExpiry() }
    }
}

extension CatalogView {
    /// Of all databases that have one, in no particular order.
    package var placements: [(database: String, placement: Placement)] {
        Array(zip(table.placements.keys, table.placements.values)).map { (database: $0, placement: $1) }
    }
}
