import CSupport
import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaSystem
import NexaWire

/// Fetches the candidates' documents in order, at one snapshot, and evaluates the filter on them.
/// Confined to one thread at a time.
final class CandidateDocuments {
    enum Verdict {
        /// The step's time budget is spent; the next step retries.
        case paused
        case noMatch
        /// Both are valid until the next look-up.
        case match(DocumentView, vector: UnsafePointer<Float>)
    }

    var candidates: PartitionCandidates
    /// Documents that were looked up, and matches among them.
    private(set) var readCount = 0
    private(set) var matchedCount = 0
    /// The size of the last document evaluated.
    private(set) var lastByteCount = 0
    private let filter: CompiledFilter?
    private let ttlFilter: TTLFilter?
    private let lsn: LSN
    private let revisionBase: RevisionBase
    private let engine: Engine
    private let reader: Reader
    private let cache: RowCache?
    /// Keeps the last document alive, if it came from the cache.
    private var row: RowCache.Row?
    private let vectorReader: VectorReader
    private var progress = FilterProgress()
    /// The candidates that come next.
    private var group: ContiguousArray<PartitionCandidates.Candidate> = []
    private var place = 0
    /// Set once a lookup has blocked on I/O. Later groups are larger, to block less often.
    private var hasWaited: Bool = false
    private static let diskGroupCountMax: Int = 64

    init(_ source: VectorSource, _ cache: RowCache?) {
        self.cache = cache
        candidates = PartitionCandidates(collectionID: source.collection.id, source.context)
        filter = source.filter
        ttlFilter = source.ttlFilter
        lsn = source.snapshot.lsn
        revisionBase = source.collection.revisionBase
        engine = source.store.engine
        reader = source.reader
        vectorReader = source.vectorReader
        group.reserveCapacity(Prefetcher.countMax)
    }

    /// Releases the engine's memory between two steps.
    func park() { reader.release() }

    /// Ends candidate collection and orders the candidates.
    func order() {
        candidates.order()
        group.removeAll(keepingCapacity: true)
        place = 0
    }

    /// The engine key of the next candidate; nil if there is none within `limit`. The following
    /// documents are prefetched into the CPU cache together.
    func first(upTo limit: Float) -> UnsafeRawBufferPointer? {
        if place == group.count {
            group.removeAll(keepingCapacity: true)
            place = 0
            let countMax: Int = hasWaited ? Self.diskGroupCountMax : Prefetcher.countMax
            // Before there are k results, only the estimates tell which documents are needed.
            while group.count < countMax,
                let candidate = candidates.next(upTo: group.isEmpty ? limit : min(limit, candidates.limit))
            {
                group.append(candidate)
            }
            if group.isEmpty { return nil }
            prefetch(min(group.count, Prefetcher.countMax))
        }
        return group[place].bound <= limit ? candidates.key(of: group[place]) : nil
    }

    /// Prefetches the first documents of the group, from the cache or else from the store. Each
    /// loop starts independent misses; nothing that waits for one may be inside it.
    private func prefetch(_ count: Int) {
        guard let cache else { return reader.prefetch(count) { candidates.key(of: group[$0]) } }
        withUnsafeTemporaryAllocation(of: (hash: UInt64, memory: UnsafeRawBufferPointer?).self, capacity: count) { rows in
            for place in 0..<count { rows[place] = (DocumentWorker.hash(candidates.key(of: group[place])), nil) }
            for place in 0..<count { cache.expect(rows[place].hash) }
            for place in 0..<count { rows[place].memory = cache.memory(of: rows[place].hash) }
            // The first lines start the TLB misses together.
            for case (_, let memory?) in rows[..<count] { nexa_codes_prefetch(memory.baseAddress, 1) }
            for case (_, let memory?) in rows[..<count] { nexa_codes_prefetch(memory.baseAddress, memory.count) }
            withUnsafeTemporaryAllocation(of: Int.self, capacity: count) { missing in
                var missingCount: Int = 0
                for place in 0..<count where rows[place].memory == nil {
                    missing[missingCount] = place
                    missingCount += 1
                }
                reader.prefetch(missingCount) { candidates.key(of: group[missing[$0]]) }
            }
        }
    }

    func pass() { place += 1 }

    /// Whether the document with this key exists, matches and has a vector.
    func judge(_ key: UnsafeRawBufferPointer, _ clock: inout StepClock, _ context: WorkContext) throws(DocumentError)
        -> Verdict
    {
        let hash: UInt64 = DocumentWorker.hash(key)
        row = cache?.row(key, hash: hash, at: lsn)
        let found: DocumentView? = if let row { row.document } else { try read(key) }
        guard let document = found?.rebased(on: revisionBase) else { return .noMatch }
        let verdict: Bool? = if let filter { try progress.judge(document, by: filter, &clock, context) } else { true }
        guard let isMatch: Bool = verdict else { return .paused }
        readCount += 1
        lastByteCount = document.bytes.count
        guard isMatch, ttlFilter?.includes(document.bytes) ?? true, let vector = vectorReader.vector(of: document) else {
            return .noMatch
        }
        matchedCount += 1
        if row == nil { cache?.keep(document, hash: hash, at: lsn) }
        return .match(document, vector: vector)
    }

    private func read(_ key: UnsafeRawBufferPointer) throws(DocumentError) -> DocumentView? {
        try reader.document(key, at: lsn) {
            hasWaited = true
            engine.loadBlocks(group.count - place, at: lsn) { candidates.key(of: group[place + $0]) }
        }
    }
}
