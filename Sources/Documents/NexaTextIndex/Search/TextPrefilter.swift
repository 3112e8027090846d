import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage

/// Rejects candidates of a text search by their keys, without a document fetch.
///
/// A search starts by fetching its candidates, which is cheapest if the filter accepts many. Once
/// the rejected ones have cost as much as the filter's index entries would, these are read into a
/// set. So a search costs at most about twice the better of the two plans. Confined to one thread
/// at a time.
final class TextPrefilter {
    /// Rejected fetches before the filter is planned.
    static let planningCount: Int = 16
    /// A document fetch costs as much as about this many index entries.
    private static let entriesPerFetch: Int = 16

    let plan: QueryPlan
    private let keyRange: KeyRange
    private let exactKeys: Set<UInt64>?
    private var scan: IndexScan?
    private var hashes: Set<UInt64> = []
    private var isReading: Bool = false
    private var isComplete: Bool = false
    private var memory: MemoryReservation
    private(set) var entryCount: Int = 0

    init(_ matches: MatchScan, _ filter: CompiledFilter, _ context: WorkContext) {
        plan = matches.plan
        scan = matches.indexScan
        keyRange = filter.keyRange
        exactKeys = keyRange.exactKeys.map { Set($0.lazy.map { $0.withUnsafeBytes { DocumentWorker.hash($0) } }) }
        memory = MemoryReservation(context, for: "The filter of the text search")
    }

    /// Reads the index entries that `rejectedCount` fetches have paid for. Returns false if the
    /// step's time is up. If the set outgrows the free memory, the search keeps fetching.
    func advance(rejectedCount: Int, _ clock: inout StepClock, _ context: WorkContext) throws(DocumentError) -> Bool {
        let allowed: Int = rejectedCount * Self.entriesPerFetch
        guard let scan, isReading || allowed >= max(plan.estimate ?? 0, 2 * entryCount) else { return true }
        guard memory.tryGrow(to: 32 * allowed) else {
            (self.scan, hashes) = (nil, [])
            memory.shrink()
            return true
        }
        defer { scan.park() }
        isReading = try !scan.forEachKey(countMax: allowed, &clock, context) {
            hashes.insert(DocumentWorker.hash($0))
            entryCount += 1
        }
        if isReading { return false }
        if entryCount < allowed { (self.scan, isComplete) = (nil, true) }
        return true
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
