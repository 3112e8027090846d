import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage

/// Pre-filtering for a vector search: a blocked Bloom filter of the document keys that secondary
/// indexes yield for the filter. Other vectors are skipped without a document fetch, which costs a
/// thousand times as much; a false positive costs only that fetch. Confined to one thread at a
/// time.
final class FilterKeys {
    enum Source {
        case entries(IndexScan)
        case summary(IndexSummary.Selection)
    }

    /// Keys that are read or inserted at a time.
    private static let runCount: Int = 1 << 14

    private var memory: MemoryReservation
    private let source: Source
    private var hashes: ArraySlice<UInt32> = []
    /// Each key sets three bits of one word.
    private var words: UnsafeMutableBufferPointer<UInt64> = UnsafeMutableBufferPointer(start: nil, count: 0)

    /// Index entries that were read.
    private(set) var entryCount: Int = 0

    init(_ source: Source, _ context: WorkContext) {
        memory = MemoryReservation(context, for: "The filter of the vector search")
        self.source = source
    }

    deinit { words.deallocate() }

    /// Builds the filter. Returns false if the step's time budget is spent.
    func read(_ clock: inout StepClock, _ context: WorkContext) throws(DocumentError) -> Bool {
        guard words.isEmpty else { return true }
        switch source {
        case .summary(let selection): try insert(selection, context)
        case .entries(let scan):
            defer { scan.park() }
            var end: Int
            repeat {
                end = entryCount + Self.runCount
                try memory.grow(to: 2 * 4 * end)
                let isRead: Bool = try scan.forEachKey(countMax: end, &clock, context) { hashes.append(Self.hash($0)) }
                entryCount = hashes.count
                guard isRead else { return false }
            } while entryCount == end
            try insert(IndexSummary.Selection(slices: [hashes]), context)
            hashes = []
            memory.shrink(to: 8 * words.count)
        }
        return true
    }

    private func insert(_ selection: IndexSummary.Selection, _ context: WorkContext) throws(DocumentError) {
        // 16 to 32 bits per key, for under 1 % false positives; up to 256 while that fits the L1
        // cache.
        let scale: Int = 1 << (Int.bitWidth - selection.count.leadingZeroBitCount)
        let wordCount: Int = max(scale / 4, min(2 * scale, 2_048))
        try memory.grow(to: 4 * hashes.capacity + 8 * wordCount)
        let words: UnsafeMutablePointer<UInt64> = .allocate(capacity: wordCount)
        words.initialize(repeating: 0, count: wordCount)
        self.words = UnsafeMutableBufferPointer(start: words, count: wordCount)
        for slice in selection.slices {
            for start in stride(from: slice.startIndex, to: slice.endIndex, by: Self.runCount) {
                // An error ends the search, so the incomplete filter is never read.
                if start > slice.startIndex { try context.check() }
                slice[start..<min(slice.endIndex, start + Self.runCount)].withUnsafeBufferPointer { hashes in
                    for hash in hashes { words[Self.word(of: hash) & (wordCount &- 1)] |= Self.bits(of: hash) }
                }
            }
        }
    }

    @inline(__always)
    static func hash(_ documentKey: UnsafeRawBufferPointer) -> UInt32 {
        UInt32(truncatingIfNeeded: DocumentWorker.hash(documentKey))
    }

    @inline(__always)
    private static func word(of hash: UInt32) -> Int { Int(hash >> 6) }

    @inline(__always)
    private static func bits(of hash: UInt32) -> UInt64 {
        1 &<< UInt64(hash) | 1 &<< UInt64(hash >> 20) | 1 &<< UInt64(hash >> 26)
    }

    /// Valid once `read` has returned true, like the following two.
    @inline(__always)
    func contains(_ hash: UInt32) -> Bool { ~words[Self.word(of: hash) & (words.count &- 1)] & Self.bits(of: hash) == 0 }

    /// Writes the indexes of the members among `hashes` to `places`, and returns their number.
    func select(_ hashes: UnsafePointer<UInt32>, _ count: Int, into places: UnsafeMutablePointer<UInt32>) -> Int {
        let (start, mask): (UnsafeMutablePointer<UInt64>, Int) = (words.baseAddress!, words.count &- 1)
        var found: Int = 0
        // Tests only the first bit, and without a branch: hits are unpredictable.
        for place in 0..<count {
            let hash: UInt32 = hashes[place]
            places[found] = UInt32(truncatingIfNeeded: place)
            found &+= Int(truncatingIfNeeded: (start[Self.word(of: hash) & mask] &>> UInt64(hash)) & 1)
        }
        return retain(places, found, hashes)
    }

    /// Keeps the `places` whose `hashes` are members, and returns their number.
    @inline(__always)
    func retain(_ places: UnsafeMutablePointer<UInt32>, _ count: Int, _ hashes: UnsafePointer<UInt32>) -> Int {
        var kept: Int = 0
        for number in 0..<count {
            let place: UInt32 = places[number]
            places[kept] = place
            kept &+= contains(hashes[Int(place)]) ? 1 : 0
        }
        return kept
    }
}
