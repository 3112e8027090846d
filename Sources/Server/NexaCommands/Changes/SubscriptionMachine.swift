import NexaDocumentModel
import NexaDocuments
import NexaSystem

/// The result of writing some events. It takes effect only when they are sent, so a turn whose
/// events are dropped is simply run again.
package struct StreamTurn: Sendable {
    package enum Outcome: Sendable {
        case more
        /// It has processed all that was committed or dispatched when it began.
        case caughtUp
        /// The next change is too costly for an event loop.
        case needsPool
        /// It can continue once this record is committed.
        case waiting(LSN)
        /// It is behind the last record of its `DatabaseTenancy`, and has to be authorized anew.
        case tenancyEnded
        case lost(SubscriptionEnd)
        /// Resuming would not help.
        case failed(DocumentError)
    }

    package var position: StreamPosition
    package var outcome: Outcome = .more
    package var eventCount: Int = 0

    package init(_ position: StreamPosition) { self.position = position }

    package func ending(_ outcome: Outcome) -> StreamTurn {
        var turn: StreamTurn = self
        turn.outcome = outcome
        return turn
    }
}

/// The life of a subscription, without I/O.
///
///     idle ── woken ─► ready ── emit ───────────────────► sent ─► ready, or idle if caught up
///                        └───── offload ─► inPool ─► holding ── deliver ─┘
///
/// A subscription follows its route in memory. When it is behind the route, or has to read its
/// collection, it catches up alone in the pool and then rejoins. It is a position and no queue: no
/// turn starts while the connection cannot send.
package struct SubscriptionMachine {
    package enum State: Equatable, Sendable {
        /// Its route wakes it.
        case idle
        case ready
        case inPool
        /// The events of a pool turn wait until the connection can send.
        case holding
        case ended
    }

    /// How much is known about the position that the client has asked for.
    package enum Trust: Sendable {
        /// This node has not committed it yet.
        case ahead
        /// Its epoch is right, and its chain has to be compared.
        case placed
        case verified
    }

    package enum Action: Equatable, Sendable {
        case none
        /// Write events from the route's backlog, then call `sent`, or `fellBehind` if it has none.
        case emit
        /// Run a turn in the pool, then call `returned`.
        case offload
        /// Send the held events, then call `sent`.
        case deliver
        /// Have the route woken once this record is committed.
        case wake(at: LSN)
        case heartbeat
        case end(SubscriptionEnd)
        /// End with STORAGE_FAILED.
        case fail
    }

    /// A new subscription may have been opened before the node learned of its leader.
    private static let graceMilliseconds: UInt64 = 1_000

    package private(set) var state: State = .ready
    /// The connection has all events up to here.
    package private(set) var position: StreamPosition
    package private(set) var trust: Trust
    private var isBehind = false
    /// The record that it last waited for.
    private var awaitedLSN: LSN = 0
    private let heartbeatMilliseconds: UInt64?
    /// In milliseconds of the loop's clock.
    private let openedAt: UInt64
    package private(set) var sentAt: UInt64

    package init(_ position: StreamPosition, trust: Trust, heartbeatMilliseconds: UInt64?, now: UInt64) {
        (self.position, self.trust, self.heartbeatMilliseconds) = (position, trust, heartbeatMilliseconds)
        (openedAt, sentAt) = (now, now)
    }

    package mutating func wake() { if state == .idle { state = .ready } }

    /// Whether a turn could advance it. A turn that cannot would keep it in the pool at every tick,
    /// where it gets no heartbeat and is not ended.
    package func canAdvance(committed: LSN) -> Bool { max(position.log.nextLSN, awaitedLSN) <= committed }

    /// `hasRecord`: whether a committed record of this node has that epoch.
    package mutating func poll(canSend: Bool, committed: LSN, hasRecord: (LogPosition) -> Bool) -> Action {
        guard canSend, state == .ready else { return canSend && state == .holding ? .deliver : .none }
        if trust == .ahead {
            guard position.log.record.lsn <= committed else { return sleep(until: position.log.record.lsn) }
            guard hasRecord(position.log.record) else { return .end(.historyChanged) }
            trust = .placed
        }
        if position.log.chain == 0 { trust = .verified }
        guard isBehind || trust == .placed || position.scanKey != nil else { return .emit }
        if trust == .verified, position.scanKey == nil, position.log.nextLSN > committed {
            isBehind = false
            return sleep(until: position.log.nextLSN)
        }
        state = .inPool
        return .offload
    }

    /// The route no longer has, or never had, the next changes.
    package mutating func fellBehind() {
        precondition(state == .ready, "only `emit` finds that out")
        isBehind = true
    }

    /// `hasEvents` is false if the turn did not run, or its events were dropped.
    package mutating func returned(hasEvents: Bool) {
        precondition(state == .inPool || state == .ended, "a turn returns once")
        if state == .inPool { state = hasEvents ? .holding : .ready }
    }

    /// The held events were dropped to free their buffer space.
    package mutating func dropHeld() {
        precondition(state == .holding, "there are events to drop")
        state = .ready
    }

    /// The events of a turn that did not fail are in the connection's output.
    package mutating func sent(_ turn: StreamTurn, now: UInt64) -> Action {
        precondition(state == .ready || state == .holding, "a turn has run")
        precondition(!turn.position.log.precedes(position.log), "a subscription moves forward")
        let wasInPool: Bool = state == .holding
        (state, position) = (.ready, turn.position)
        if turn.eventCount > 0 { sentAt = now }
        if wasInPool { trust = .verified }
        switch turn.outcome {
        case .more, .tenancyEnded, .failed: break
        case .caughtUp: if wasInPool { isBehind = false } else { state = .idle }
        case .needsPool: isBehind = true
        case .waiting(let lsn): return sleep(until: lsn)
        case .lost(let reason): return .end(reason)
        }
        return .none
    }

    /// A heartbeat says that nothing was missed. A stale node therefore ends a subscription with
    /// heartbeats instead, once it has sent all that it has, and the client resumes elsewhere.
    package mutating func tick(_ now: UInt64, canSend: Bool, committed: LSN, oldestLSN: LSN, isStale: Bool) -> Action {
        guard state == .idle || state == .ready || state == .holding else { return .none }
        if state != .idle, position.neededLSN ?? .max < oldestLSN { return .end(.slow) }
        guard let heartbeatMilliseconds, state != .holding else { return .none }
        let hasAll: Bool = state == .idle || position.log.nextLSN > committed
        if isStale, hasAll, now &- openedAt >= Self.graceMilliseconds { return .end(.stale) }
        guard canSend, now &- sentAt >= heartbeatMilliseconds else { return .none }
        sentAt = now
        return .heartbeat
    }

    /// Nothing is committed after a failure of the WAL. A member sends the client elsewhere, even
    /// without heartbeats. A live query that waits for its snapshot to commit would never be ready.
    package func logFailed(isStale: Bool) -> Action {
        guard state == .idle else { return .none }
        return isStale ? .end(.stale) : position.scanKey != nil ? .fail : .none
    }

    package mutating func end() { state = .ended }

    private mutating func sleep(until lsn: LSN) -> Action {
        (state, awaitedLSN) = (.idle, lsn)
        return .wake(at: lsn)
    }
}
