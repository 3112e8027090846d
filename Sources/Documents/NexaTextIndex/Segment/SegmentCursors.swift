import NexaDocumentModel
import NexaDocuments

/// Maps between the numbers and the keys of a segment's documents. It keeps the last page, so
/// ascending accesses read each page once.
struct KeyCursor {
    let segment: Segment
    private var page: SortedPage?
    private var pageSlot: Int = -1

    init(_ segment: Segment) { self.segment = segment }

    /// The key is valid until the cursor moves.
    mutating func document(_ number: Int, _ source: TextSource) throws(DocumentError) -> (
        key: UnsafeRawBufferPointer, length: UInt32
    ) {
        let (page, slot) = (try page(at: number / SegmentWriter.keysPerPage, source), number % SegmentWriter.keysPerPage)
        guard let length: UInt32 = page.number(at: slot) else { throw source.index.damage }
        return (page.entry(at: slot).name, length)
    }

    /// The number of documents whose keys are at most `key`, and whether the last of them has it.
    mutating func find(_ key: UnsafeRawBufferPointer, _ source: TextSource) throws(DocumentError) -> (count: Int, isExact: Bool) {
        let pageSlot: Int = segment.keyDirectory.countThrough(key) - 1
        guard pageSlot >= 0 else { return (0, false) }
        let page: SortedPage = try page(at: pageSlot, source)
        let count: Int = page.countThrough(key)
        return (pageSlot * SegmentWriter.keysPerPage + count, count > 0 && areEqual(page.entry(at: count - 1).name, key))
    }

    private mutating func page(at slot: Int, _ source: TextSource) throws(DocumentError) -> SortedPage {
        if let page, slot == pageSlot { return page }
        let page: SortedPage = try segment.page(at: slot, of: segment.keyDirectory, source)
        guard page.count == min(SegmentWriter.keysPerPage, segment.documentCount - slot * SegmentWriter.keysPerPage) else {
            throw source.index.damage
        }
        (self.page, pageSlot) = (page, slot)
        return page
    }
}

/// Iterates over the terms of a segment in order.
struct TermCursor {
    private let segment: Segment
    private var page: SortedPage
    private var pageSlot: Int
    private var slot: Int

    /// Starts at the first term that is not below `start`.
    init(_ segment: Segment, from start: UnsafeRawBufferPointer = .none, _ source: TextSource) throws(DocumentError) {
        self.segment = segment
        pageSlot = max(0, segment.termDirectory.countThrough(start) - 1)
        page = try segment.page(at: pageSlot, of: segment.termDirectory, source)
        slot = page.countThrough(start) - 1
        if slot < 0 || !areEqual(page.entry(at: slot).name, start) { try advance(source) }
    }

    /// Nil at the end. Valid until the cursor moves.
    var term: UnsafeRawBufferPointer? { slot < page.count ? page.entry(at: slot).name : nil }

    func list(_ source: TextSource) throws(DocumentError) -> PostingList { try segment.list(at: slot, of: page, source) }

    mutating func advance(_ source: TextSource) throws(DocumentError) {
        slot += 1
        guard slot == page.count, pageSlot + 1 < segment.termDirectory.count else { return }
        page = try segment.page(at: pageSlot + 1, of: segment.termDirectory, source)
        (pageSlot, slot) = (pageSlot + 1, 0)
    }
}
