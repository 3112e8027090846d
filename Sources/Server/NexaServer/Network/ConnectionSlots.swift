/// Counts the node's connections in separate pools, so that clients cannot lock out members,
/// administrators or the engine.
///
/// Members and tools share their port with clients, and only CONNECT tells them apart. So a
/// connection beyond the clients' limit is accepted into a small overflow pool until its first
/// request:
///
///     accept ─► client                         below max-connections and the descriptor budget
///        └────► overflow ─► tool, replication  its CONNECT claims the reserve (`ReserveClaim`)
///                   └─────► OVERLOADED         any other request, or none in time
///
/// While its overflow pool is full a listener does not accept, and the kernel's backlog keeps the
/// order of arrival. See `ConnectionSlot.watch` for why that queue keeps moving. HTTP clients also
/// wait there at `http-max-connections`.
///
/// One lock, taken per connection and never per request.

import Logging
import NIOCore
import NexaCommands
import NexaSettings
import NexaStorage
import NexaSystem
import NexaWire
import Synchronization

package final class ConnectionSlots: Sendable {
    package enum Pool: CaseIterable, Sendable {
        case client, overflow, tool
        /// From CONNECT until the hand-over, after which `ConnectionAdmission` applies.
        case replication
        case httpClient, httpOverflow
        case admin

        var isClient: Bool { self == .client || self == .httpClient }

        /// Of a pool other than the clients'.
        var countMax: Int { self == .overflow ? DescriptorBudget().overflowCount : DescriptorBudget().poolCount }
    }

    /// A listener, by the name of its setting.
    package enum Port: String, Sendable {
        case nexa = "port"
        case http = "http-port"
        case admin = "admin-port"

        /// The pool that takes a connection if no other does.
        var lastPool: Pool {
            switch self {
            case .nexa: .overflow
            case .http: .httpOverflow
            case .admin: .admin
            }
        }

        var clientPool: Pool? { self == .nexa ? .client : self == .http ? .httpClient : nil }
    }

    /// The limit that a client has run into.
    package enum Limit: Hashable, Sendable {
        case connections(Int)
        case descriptors(Int)

        package var error: WireError {
            switch self {
            case .connections(let count):
                WireError(
                    .overloaded, "This node serves at most \(count) connections (max-connections)",
                    details: [.init("limit", .int(Int64(count)))])
            case .descriptors(let count):
                WireError(
                    .overloaded, "This node is out of file descriptors for connections: its limit on open files is \(count)",
                    details: [.init("limit", .int(Int64(count)))])
            }
        }
    }

    private struct State {
        var counts: [Pool: Int] = [:]
        /// When each pool was last full.
        var fullAt: [Pool: NIODeadline] = [:]
        /// Resumes the listener that waits for a slot of the pool.
        var waiters: [Pool: @Sendable () -> Void] = [:]
        var nextWarning: [Limit: NIODeadline] = [:]

        subscript(pool: Pool) -> Int {
            get { counts[pool] ?? 0 }
            set { counts[pool] = newValue }
        }
    }

    let logger: Logger
    private let node: NodeContext
    /// The descriptors of the event loops, the engine and the runtime.
    private let startupCount = Descriptors.takenCount ?? 0
    private let state = Mutex(State())
    /// The clients that have to give their descriptors back, see `review`.
    private let excessCount = Atomic<Int>(0)

    init(_ node: NodeContext) {
        self.node = node
        logger = node.logger
    }

    // MARK: Listeners

    /// The slot of a connection that has been accepted.
    func admit(on port: Port) -> ConnectionSlot {
        let limit = port.clientPool.flatMap(takeClientSlot)
        if let pool = port.clientPool, limit == nil { return ConnectionSlot(self, pool, limit: nil) }
        if let limit { warn(of: limit, on: port) }
        _ = take(port.lastPool, isForced: true)
        return ConnectionSlot(self, port.lastPool, limit: limit)
    }

    /// Whether the listener has to stop accepting. If so, `resume` is called once, on any thread,
    /// when a slot is free.
    func mustPause(_ port: Port, resume: @escaping @Sendable () -> Void) -> Bool {
        let countMax = port.lastPool.countMax
        return state.withLock { state in
            let isFull = port == .http && state[.httpClient] + state[.httpOverflow] >= node.configuration.httpConnectionCountMax
            guard isFull || state[port.lastPool] >= countMax else { return false }
            state.waiters[port.lastPool] = resume
            return true
        }
    }

    // MARK: Pools

    /// Takes a slot of a client pool, or returns the limit that prevents it.
    func takeClientSlot(_ pool: Pool) -> Limit? {
        let budget = DescriptorBudget()
        let countMax = budget.isExhausted ? budget.poolCount : clientCountMax(budget)
        let connectionCountMax = node.configuration.connectionCountMax
        return state.withLock { state in
            if pool == .client, state[.client] >= connectionCountMax { return .connections(connectionCountMax) }
            if state[.client] + state[.httpClient] >= countMax { return .descriptors(budget.limit) }
            state[pool] += 1
            return nil
        }
    }

    /// Takes a slot of any other pool. A listener may have accepted a few connections at once,
    /// which get theirs with `isForced`.
    func take(_ pool: Pool, isForced: Bool = false) -> Bool {
        let countMax = pool.countMax
        return state.withLock { state in
            if state[pool] + 1 >= countMax { state.fullAt[pool] = .now() }
            guard isForced || state[pool] < countMax else { return false }
            state[pool] += 1
            return true
        }
    }

    func release(_ pool: Pool) {
        let waiter = state.withLock { state in
            state[pool] -= 1
            return state.waiters.removeValue(forKey: pool == .httpClient ? Port.http.lastPool : pool)
        }
        waiter?()
    }

    /// Whether other connections are likely to be waiting for the pool.
    func isContended(_ pool: Pool) -> Bool {
        state.withLock { $0.waiters[pool] != nil || $0.fullAt[pool].map { .now() < $0 + .seconds(1) } ?? false }
    }

    // MARK: Descriptors

    private func clientCountMax(_ budget: DescriptorBudget) -> Int {
        budget.clientCount(node.configuration, usedCount: startupCount + node.engine.tableCount)
    }

    /// Called periodically. Tables that were written after the clients had filled their share come
    /// out of the engine reserve; once they have taken half of it, clients have to leave.
    func review() {
        let budget = DescriptorBudget()
        let countMax = clientCountMax(budget) + budget.engineCount / 2
        excessCount.store(max(0, state.withLock { $0[.client] + $0[.httpClient] } - countMax), ordering: .relaxed)
    }

    /// If clients have to leave, counts the caller as one of them and returns the reason.
    func takeExcess() -> Limit? {
        guard excessCount.load(ordering: .relaxed) > 0, excessCount.subtract(1, ordering: .relaxed).oldValue > 0 else {
            return nil
        }
        return .descriptors(ProcessSetup.fileLimit)
    }

    private func warn(of limit: Limit, on port: Port) {
        let isDue = state.withLock { state in
            guard state.nextWarning[limit].map({ $0 <= .now() }) ?? true else { return false }
            state.nextWarning[limit] = .now() + .minutes(10)
            return true
        }
        guard isDue else { return }
        switch limit {
        case .connections(let count):
            logger.warning("max-connections is reached: new clients are refused", metadata: ["max_connections": "\(count)"])
        case .descriptors(let count):
            logger.warning(
                "out of file descriptors: new clients are refused",
                metadata: ["listener": "\(port.rawValue)", "open_files_limit": "\(count)"])
        }
    }
}
