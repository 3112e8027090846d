import NexaDocumentModel
import NexaStorage

/// Divides the rest of a collection scan into morsels, some of which helpers scan ahead of it
/// (morsel-driven parallelism, Leis et al. 2014, with an order-preserving exchange).
///
///     request's thread ─► │ scans │ replays │ scans │ replays │ open │ open │ claimed │ ◄─ helpers
///
/// Helpers only do what needs no state: read, filter, evaluate expressions. The request's thread
/// replays their records in scan order, so every sum, sort and limit gets the same input in the
/// same order as on one thread. It also scans whatever a helper has left, for lack of time or
/// memory or because of an error: errors are therefore those of one thread, and it never waits for
/// a helper.
///
/// Confined to one thread at a time.
package final class ParallelScan {
    typealias MakeWorker = (CollectionScan, WorkContext) throws(DocumentError) -> MorselWorker

    /// A larger filter or pipeline is not compiled again for each helper.
    package static let requestByteCountMax: Int = 16 << 10
    /// Beyond this, replaying is what limits the scan.
    private static let helperCountMax: Int = 7
    private static let morselsPerThread: Int = 4
    private static let blockCountMax: Int = 1024
    /// After so many failed morsels the helpers are no longer asked.
    private static let failureCountMax: Int = 4

    /// The morsel whose records come before the documents that `scan` is at.
    var replayed: Morsel?
    private let engine: Engine
    private let scan: CollectionScan
    private let parallelism: Parallelism
    private let helperCount: Int
    private let filterByteCount: Int
    private let makeWorker: MakeWorker
    private let cutoff: () -> SortBound?
    private let queue = MorselQueue()
    private var memory: MemoryReservation
    /// The end of the current morsel, of the queued ones, and of the scan.
    private var position: [UInt8]
    private var queuedEnd: [UInt8]
    private let end: [UInt8]
    private var blockCount: Int
    /// Of the current morsel: its size, and the scan's count before it.
    private var current: (blockCount: Int, scannedCount: Int)?
    /// The documents that a morsel should have. Only the morsels of helpers tell how many fit.
    private var documentCount: Int
    private var isCompilable: Bool = true
    /// A helper was started for the current morsel, and may not have claimed one yet.
    private var hasStartedHelper: Bool = false
    private var meter: CoreMeter?

    /// Nil if nothing is left to divide. `cutoff` returns a bound that no other thread uses.
    init?(
        _ engine: Engine, _ scan: CollectionScan, filterByteCount: Int, _ parallelism: Parallelism, _ context: WorkContext,
        cutoff: @escaping () -> SortBound?, makeWorker: @escaping MakeWorker
    ) {
        let affordable: Int = context.accountant.policy.requestByteCountMax / 8 / Self.byteCount(perHelper: filterByteCount)
        let helperCount: Int = min(parallelism.helperCountMax, Self.helperCountMax, affordable)
        guard helperCount > 0, let range = scan.remainingRange() else { return nil }
        self.engine = engine
        self.scan = scan
        self.parallelism = parallelism
        self.helperCount = helperCount
        self.filterByteCount = filterByteCount
        self.makeWorker = makeWorker
        self.cutoff = cutoff
        memory = MemoryReservation(context, for: "The scan")
        (position, queuedEnd, end) = (range.start, range.start, range.end)
        documentCount = parallelism.morselDocumentCount
        blockCount = max(1, documentCount / 64)
        scan.move(from: range.start, to: range.start)
    }

    deinit { queue.removeAll() }

    /// Its morsels, and its worker with the buffers that have no reservation of their own.
    private static func byteCount(perHelper filterByteCount: Int) -> Int {
        (morselsPerThread + 1) * Morsel.byteCountMax + MorselWorker.allowanceByteCount + 2 * filterByteCount
    }

    /// Moves to the next morsel once the scan has read the current one. False: there is none, or
    /// the scan has stopped within the current one. `scannedCount` is that of the whole scan.
    func advance(scannedCount: Int) -> Bool {
        guard scan.isExhausted, position != end else { return false }
        if let current {
            let documents = Double(scannedCount - current.scannedCount) / Double(documentCount)
            blockCount = max(1, min(Int(Double(current.blockCount) / max(documents, 0.5)), Self.blockCountMax))
        }
        let morsel: Morsel = queue.takeFirst() ?? split()
        position = morsel.end
        replayed = morsel
        current = (morsel.blockCount, scannedCount)
        if let fitting = morsel.fittingDocumentCount { documentCount = min(fitting, parallelism.morselDocumentCount) }
        scan.move(from: morsel.rest, to: morsel.end)
        // Contention has to be reported before the next helper is asked for.
        pause()
        hasStartedHelper = false
        refill()
        resume()
        return true
    }

    private func split() -> Morsel {
        let start = queuedEnd
        queuedEnd =
            scan.isBackward
            ? engine.splitKey(below: start, downTo: end, blockCount: blockCount)
            : engine.splitKey(from: start, below: end, blockCount: blockCount)
        return Morsel(from: start, to: queuedEnd, blockCount: blockCount)
    }

    private func refill() {
        let (status, context) = (queue.status, memory.context)
        let byteCount: Int =
            helperCount * Self.byteCount(perHelper: filterByteCount) + Self.morselsPerThread * Morsel.byteCountMax
        // On a busy node a scan holds no memory for helpers that it does not get.
        let isAvailable: Bool = context.mayStartHelper
        guard isAvailable || status.isInUse, isCompilable, status.failureCount < Self.failureCountMax,
            !context.accountant.isContended,
            memory.tryGrow(to: byteCount)
        else { return park() }
        for _ in status.morselCount..<Self.morselsPerThread * (helperCount + 1) - 1 where queuedEnd != end {
            let morsel: Morsel = split()
            morsel.cutoff = cutoff()
            queue.add(morsel)
        }
        guard position != end, status.busyCount < helperCount, isAvailable else { return }
        if status.idleCount == 0 {
            let own = WorkContext(
                context.accountant, .inline, allowanceByteCount: MorselWorker.allowanceByteCount + filterByteCount)
            do throws(DocumentError) { queue.add(try makeWorker(scan.copy(engine), own)) } catch { isCompilable = false }
        }
        parallelism.threads.start { [queue] in queue.step() }
        hasStartedHelper = true
    }

    /// Call on the request's thread before it scans or replays. Beside its helpers it offers its
    /// core as they do, since no core may be left for a thread that wakes.
    func resume() {
        guard hasStartedHelper || queue.status.busyCount > 0 else { return }
        meter = CoreMeter()
        memory.context.beginYielding(endsWhenPreempted: false)
    }

    /// Call before the request gives up its thread.
    func pause() {
        memory.context.endYielding()
        if let isContended = meter.take()?.isContended { parallelism.threads.report(isContended: isContended) }
    }

    /// Discards what was scanned ahead, and releases its memory.
    func park() {
        queue.removeAll()
        queuedEnd = position
        memory.shrink(to: 2 * (replayed?.byteCount ?? 0))
    }
}
