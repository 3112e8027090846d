import CPostings
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem

/// Reads the entries of one text index at one snapshot. Confined to one thread at a time.
package final class TextSource {
    package let index: TextIndex
    package let snapshot: Snapshot
    package let reader: Reader
    let store: DocumentStore

    /// Without `mayBlock`, every read that needs the disk throws `mustOffload`.
    package init(_ store: DocumentStore, _ index: TextIndex, at snapshot: Snapshot, mayBlock: Bool = true) throws(DocumentError) {
        try store.engine.waitUntilApplied(snapshot.lsn, mayBlock: mayBlock)
        self.store = store
        self.index = index
        self.snapshot = snapshot
        reader = store.engine.makeReader(mayBlock: mayBlock)
    }

    /// The content of a page; valid until the next read.
    func page(_ number: UInt32, ofSegment segment: UInt64) throws(DocumentError) -> UnsafeRawBufferPointer? {
        try TextKey.withPage(number, ofSegment: segment, index.id) { key throws(DocumentError) in
            try DocumentError.mapping { () throws(StorageError) in
                try reader.get(key, at: snapshot.lsn).map { UnsafeRawBufferPointer(rebasing: $0.bytes.dropFirst()) }
            }
        }
    }

    /// An iterator at the first entry of a range.
    func entries(from lower: [UInt8], below upper: [UInt8]) throws(DocumentError) -> EngineIterator {
        let entries: EngineIterator = reader.makeIterator(
            lowerBound: lower, upperBound: upper, at: snapshot.lsn, fillCache: false)
        try DocumentError.mapping { () throws(StorageError) in try entries.seekToFirst() }
        return entries
    }
}

/// An encoded posting list, and the page that holds its bytes.
struct PostingList {
    let page: Page
    let bytes: UnsafeRawBufferPointer
    /// Includes deleted documents.
    let count: Int
    /// The number of `page` if the list has a page of its own.
    let ownPage: UInt32?

    var start: UnsafePointer<UInt8>? { bytes.assumingMemoryBound(to: UInt8.self).baseAddress }
}

/// An immutable segment, stored or held in memory, with a cache of its pages. `SegmentWriter`
/// describes the format.
final class Segment: Sendable {
    let id: UInt64
    let documentCount: Int
    let meanLength: Double
    let keyDirectory: SortedPage
    let termDirectory: SortedPage
    private let pageCount: Int
    /// Where pages are cached; nil if they never are, or if all are held.
    private let share: CacheShare?
    /// The memory that cannot be evicted is borrowed from the block cache.
    private let loan: (engine: Engine, byteCount: Int)
    private let lock = NexaLock()
    nonisolated(unsafe) private var pages: [Page?]  // guarded by `lock`

    /// Opens a stored segment.
    convenience init(_ info: TextManifest.Segment, _ source: TextSource, caches: Bool) throws(DocumentError) {
        func directory(_ number: Int) throws(DocumentError) -> SortedPage {
            guard let page = try source.page(UInt32(number), ofSegment: info.id).flatMap({ SortedPage(Page($0)) }) else {
                throw source.index.damage
            }
            return page
        }
        let (keys, terms) = (try directory(info.pageCount - 2), try directory(info.pageCount - 1))
        guard keys.count == (info.documentCount - 1) / SegmentWriter.keysPerPage + 1 else { throw source.index.damage }
        let pages = [Page?](repeating: nil, count: caches ? info.pageCount : 0)
        let byteCount: Int = keys.page.bytes.count + terms.page.bytes.count + 8 * pages.count + info.documentCount / 8
        self.init(info, keys, terms, pages, caches ? source.store.textCache : nil, (source.store.engine, byteCount))
    }

    /// Holds all pages of a finished writer. `extraByteCount` is further memory that lives as long.
    convenience init(_ writer: SegmentWriter, _ engine: Engine, extraByteCount: Int) {
        let directories: [SortedPage] = writer.pages.suffix(2).compactMap(SortedPage.init)
        self.init(
            writer.info, directories[0], directories[1], writer.pages, nil, (engine, writer.info.byteCount + extraByteCount))
    }

