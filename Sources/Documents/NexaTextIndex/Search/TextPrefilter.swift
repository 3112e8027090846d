import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage

/// Rejects candidates of a text search by their keys, without a document fetch.
///
/// A search starts by fetching its candidates, which is cheapest if the filter accepts many. Once
/// the rejected ones have cost as much as the filter's index entries would, these are read into a
/// set. So a search costs at most about twice the better of the two plans. A small set, or a range of
/// keys, also confines the ranking, so that the search costs nothing for the other documents.
/// Confined to one thread at a time.
final class TextPrefilter {
    /// Rejected fetches before the filter is planned.
    static let planningCount: Int = 16
    /// A document fetch costs as much as about this many index entries.
    private static let entriesPerFetch: Int = 16
    /// With this many postings, ranking costs several times as much as planning the filter at once.
    static let eagerPostingCount: Int = 8_192
    /// Looking up a key in the segments costs as much as ranking about this many postings.
    private static let postingsPerKey: Int = 16
    /// The most keys, and their bytes, that confine a ranking: finding them takes milliseconds.
    private static let listed = (countMax: 16_384, byteCountMax: 1 << 20)

    let plan: QueryPlan
    private let keyRange: KeyRange
    private let exactKeys: Set<UInt64>?
    private var scan: IndexScan?
    private var hashes: Set<UInt64> = []
    /// The keys of `hashes`, while they are few.
    private var keys: KeyList? = KeyList()
    /// The entries that are worth reading without any rejection.
    private let eagerCount: Int
    private var hasConfined: Bool = false
    private var isReading: Bool = false
    private var isComplete: Bool = false
    private var memory: MemoryReservation
    private(set) var entryCount: Int = 0

    init(_ matches: MatchScan, _ filter: CompiledFilter, postingCount: Int, _ context: WorkContext) {
        eagerCount = min(postingCount / Self.postingsPerKey, Self.listed.countMax, 4 * max(64, matches.plan.estimate ?? 0))
        plan = matches.plan
        scan = matches.indexScan
        keyRange = filter.keyRange
        exactKeys = keyRange.exactKeys.map { Set($0.lazy.map { $0.withUnsafeBytes { DocumentWorker.hash($0) } }) }
        memory = MemoryReservation(context, for: "The filter of the text search")
    }

    /// Reads the index entries that `rejectedCount` fetches have paid for. Returns false if the
    /// step's time is up. If the set outgrows the free memory, the search keeps fetching.
    func advance(rejectedCount: Int, _ clock: inout StepClock, _ context: WorkContext) throws(DocumentError) -> Bool {
        let allowed: Int = max(eagerCount, rejectedCount * Self.entriesPerFetch)
        guard let scan, isReading || allowed >= max(plan.estimate ?? 0, 2 * entryCount, 1) else { return true }
        guard memory.tryGrow(to: 48 * allowed) else {
            (self.scan, hashes, keys) = (nil, [], nil)
            memory.shrink()
            return true
        }
        defer { scan.park() }
        isReading = try !scan.forEachKey(countMax: allowed, &clock, context) {
            hashes.insert(DocumentWorker.hash($0))
            entryCount += 1
            keys?.append($0)
            if entryCount > Self.listed.countMax || keys?.bytes.count ?? 0 > Self.listed.byteCountMax { keys = nil }
        }
        if let byteCount = keys?.bytes.count, !memory.tryGrow(to: 48 * allowed + 2 * byteCount) { keys = nil }
        if isReading { return false }
        if entryCount < allowed { (self.scan, isComplete) = (nil, true) }
        return true
    }

    /// Returns the keys to which the ranking should be confined, once they are known.
    func takeSubset() -> KeySubset? {
        guard !hasConfined else { return nil }
        if let exact: [[UInt8]] = keyRange.exactKeys, exact.count <= Self.listed.countMax {
            hasConfined = true
            return .listed(exact.reduce(into: KeyList()) { $0.append($1) })
        }
        if isComplete, let keys: KeyList = keys.take() {
            hasConfined = true
            return .listed(keys)
        }
        hasConfined = keyRange.lower != nil || keyRange.upper != nil
        return hasConfined ? .range(lower: keyRange.lower, upper: keyRange.upper) : nil
    }

    /// Whether no document can match the filter.
    var rejectsAll: Bool { keyRange.isEmpty || (isComplete && hashes.isEmpty) }

    func mayMatch(_ key: UnsafeRawBufferPointer) -> Bool {
        if let exactKeys { return exactKeys.contains(DocumentWorker.hash(key)) }
        if let lower: [UInt8] = keyRange.lower, key.lexicographicallyPrecedes(lower) { return false }
        if let upper: [UInt8] = keyRange.upper, !key.lexicographicallyPrecedes(upper) { return false }
        return !isComplete || hashes.contains(DocumentWorker.hash(key))
    }
}
