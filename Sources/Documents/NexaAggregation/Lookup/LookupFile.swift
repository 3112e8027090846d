import NexaDocumentModel
import NexaQuery
import NexaWire

/// The build side of a hash join that does not fit in memory: a static hash index over a temporary copy of the documents.
///
///     file   = document ... entry ...        the entries are sorted by hash, then by offset
///     entry  = [hash][offset of a document that has it][its byte count]
///
/// Memory holds the first hash of each page of entries, 8 bytes for 64, and the entries too if it
/// is plentiful. A probe reads its documents and otherwise one page, whatever the size of the
/// collection and the skew of its values. Unlike a Grace hash join, this leaves the probe side
/// streaming and in order.
final class LookupFile {
    private struct Entry: BitwiseCopyable, Equatable {
        let hash: UInt64
        let offset: Int
        let byteCount: Int
    }

    private static let pageEntryCount: Int = 64
    private static let entryByteCount: Int = MemoryLayout<Entry>.stride

    private let work: WorkClock
    private let file: SpillStore
    private var sorter: RecordSorter?
    private var lastEntry: Entry?
    private var entryCount: Int = 0
    /// The offset of the first entry.
    private var documentByteCount: Int = 0
    private let firstHashes: RowBuffer
    private let page: RowBuffer
    private var pageNumber: Int?
    private let document: RowBuffer
    private let byteCountMax: Int
    /// Entries in `sorter`, with duplicates.
    private var addedCount: Int = 0
    /// All entries, in place of those in the file.
    private var resident: UnsafeMutableBufferPointer<Entry>?
    private var memory: MemoryReservation

    init(byteCountMax: Int, _ work: WorkClock) throws(DocumentError) {
        self.work = work
        file = try SpillStore(work.context)
        sorter = RecordSorter(for: "$lookup", work.context)
        firstHashes = RowBuffer(work.context, for: "$lookup")
        page = RowBuffer(work.context, for: "$lookup")
        document = RowBuffer(work.context, for: "$lookup")
        self.byteCountMax = byteCountMax
        memory = MemoryReservation(work.context, for: "$lookup")
    }

    deinit { resident?.deallocate() }

    // MARK: Building

    func add(_ document: ValueBytes, _ keys: JoinKeys) throws(DocumentError) {
        let place = (documentByteCount, document.count)
        try file.append(document)
        documentByteCount += document.count
        try keys.eachInnerHash(of: document) { hash throws(DocumentError) in
            try withUnsafeBytes(of: place) { place throws(DocumentError) in try sorter!.add(place, key: hash) }
            addedCount += 1
            return true
        }
    }

    /// Writes the entries. Call after the last `add` until it returns true; false: the step's time is up.
    func finish() throws(DocumentError) -> Bool {
        guard try sorter?.finish(work.isTimeUp) ?? true else { return false }
        while let (hash, place) = try sorter?.next() {
            let entry = Entry(
                hash: hash, offset: place.loadUnaligned(as: Int.self),
                byteCount: place.loadUnaligned(fromByteOffset: 8, as: Int.self))
            // Only now, so that the sorter has the memory for its merge.
            if lastEntry == nil, case let byteCount = addedCount * Self.entryByteCount, byteCount <= byteCountMax,
                memory.tryGrow(to: byteCount)
            {
                resident = .allocate(capacity: addedCount)
            }
            if entry != lastEntry {
                if entryCount % Self.pageEntryCount == 0 {
                    try firstHashes.reserve()
                    firstHashes.output.appendBE(hash)
                }
                if let resident {
                    resident.initializeElement(at: entryCount, to: entry)
                } else {
                    try withUnsafeBytes(of: entry) { entry throws(DocumentError) in try file.append(entry) }
                }
                entryCount += 1
                lastEntry = entry
            }
            if try work.isTimeUp(after: 0) { return false }
        }
        sorter = nil
        try file.finish()
        return true
    }

    // MARK: Probing

    /// The documents that have the hash, in order.
    func find(_ wanted: UInt64, _ body: (LookupCandidate) throws(DocumentError) -> Void) throws(DocumentError) {
        let hashes = firstHashes.bytes
        let pageCount = hashes.count / 8
        func firstHash(_ page: Int) -> UInt64 {
            page < pageCount ? UInt64(bigEndian: hashes.loadUnaligned(fromByteOffset: 8 * page, as: UInt64.self)) : .max
        }
        var (low, high) = (0, pageCount)
        while low < high {
            let middle = (low + high) / 2
            if firstHash(middle) < wanted { low = middle + 1 } else { high = middle }
        }
        // The entries may begin in the last page whose first hash is lower.
        for number in max(0, low - 1)..<pageCount {
            let entries = try readPage(number)
            let start = Self.start(of: wanted, in: entries, firstHash(number)...firstHash(number + 1))
            for offset in stride(from: start, to: entries.count, by: Self.entryByteCount) {
                let entry = entries.loadUnaligned(fromByteOffset: offset, as: Entry.self)
                if entry.hash > wanted { return }
                if entry.hash == wanted {
                    try body(LookupCandidate(position: entry.offset, address: 0, byteCount: entry.byteCount))
                }
            }
        }
    }

    /// An offset in a page before which all hashes are lower. Hashes are uniform, so interpolation
    /// between the first hashes of this page and the next comes within a few entries.
    private static func start(of wanted: UInt64, in entries: UnsafeRawBufferPointer, _ bounds: ClosedRange<UInt64>) -> Int {
        func hash(_ index: Int) -> UInt64 { entries.loadUnaligned(fromByteOffset: index * entryByteCount, as: Entry.self).hash }
        let last: Int = entries.count / entryByteCount - 1
        let (lowest, highest): (UInt64, UInt64) = (bounds.lowerBound, bounds.upperBound)
        guard wanted > lowest else { return 0 }
        var index: Int = wanted >= highest ? last : Int(Double(wanted - lowest) / Double(highest - lowest) * Double(last))
        while hash(index) >= wanted { index -= 1 }
        return index * entryByteCount
    }

    private func readPage(_ number: Int) throws(DocumentError) -> UnsafeRawBufferPointer {
        try work.note(Self.pageEntryCount * Self.entryByteCount)
        let first = number * Self.pageEntryCount
        if let resident {
            return UnsafeRawBufferPointer(resident.extracting(first..<min(entryCount, first + Self.pageEntryCount)))
        }
        guard number != pageNumber else { return page.bytes }
        let start = documentByteCount + first * Self.entryByteCount
        try file.read(start..<start + min(Self.pageEntryCount, entryCount - first) * Self.entryByteCount, into: page)
        pageNumber = number
        return page.bytes
    }

    /// The candidate's document, valid until the next call.
    func read(_ candidate: LookupCandidate) throws(DocumentError) -> ValueBytes {
        document.release()
        try file.read(candidate.position..<candidate.position + candidate.byteCount, into: document)
        return document.bytes
    }
}