    private init(
        _ info: TextManifest.Segment, _ keys: SortedPage, _ terms: SortedPage, _ pages: [Page?], _ share: CacheShare?,
        _ loan: (engine: Engine, byteCount: Int)
    ) {
        (id, documentCount, meanLength, pageCount) = (info.id, info.documentCount, info.meanLength, info.pageCount)
        (keyDirectory, termDirectory) = (keys, terms)
        self.pages = pages
        self.share = share
        self.loan = loan
        loan.engine.lendCache(loan.byteCount)
    }

    deinit { loan.engine.lendCache(-loan.byteCount) }

    /// Whether the request that reads `page` is the only holder of its memory.
    func isTransient(_ page: Page) -> Bool { share != nil && page.share == nil }

    func evictPages() {
        guard share != nil else { return }
        var evicted = [Page?](repeating: nil, count: pageCount)
        lock.withLock { swap(&evicted, &pages) }
    }

    func page(_ number: UInt32, _ source: TextSource) throws(DocumentError) -> Page {
        if let page: Page = lock.withLock({ number < pages.count ? pages[Int(number)] : nil }) { return page }
        guard number < pageCount, let bytes: UnsafeRawBufferPointer = try source.page(number, ofSegment: id) else {
            throw source.index.damage
        }
        // A search reads a key page for one key, so these leave half of the share to the terms.
        guard let share, number >= keyDirectory.count || share.byteCount < share.capacity / 2,
            share.reserve(Page.footprint(bytes.count))
        else { return Page(bytes) }
        let page = Page(bytes, reservedIn: share)
        lock.withLock { pages[Int(number)] = page }
        return page
    }

    /// The page that the entry `slot` of a directory names.
    func page(at slot: Int, of directory: SortedPage, _ source: TextSource) throws(DocumentError) -> SortedPage {
        guard let number: UInt32 = directory.number(at: slot), let page = SortedPage(try page(number, source)) else {
            throw source.index.damage
        }
        return page
    }

    func list(of term: UnsafeRawBufferPointer, _ source: TextSource) throws(DocumentError) -> PostingList? {
        let pageSlot: Int = termDirectory.countThrough(term) - 1
        guard pageSlot >= 0 else { return nil }
        let terms: SortedPage = try page(at: pageSlot, of: termDirectory, source)
        let slot: Int = terms.countThrough(term) - 1
        guard slot >= 0, areEqual(terms.entry(at: slot).name, term) else { return nil }
        return try list(at: slot, of: terms, source)
    }

    func list(at slot: Int, of terms: SortedPage, _ source: TextSource) throws(DocumentError) -> PostingList {
        var (holder, bytes): (Page, UnsafeRawBufferPointer) = (terms.page, terms.entry(at: slot).payload)
        var ownPage: UInt32?
        if bytes.count == 5, bytes[0] == 0 {
            let number: UInt32 = bytes.loadUnaligned(fromByteOffset: 1, as: UInt32.self)
            holder = try page(number, source)
            (bytes, ownPage) = (holder.bytes, number)
        }
        let count = Int(nexa_postings_count(bytes.assumingMemoryBound(to: UInt8.self).baseAddress, bytes.count))
        guard count > 0, count <= documentCount else { throw source.index.damage }
        return PostingList(page: holder, bytes: bytes, count: count, ownPage: ownPage)
    }

    /// Appends the postings of a list.
    func decode(_ list: PostingList, to postings: inout [nexa_posting], _ source: TextSource) throws(DocumentError) {
        let first: Int = postings.count
        postings.append(contentsOf: repeatElement(nexa_posting(), count: list.count))
        let isValid: Bool = postings.withUnsafeMutableBufferPointer {
            nexa_postings_decode(list.start, list.bytes.count, UInt32(documentCount), $0.baseAddress! + first)
        }
        withExtendedLifetime(list) {}
        guard isValid else { throw source.index.damage }
    }
}
