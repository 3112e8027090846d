import Logging
import NexaCluster
import NexaDocuments
import NexaReplication
import NexaStorage
import NexaSystem
import Synchronization

/// Once a second reclaims disk space, removes expired checkpoints and logs what the disk budget has
/// done. It also measures collections and indexes for `/metrics`, which is served by event loops
/// and so cannot open tables or walk a large catalog.
///
/// `@unchecked Sendable`: only `step` uses the variables.
final class SpaceJob: Job, @unchecked Sendable {
    private static let periodNanoseconds: UInt64 = 1_000_000_000
    /// Measuring takes at most one part in so many of the time.
    private static let pauseFactor: UInt64 = 100

    let priority = JobPriority.system
    private let store: DocumentStore
    private let checkpoints: HeldCheckpoints
    private let logger: Logger
    /// The engine lets one thread at a time reclaim space.
    private let reclaiming = NexaLock()
    private let measured = Mutex(CatalogSizes())
    /// Until somebody asks for the sizes, no table is opened for them.
    private let isWanted = Atomic<Bool>(false)
    private var seen: (tables: UInt64, catalog: LSN, mayBlock: Bool) = (0, 0, false)
    private var nextMeasurement: UInt64 = 0
    private var hasFailed = false
    private var log: SpaceLog

    init(_ store: DocumentStore, checkpoints: HeldCheckpoints, logger: Logger) {
        self.checkpoints = checkpoints
        self.store = store
        self.logger = logger
        log = SpaceLog(logger: logger)
    }

    /// Returns the spare log segments now, whatever the write rate is.
    func shrinkLog() throws(StorageError) {
        try reclaiming.withLock { () throws(StorageError) in try store.engine.shrinkLog() }
    }

    /// As of the last measurement.
    func sizes() -> CatalogSizes {
        isWanted.store(true, ordering: .relaxed)
        return measured.withLock { $0 }
    }

    func step() -> JobStep {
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
        log.report(store.engine, now: MonotonicClock.nanoseconds())
        measure()
        return .sleep(nanoseconds: Self.periodNanoseconds)
    }

    private func measure() {
        let (catalog, start) = (store.catalog.view, MonotonicClock.nanoseconds())
        let state = (tables: store.engine.viewGeneration, catalog: catalog.lsn, mayBlock: isWanted.load(ordering: .relaxed))
        guard state != seen, start >= nextMeasurement else { return }
        let sizes = CatalogSizes(catalog, store.engine.tableSizes, mayBlock: state.mayBlock)
        measured.withLock { $0 = sizes }
        seen = state
        nextMeasurement = start + min(Self.pauseFactor * (MonotonicClock.nanoseconds() - start), 60 * Self.periodNanoseconds)
    }
}
