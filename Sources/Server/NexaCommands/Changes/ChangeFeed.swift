/// The change streams of a node: one reader follows the WAL and dispatches to the routes.
///
///     commit ── concerns a route? ──► `wanted`        no: that is all that the write costs
///     WAL committed ── `logMoved` ──► pool thread: ChangeReader ──► ChangeWindow ──► event loops
///
/// Only records that every future leader must have are dispatched, so no event is ever rolled back.
/// Nothing here runs without subscriptions.

import Logging
import NexaCluster
import NexaDocumentModel
import NexaDocuments
import NexaResources
import NexaStorage
import NexaSystem
import Synchronization

/// `@unchecked Sendable`: `lock` guards every variable but those that `connect` sets.
package final class ChangeFeed: @unchecked Sendable {
    private struct RouteKey: Hashable {
        let interest: ChangeInterest
        let loop: Int
    }

    package let counters: ChangeCounters
    package let log: ChangeLog
    private let logger: Logger
    private var ports: [LoopPort] = []
    private weak var pool: WorkPool<Executor>?

    private let lock = NexaLock()
    private let router = ChangeRouter()
    private var routes: [RouteKey: ChangeRoute] = [:]
    private var window = ChangeWindow()
    private var screen: CommitScreen
    private var watch: KeyWatch?
    /// Contains every record after the window's end that concerns a route.
    private var wanted: ClosedRange<LSN>?
    /// Routes to wake once a record is committed, whether or not it concerns them.
    private var waiting: [ChangeRoute: LSN] = [:]
    /// The reader has to run once this record is committed.
    private let dueLSN = Atomic<LSN>(.max)
    /// Nil while a pool thread has it.
    private var reader: ChangeReader?
    /// By event loop.
    private var ready: [[ChangeRoute]] = []

    init(_ store: DocumentStore, replicationState: ReplicationState, isClustered: Bool, memoryByteCount: Int, logger: Logger) {
        log = ChangeLog(store, replicationState: replicationState, isClustered: isClustered)
        counters = ChangeCounters(byteCountMax: memoryByteCount / 4, lend: store.engine.lendCache)
        screen = CommitScreen(store.catalog, router)
        reader = ChangeReader(log)
        self.logger = logger
    }

    /// Called once, before the first connection.
    package func connect(_ ports: [LoopPort], _ pool: WorkPool<Executor>) {
        (self.ports, self.pool, ready) = (ports, pool, ports.map { _ in [] })
    }

    /// The last record visible to subscriptions.
    package var shownLSN: LSN { log.committedLSN }

    /// How many records the slowest subscription was behind at the last tick of its loop.
    package var lag: UInt64 {
        let oldest = ports.map(\.oldestChange).min() ?? .max
        let end = shownLSN + 1
        return end - min(oldest, end)
    }

    // MARK: On an event loop

    /// The route of this interest on the loop of `port`. The caller adds a listener.
    package func join(_ interest: ChangeInterest, on port: LoopPort) -> ChangeRoute {
        let key = RouteKey(interest: interest, loop: ports.firstIndex { $0 === port }!)
        return lock.withLock {
            if let route = routes[key] { return route }
            if watch == nil { watch = log.engine.watchBatches { [self] lsn, payload in committed(lsn, payload) } }
            // Batches that have an LSN already may have been screened without this route.
            let route = ChangeRoute(interest, loop: key.loop, floorLSN: log.engine.newestLSN + 1)
            routes[key] = route
            router.add(route)
            screen.forget()
            return route
        }
    }

    /// Called after a listener was removed.
    package func leave(_ route: ChangeRoute) {
        guard route.listeners.isEmpty else { return }
        lock.withLock {
            routes[RouteKey(interest: route.interest, loop: route.loop)] = nil
            router.remove(route)
            screen.forget()
            waiting[route] = nil
            if routes.isEmpty { watch = nil }
            releaseIfUnused()
        }
    }

    package func backlog(of route: ChangeRoute, from lsn: LSN) -> ChangeWindow.Backlog? {
        lock.withLock { window.backlog(of: route, from: lsn) }
    }

    /// Calls the route's listeners once the record is committed.
    package func wake(_ route: ChangeRoute, at lsn: LSN) {
        lock.withLock {
            waiting[route] = min(waiting[route] ?? .max, lsn)
            lowerDue(to: lsn)
        }
        logMoved()
    }

    /// Moves the window's end over records that concern no route, so that heartbeats advance.
    package func tick() {
        let shown: LSN = shownLSN
        lock.withLock { if window.end?.record.lsn ?? 0 < shown { lowerDue(to: shown) } }
        logMoved()
    }

    /// The routes of this loop whose listeners are to be called.
    package func takeReady(on port: LoopPort) -> [ChangeRoute] {
        let loop: Int = ports.firstIndex { $0 === port }!
        return lock.withLock {
            for route in ready[loop] { route.isReady = false }
            return exchange(&ready[loop], with: [])
        }
    }

    // MARK: On any thread

    /// Runs before the batch can be committed.
    private func committed(_ lsn: LSN, _ payload: UnsafeRawBufferPointer) {
        guard screen.concerns(payload, lock) else { return }
        lock.withLock { want(lsn...lsn) }
    }

    private func want(_ lsns: ClosedRange<LSN>) {
        wanted = wanted.map { min($0.lowerBound, lsns.lowerBound)...max($0.upperBound, lsns.upperBound) } ?? lsns
        lowerDue(to: lsns.lowerBound)
    }

    /// Under the lock. `Atomic.min` would compare as signed integers in Swift 6.3, so `.max` would stay.
    private func lowerDue(to lsn: LSN) { dueLSN.store(min(dueLSN.load(ordering: .relaxed), lsn), ordering: .relaxed) }

    /// Called when `shownLSN` may have advanced. The fence pairs with itself: whichever of the two
    /// positions moves last, its writer sees the other.
    package func logMoved() {
        atomicMemoryFence(ordering: .sequentiallyConsistent)
        let due: LSN = dueLSN.load(ordering: .relaxed)
        guard due != .max, due <= shownLSN, let reader = lock.withLock({ self.reader.take() }) else { return }
        // With a full queue the next commit or tick tries again.
        if pool?.submit({ [self] _ in dispatch(reader) }) != true { lock.withLock { self.reader = reader } }
    }

    // MARK: On a pool thread

    /// A chunk ends after the record with which it reaches this size.
    private static let chunkByteCount: Int = 256 << 10

    private func dispatch(_ reader: ChangeReader) {
        let limit: LSN = max(shownLSN, lock.withLock { window.end?.record.lsn ?? 0 })
        let lsns: ClosedRange<LSN>? = lock.withLock { wanted?.lowerBound ?? .max <= limit ? wanted.take() : nil }
        var scopes: (name: CollectionName, version: UInt64, all: [ChangeRouter.Scope])?
        let read: ChangeReader.Result = reader.read(from: lsns?.lowerBound ?? limit + 1, through: limit) { change, position in
            lock.withLock {
                route(change, at: position, &scopes)
                return window.openByteCount < Self.chunkByteCount
            }
        }
        if let error = read.error { logger.error("the log cannot be read for change streams", metadata: ["error": "\(error)"]) }
        let loops: [Int] = lock.withLock {
            var woken: [ChangeRoute] = window.seal(at: read.end)
            if !read.isComplete {
                // Each subscription reads these records itself, and meets the cause.
                for route in routes.values { route.floorLSN = max(route.floorLSN, read.end.nextLSN) }
                woken += routes.values
            }
            for (route, lsn) in waiting where lsn < read.end.nextLSN {
                waiting[route] = nil
                woken.append(route)
            }
            for route in woken where !exchange(&route.isReady, with: true) { ready[route.loop].append(route) }
            if let last = lsns?.upperBound, last >= read.end.nextLSN { want(read.end.nextLSN...last) }
            dueLSN.store(min(wanted?.lowerBound ?? .max, waiting.values.min() ?? .max), ordering: .relaxed)
            self.reader = reader
            releaseIfUnused()
            return ready.indices.filter { !ready[$0].isEmpty }
        }
        for loop in loops { ports[loop].changesRead() }
        logMoved()
    }

    private func route(
        _ change: Change, at position: ChangePosition,
        _ scopes: inout (name: CollectionName, version: UInt64, all: [ChangeRouter.Scope])?
    ) {
        guard let operation = change.kind.operation, let collection = change.collection else {
            return router.route(catalog: change) { window.add(change, at: position, to: $0) }
        }
        let name = CollectionName(database: change.database, collection: collection)
        if scopes?.name != name || scopes?.version != screen.routesVersion {
            scopes = (name, screen.routesVersion, router.scopes(database: change.database, collection: collection))
        }
        for scope in scopes!.all {
            _ = router.route(
                operation, key: change.key, new: change.document?.bytes ?? .none, old: change.before?.bytes ?? .none, in: scope
            ) {
                window.add(change, at: position, to: $0)
                return false
            }
        }
    }

    /// Frees the window and closes the WAL file, which would keep a deleted segment's disk space.
    private func releaseIfUnused() {
        guard routes.isEmpty, let reader else { return }
        reader.close()
        (window, wanted) = (ChangeWindow(), nil)
        dueLSN.store(.max, ordering: .relaxed)
    }
}
