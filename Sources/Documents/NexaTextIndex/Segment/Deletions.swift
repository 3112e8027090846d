import CPostings
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaSystem

/// The deleted documents of a segment: an immutable bitmap.
///
/// It is stored in pages of 32,768 bits, numbered from 2^31 among the pages of the segment. A page
/// without a set bit is absent.
final class Deletions: Sendable {
    private static let wordsPerPage: Int = 512
    private static let firstPage: UInt32 = 1 << 31

    let words: [UInt64]
    let count: Int
    /// The stored bitmap from which this one derives; nil if it is that bitmap, or there is none.
    let stored: Deletions?
    /// The documents that are not deleted in the stored bitmap, ascending.
    let recent: [UInt32]
    private let lock = NexaLock()
    /// Deleted postings, by the page of a long list. Guarded by `lock`.
    nonisolated(unsafe) private var counts: [UInt32: Int] = [:]

    /// Reads the stored bitmap.
    init(_ info: TextManifest.Segment, _ source: TextSource) throws(DocumentError) {
        var words = [UInt64](repeating: 0, count: (info.documentCount + 63) / 64)
        for first: Int in stride(from: 0, to: words.count, by: Self.wordsPerPage) {
            guard let page = try source.page(Self.firstPage + UInt32(first / Self.wordsPerPage), ofSegment: info.id) else {
                continue
            }
            guard page.count == 8 * min(Self.wordsPerPage, words.count - first) else { throw source.index.damage }
            words[first...].withUnsafeMutableBytes { $0.copyMemory(from: page) }
        }
        guard words.reduce(0, { $0 + $1.nonzeroBitCount }) == info.deletedCount else { throw source.index.damage }
        (self.words, count, stored, recent) = (words, info.deletedCount, nil, [])
    }

    /// Adds one or more live `documents` to `before`.
    init(_ before: Deletions?, adding documents: [UInt32], documentCount: Int) {
        var words: [UInt64] = before?.words ?? [UInt64](repeating: 0, count: (documentCount + 63) / 64)
        for document: UInt32 in documents { words[Int(document >> 6)] |= 1 << UInt64(document & 63) }
        self.words = words
        count = (before?.count ?? 0) + documents.count
        stored = before?.recent.isEmpty == true ? before : before?.stored
        recent = ((before?.recent ?? []) + documents).sorted()
    }

    @inline(__always)
    func contains(_ document: Int) -> Bool { words[document >> 6] >> UInt64(document & 63) & 1 != 0 }

    /// How many postings of a list are deleted; nil if the list is damaged. A long list is scanned
    /// once for each stored bitmap, and afterwards only probed for the recent deletions.
    func count(in list: PostingList, documentCount: Int) -> Int? {
        if let page: UInt32 = list.ownPage, let known: Int = lock.withLock({ counts[page] }) { return known }
        var found: Int64
        if list.ownPage != nil, !recent.isEmpty, recent.count < list.count / 8 {
            found = nexa_postings_count_in_array(list.start, list.bytes.count, UInt32(documentCount), recent, recent.count)
            if let stored, found >= 0 {
                found = stored.count(in: list, documentCount: documentCount).map { found + Int64($0) } ?? -1
            }
        } else {
            found = nexa_postings_count_in_bitmap(list.start, list.bytes.count, UInt32(documentCount), words)
        }
        guard found >= 0, found <= list.count else { return nil }
        if let page: UInt32 = list.ownPage { lock.withLock { counts[page] = Int(found) } }
        return Int(found)
    }

    /// Adds the pages with recent deletions to `batch`.
    func putChangedPages(ofSegment segment: UInt64, _ index: TextIndex, to batch: WriteBatch) {
        for number: Int in Set(recent.lazy.map { Int($0) / 64 / Self.wordsPerPage }).sorted() {
            words[(number * Self.wordsPerPage)...].prefix(Self.wordsPerPage).withUnsafeBytes { page in
                TextKey.withPage(Self.firstPage + UInt32(number), ofSegment: segment, index.id) {
                    TextKey.put(page, as: $0, to: batch)
                }
            }
        }
    }

    /// The numbers of all pages that the bitmap of a segment may have.
    static func pageNumbers(of info: TextManifest.Segment) -> Range<UInt32> {
        firstPage..<firstPage + UInt32(info.deletedCount == 0 ? 0 : (info.documentCount - 1) / 64 / wordsPerPage + 1)
    }
}
