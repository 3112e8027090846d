import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaSystem
import Synchronization

/// The size of one database's documents, as `storage_bytes` of GET_DATABASE_STATS counts it.
///
/// Table sizes would not do: they miss the memtables, and fall only with a compaction. So each
/// collection is scanned once, and its inserts are added as they commit. The record of an update or
/// delete does not tell the size of the old document. A client's write reports the difference
/// (`noteRewrites`), but expiry and replication do not, so each makes the result uncertain. The
/// collection is scanned again once that uncertainty could decide about the limit.
///
/// `@unchecked Sendable`: only `step` uses the variables.
final class StorageMeter: Job, @unchecked Sendable {
    /// The known bytes, and an upper bound of the growth by updates. A delete counts as 1 there.
    private final class Counts: Sendable {
        let size = Atomic<Int>(0)
        let uncertain = Atomic<Int>(0)

        func add(size: Int, uncertain: Int) {
            if size != 0 { self.size.add(size, ordering: .relaxed) }
            if uncertain != 0 { self.uncertain.add(uncertain, ordering: .relaxed) }
        }

        var values: (size: Int, uncertain: Int) { (size.load(ordering: .relaxed), uncertain.load(ordering: .relaxed)) }
    }

    private struct Part {
        let collection: Collection
        let counts: Counts
        let watch: KeyWatch
        /// The snapshot of its latest scan; `.max` while that is being taken.
        var scanLSN: LSN = 0
        /// While it is scanned: the rewrites that were reported since, and that the scan may see too.
        var overlaps: [(lsn: LSN, byteCount: Int)]?
    }

    private struct State {
        var parts: [UInt32: Part] = [:]
        var catalogVersion: UInt64 = 0
        var wake: (@Sendable () -> Void)?
    }

    /// The uncertainty of a collection that has not been scanned.
    private static let unknown: Int = 1 << 44
    /// Scans take at most one part in so many of the time.
    private static let pauseFactor: UInt64 = 10
    private static let pauseNanosecondsMin: UInt64 = 100_000_000

    let priority = JobPriority.bulk
    let database: String
    private(set) var progress: JobProgress?
    private let store: DocumentStore
    /// The sum of the parts. A write to a dropped one may still arrive, so `reconcile` recomputes it.
    private let total = Counts()
    private let limit = Atomic<Int>(.max)
    /// The most that a write has wanted to add since the last scans began.
    private let wanted = Atomic<Int>(0)
    private let reserved = Atomic<Int>(0)
    private let isWoken = Atomic<Bool>(false)
    private let isEnded = Atomic<Bool>(false)
    private let state = Mutex(State())
    /// The collections that this round has yet to scan, and the scan with the counts at its snapshot.
    private var due: [Part] = []
    private var running: (scan: StatisticsScan, part: Part, before: (size: Int, uncertain: Int))?
    private var workNanoseconds: UInt64 = 0
    private var pausedUntil: UInt64 = 0

    init(_ database: String, _ store: DocumentStore) { (self.database, self.store) = (database, store) }

    func start(in jobs: JobScheduler) {
        let handle = JobScheduler.Handle(self)
        state.withLock { $0.wake = { jobs.wake(handle) } }
    }

    func end() {
        isEnded.store(true, ordering: .releasing)
        state.withLock { exchange(&$0, with: State()) }.wake?()
    }

    /// Collections that have not been scanned yet count with their changes only. `wanting`: the bytes
    /// that the caller is about to add.
    func size(limit: Int, wanting byteCount: Int = 0) -> Int {
        self.limit.store(limit, ordering: .relaxed)
        wanted.max(byteCount, ordering: .relaxed)
        reconcile()
        wakeIfInDoubt()
        return knownSize
    }

    var knownSize: Int { max(0, total.values.size) }

    func size(ofCollection id: UInt32) -> Int { max(0, state.withLock { $0.parts[id]?.counts.values.size } ?? 0) }

    /// The growth of the commits that are under way.
    var reservedByteCount: Int { reserved.load(ordering: .sequentiallyConsistent) }

    /// A negative count ends a reservation.
    func reserve(_ byteCount: Int) { reserved.add(byteCount, ordering: .sequentiallyConsistent) }

    /// After the commit at `lsn`, which may itself have started a scan.
    func noteRewrites(_ growths: [Growth], at lsn: LSN) {
        for growth in growths where growth.rewrittenByteCount != 0 {
            let (id, byteCount): (UInt32, Int) = (growth.collection.id, growth.rewrittenByteCount)
            state.withLock { state in
                guard let part = state.parts[id], part.collection === growth.collection else { return }
                if lsn <= part.scanLSN {
                    guard part.overlaps != nil else { return }
                    state.parts[id]?.overlaps?.append((lsn, byteCount))
                }
                part.counts.add(size: byteCount, uncertain: 0)
                total.add(size: byteCount, uncertain: 0)
            }
        }
    }

    private var isInDoubt: Bool {
        let (size, uncertain) = total.values
        let room: Int = limit.load(ordering: .relaxed) - wanted.load(ordering: .relaxed)
        return uncertain >= Self.unknown || (uncertain > 0 && size + uncertain >= room)
    }

