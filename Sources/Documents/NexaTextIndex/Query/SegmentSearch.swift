import CPostings
import NexaDocumentModel
import NexaDocuments

/// The C kernel's search of one segment, with its buffers. It must not outlive its plan.
final class SegmentSearch {
    /// Postings per call of `run`: a few hundred microseconds.
    private static let workCount: Int64 = 50_000

    private let live: LiveSegment
    private let only: UnsafeMutableBufferPointer<UInt32>?
    private var state = nexa_bm25_search()

    /// The segment must have lists in the plan. `rankedCount` is the number of best hits to find;
    /// nil finds all in document order, from the document `start` on. `subset` replaces `start`.
    init(
        _ plan: TextPlan, _ view: TextView, segment place: Int, rankedCount: Int?, threshold: Int64 = 0,
        after: nexa_bm25_hit? = nil, start: Int = 0, subset: DocumentSubset? = nil
    ) throws(DocumentError) {
        live = view.segments[place]
        let terms: [nexa_bm25_term] = plan.lists[place]
        state.terms = .allocate(capacity: terms.count)
        state.terms.initialize(from: terms, count: terms.count)
        (state.term_count, state.clauses) = (UInt32(terms.count), plan.clauses)
        let range: Range<Int> = subset?.range ?? start..<max(start, live.info.documentCount)
        (state.document_count, state.next, state.end) = (
            UInt32(live.info.documentCount), UInt32(range.lowerBound), UInt32(range.upperBound)
        )
        only = subset?.numbers.map { numbers in
            let copy = UnsafeMutableBufferPointer<UInt32>.allocate(capacity: numbers.count)
            _ = copy.initialize(fromContentsOf: numbers)
            return copy
        }
        state.only = UnsafePointer(only?.baseAddress)
        (state.mean_length, state.segment_mean_length) = (view.meanLength, live.segment.meanLength)
        (state.threshold, state.after) = (threshold, after ?? nexa_bm25_hit(score: .max, document: 0))
        state.is_ranked = rankedCount != nil
        state.capacity = UInt32(min(rankedCount ?? Int(NEXA_POSTINGS_WINDOW), live.info.documentCount))
        state.hits = .allocate(capacity: Int(state.capacity))
        guard nexa_bm25_begin(&state) else { throw plan.source.index.damage }
    }

    deinit {
        state.terms.deallocate()
        state.hits.deallocate()
        only?.deallocate()
    }

    var hits: UnsafeMutableBufferPointer<nexa_bm25_hit> {
        UnsafeMutableBufferPointer(start: state.hits, count: Int(state.hit_count))
    }
    var scoredCount: Int { Int(state.scored_count) }

    /// Returns true once the segment is searched to its end.
    func run(_ index: TextIndex) throws(DocumentError) -> Bool {
        let status: nexa_bm25_status = (live.deletions?.words ?? []).withUnsafeBufferPointer { words in
            state.deleted = words.isEmpty ? nil : words.baseAddress
            return nexa_bm25_run(&state, Self.workCount)
        }
        guard status != NEXA_BM25_DAMAGED else { throw index.damage }
        return status == NEXA_BM25_DONE
    }
}
