import Logging
import NexaCluster
import NexaDocuments
import NexaReplication
import NexaStorage
import NexaSystem

/// A thread that once a second reclaims disk space, removes expired checkpoints and logs what the
/// disk budget has done. It also measures collections and indexes for `/metrics`, which is served by
/// event loops and so cannot open tables or walk a large catalog.
package final class SpaceKeeper: Sendable {
    private static let periodNanoseconds: UInt64 = 1_000_000_000
    /// Measuring takes at most one part in so many of the time.
    private static let pauseFactor: UInt64 = 100

    private let store: DocumentStore
    private let checkpoints: HeldCheckpoints
    private let logger: Logger
    /// The engine lets one thread at a time reclaim space.
    private let reclaiming = NexaLock()
    private let condition = NexaCondition()
    // Guarded by `condition`.
    nonisolated(unsafe) private var isStopping: Bool = false
    nonisolated(unsafe) private var thread: NexaThread?
    nonisolated(unsafe) private var measured = CatalogSizes()
    /// Until somebody asks for the sizes, no table is opened for them.
    nonisolated(unsafe) private var isWanted: Bool = false

    init(_ store: DocumentStore, checkpoints: HeldCheckpoints, logger: Logger) {
        self.checkpoints = checkpoints
        self.store = store
        self.logger = logger
    }

    package func start() { condition.withLock { thread = NexaThread(name: "nexa-space") { [self] in run() } } }

    package func stop() {
        let thread: NexaThread? = condition.withLock {
            isStopping = true
            condition.signal()
            return self.thread.take()
        }
        thread?.join()
    }

    /// Returns the spare log segments now, whatever the write rate is.
    func shrinkLog() throws(StorageError) {
        try reclaiming.withLock { () throws(StorageError) in try store.engine.shrinkLog() }
    }

    /// As of the last measurement.
    func sizes() -> CatalogSizes {
        condition.withLock {
            isWanted = true
            return measured
        }
    }

    private func run() {
        var seen: (tables: UInt64, catalog: LSN, mayBlock: Bool) = (0, 0, false)
        var nextMeasurement: UInt64 = 0
        var hasFailed: Bool = false
        var spaceLog = SpaceLog(logger: logger)
        while sleep() {
            for held in checkpoints.tidy() {
                logger.notice("checkpoint abandoned", metadata: ["lsn": "\(held.checkpoint.manifest.point.lsn)"])
            }
            do throws(StorageError) {
                try reclaiming.withLock { () throws(StorageError) in try store.engine.reclaimSpace() }
                hasFailed = false
            } catch {
                if !hasFailed { logger.warning("the log could not be shrunk", metadata: ["reason": "\(error)"]) }
                hasFailed = true
            }
            spaceLog.report(store.engine, now: MonotonicClock.nanoseconds())
            let (catalog, start): (CatalogView, UInt64) = (store.catalog.view, MonotonicClock.nanoseconds())
            let state: (tables: UInt64, catalog: LSN, mayBlock: Bool) = (
                store.engine.viewGeneration, catalog.lsn, condition.withLock { isWanted }
            )
            guard state != seen, start >= nextMeasurement else { continue }
            let sizes = CatalogSizes(catalog, store.engine.tableSizes, mayBlock: state.mayBlock)
            condition.withLock { measured = sizes }
            seen = state
            nextMeasurement = start + min(Self.pauseFactor * (MonotonicClock.nanoseconds() - start), 60 * Self.periodNanoseconds)
        }
    }

    /// False when the node stops.
    private func sleep() -> Bool {
        condition.withLock {
            if !isStopping { _ = condition.wait(nanoseconds: Self.periodNanoseconds) }
            return !isStopping
        }
    }
}