    private func wakeIfInDoubt() {
        guard isInDoubt, !isWoken.exchange(true, ordering: .sequentiallyConsistent) else { return }
        state.withLock { $0.wake }?()
    }

    /// Follows the catalog.
    private func reconcile() {
        let version: UInt64 = store.catalog.version
        state.withLock { state in
            guard state.catalogVersion != version, state.wake != nil else { return }
            let collections: [Collection] = store.catalog.view.unsortedCollections(of: database) ?? []
            state.catalogVersion = version
            guard collections.count != state.parts.count || collections.contains(where: { state.parts[$0.id]?.collection !== $0 })
            else { return }
            let known: [UInt32: Part] = exchange(&state.parts, with: [:])
            for each in collections {
                state.parts[each.id] = known[each.id].flatMap { $0.collection === each ? $0 : nil } ?? watch(each)
            }
            recomputeTotal(state)
        }
    }

    private func recomputeTotal(_ state: State) {
        total.size.store(state.parts.values.reduce(0) { $0 + $1.counts.values.size }, ordering: .relaxed)
        total.uncertain.store(state.parts.values.reduce(0) { $0 + $1.counts.values.uncertain }, ordering: .relaxed)
    }

    private func watch(_ collection: Collection) -> Part {
        let counts = Counts()
        counts.add(size: 0, uncertain: Self.unknown)
        let watch: KeyWatch = store.engine.watchValues(prefix: collection.id) { [weak self, total] key, value, _ in
            let byteCount: Int = value.map { key.count - Collection.prefixByteCount + $0.count } ?? 1
            let isInsert: Bool = value?.first.map { !DocumentFlags(rawValue: $0).contains(.replaced) } ?? false
            let (size, uncertain): (Int, Int) = isInsert ? (byteCount, 0) : (0, byteCount)
            counts.add(size: size, uncertain: uncertain)
            total.add(size: size, uncertain: uncertain)
            if !isInsert { self?.wakeIfInDoubt() }
        }
        return Part(collection: collection, counts: counts, watch: watch)
    }

    func step() throws(DocumentError) -> JobStep {
        guard !isEnded.load(ordering: .acquiring) else { return .done }
        let start: UInt64 = MonotonicClock.nanoseconds()
        if running == nil, due.isEmpty {
            progress = nil
            guard start >= pausedUntil else { return .sleep(nanoseconds: pausedUntil - start) }
            isWoken.store(false, ordering: .sequentiallyConsistent)
            guard isInDoubt else { return .sleepUntilWoken }
            isWoken.store(true, ordering: .relaxed)
            wanted.store(0, ordering: .relaxed)
            due = state.withLock { state in
                recomputeTotal(state)
                return state.parts.values.filter { $0.counts.values.uncertain > 0 }
            }
        }
        try scan()
        let now: UInt64 = MonotonicClock.nanoseconds()
        workNanoseconds += now - start
        if running == nil, due.isEmpty {
            pausedUntil = now + max(Self.pauseNanosecondsMin, Self.pauseFactor * exchange(&workNanoseconds, with: 0))
        }
        return .worked
    }

    private func scan() throws(DocumentError) {
        if running == nil, let part: Part = due.popLast() { try beginScan(of: part) }
        guard let (scan, part, before) = running.take() else { return }
        progress = JobProgress(
            "size check", of: part.collection, documentCount: scan.statistics[0].documentCount, isRoutine: true)
        guard try scan.step(budget: StepBudget(nanoseconds: 5_000_000)) == .done else {
            running = (scan, part, before)
            return
        }
        state.withLock { state in
            guard state.parts[part.collection.id]?.counts === part.counts else { return }
            let overlaps: [(lsn: LSN, byteCount: Int)] = state.parts[part.collection.id]!.overlaps.take() ?? []
            let counted: Int = overlaps.reduce(before.size) { $0 + ($1.lsn <= scan.lsn ? $1.byteCount : 0) }
            for each in [part.counts, total] {
                each.add(size: scan.statistics[0].byteCount - counted, uncertain: -before.uncertain)
            }
        }
    }

    private func beginScan(of part: Part) throws(DocumentError) {
        let id: UInt32 = part.collection.id
        var before: (size: Int, uncertain: Int) = state.withLock { state in
            if state.parts[id]?.counts === part.counts {
                state.parts[id]!.scanLSN = .max
                state.parts[id]!.overlaps = []
            }
            return part.counts.values
        }
        var scanLSN: LSN = 0
        defer { state.withLock { if $0.parts[id]?.counts === part.counts { $0.parts[id]!.scanLSN = scanLSN } } }
        let lsn: LSN = try store.engine.settledLSN()
        let scan: StatisticsScan = store.makeWorker().makeStatistics([part.collection], atLeast: lsn, deadline: nil)
        scanLSN = scan.lsn
        // An insert just before the snapshot is counted twice, so the result stays uncertain.
        if part.counts.values.size != before.size { before.uncertain -= 1 }
        running = (scan, part, before)
    }
}
