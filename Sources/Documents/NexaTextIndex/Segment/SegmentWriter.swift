import CPostings
import NexaDocuments
import NexaStorage

/// Encodes a segment: first its documents in key order, then its terms in order.
///
///     key pages | term pages and long posting lists | key directory | term directory
///
/// Pages are numbered in that order. A key page maps 128 keys to their documents' lengths; a
/// document's number is the rank of its key. A term page maps terms to their posting lists, or to
/// a byte 0 and the u32 number of the list's own page. A directory maps the first name of each page
/// to the page's number.
final class SegmentWriter {
    static let keysPerPage: Int = 128
    private static let termPageByteCount: Int = 3_800
    private static let inlineListByteCountMax: Int = 512

    private(set) var info: TextManifest.Segment
    /// Finished pages that were not taken yet. The last has the number `info.pageCount - 1`.
    private(set) var pages: [Page] = []
    private(set) var pendingByteCount: Int = 0
    private var keys = SortedPageWriter()
    private var terms = SortedPageWriter()
    private var keyDirectory = SortedPageWriter()
    private var termDirectory = SortedPageWriter()
    private var encoded = UnsafeMutableRawBufferPointer.allocate(byteCount: 4096, alignment: 8)

    init(id: UInt64) { info = TextManifest.Segment(id: id) }

    deinit { encoded.deallocate() }

    /// Returns the document's number.
    func addDocument(_ key: UnsafeRawBufferPointer, length: UInt32) -> UInt32 {
        keys.add(key, number: length)
        if keys.count == Self.keysPerPage { emit(keys.finish(), listedIn: &keyDirectory) }
        info.documentCount += 1
        info.totalLength += Int(length)
        return UInt32(info.documentCount - 1)
    }

    func addTerm(_ term: UnsafeRawBufferPointer, _ postings: UnsafeBufferPointer<nexa_posting>) {
        if keys.count > 0 { emit(keys.finish(), listedIn: &keyDirectory) }
        let bound: Int = nexa_postings_bound(postings.count)
        if bound > encoded.count {
            encoded.deallocate()
            encoded = .allocate(byteCount: bound, alignment: 8)
        }
        let size: Int = nexa_postings_encode(
            postings.baseAddress, UInt32(postings.count), info.meanLength, encoded.assumingMemoryBound(to: UInt8.self).baseAddress
        )
        var payload = UnsafeRawBufferPointer(rebasing: encoded[..<size])
        if size > Self.inlineListByteCountMax {
            emit(Page(payload))
            encoded[0] = 0
            encoded.storeBytes(of: UInt32(info.pageCount - 1), toByteOffset: 1, as: UInt32.self)
            payload = UnsafeRawBufferPointer(rebasing: encoded[..<5])
        }
        terms.add(term, payload: payload)
        if terms.byteCount >= Self.termPageByteCount { emit(terms.finish(), listedIn: &termDirectory) }
    }

    /// Does nothing for a segment without documents.
    func finish() {
        guard info.documentCount > 0 else { return }
        if terms.count > 0 { emit(terms.finish(), listedIn: &termDirectory) }
        emit(keyDirectory.finish())
        emit(termDirectory.finish())
    }

    /// Moves the finished pages to `batch`.
    func takePages(of index: TextIndex, into batch: WriteBatch) {
        for (number, page) in zip((info.pageCount - pages.count)..., pages) {
            TextKey.withPage(UInt32(number), ofSegment: info.id, index.id) { TextKey.put(page.bytes, as: $0, to: batch) }
        }
        (pages, pendingByteCount) = ([], 0)
    }

    private func emit(_ page: Page, listedIn directory: inout SortedPageWriter) {
        directory.add(SortedPage(page)!.entry(at: 0).name, number: UInt32(info.pageCount))
        emit(page)
    }

    private func emit(_ page: Page) {
        pages.append(page)
        info.pageCount += 1
        info.byteCount += page.bytes.count
        pendingByteCount += page.bytes.count
    }
}

extension TextManifest.Segment {
    /// What the segment's block maxima are relative to. It includes deleted documents.
    var meanLength: Double { Double(max(1, totalLength)) / Double(documentCount) }
}
