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
    private let filter: CompiledFilter
    private let ttlFilter: TTLFilter?
    private let lsn: LSN
    private let engine: Engine
    private let reader: Reader
    private let vectorReader: VectorReader
    private var progress = FilterProgress()
    /// The candidates that come next.
    private var group: ContiguousArray<PartitionCandidates.Candidate> = []
    private var place = 0
    /// Set once a lookup has blocked on I/O. Later groups are larger, to block less often.
    private var hasWaited: Bool = false
    private static let diskGroupCountMax: Int = 64

    init(_ source: VectorSource) {
        candidates = PartitionCandidates(collectionID: source.collection.id, source.context)
        filter = source.filter
        ttlFilter = source.ttlFilter
        lsn = source.snapshot.lsn
        engine = source.store.engine
        reader = source.store.engine.makeReader(mayBlock: source.mayBlock)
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
            while group.count < countMax, let candidate = candidates.next(), candidate.bound <= limit {
                group.append(candidate)
            }
            if group.isEmpty { return nil }
            reader.prefetch(min(group.count, Prefetcher.countMax)) { candidates.key(of: group[$0]) }
        }
        return group[place].bound <= limit ? candidates.key(of: group[place]) : nil
    }

    func pass() { place += 1 }

    /// Whether the document with this key exists, matches and has a vector.
    func judge(_ key: UnsafeRawBufferPointer, _ clock: inout StepClock, _ context: WorkContext) throws(DocumentError)
        -> Verdict
    {
        let found: DocumentView? = try reader.document(key, at: lsn) {
            hasWaited = true
            engine.loadBlocks(group.count - place, at: lsn) { candidates.key(of: group[place + $0]) }
        }
        guard let document = found else { return .noMatch }
        guard let isMatch = try progress.judge(document, by: filter, &clock, context) else { return .paused }
        readCount += 1
        lastByteCount = document.bytes.count
        guard isMatch, ttlFilter?.includes(document.bytes) ?? true, let vector = vectorReader.vector(of: document) else {
            return .noMatch
        }
        matchedCount += 1
        return .match(document, vector: vector)
    }
}
