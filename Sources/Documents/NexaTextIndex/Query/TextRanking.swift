import CPostings
import NexaDocumentModel
import NexaDocuments

/// The candidates of a query, best first and ties in key order. Phrases are not verified.
///
/// It works in rounds. A round finds the best `roundCount` candidates that rank after those already
/// returned. The first is as large as the caller expects to need; if a filter rejects candidates,
/// the later ones grow. Confined to one thread at a time.
package final class TextRanking {
    private static let roundCountMax: Int = 1 << 15

    /// One segment's part of the round.
    private struct Part {
        var keys: KeyCursor
        /// The hits that are not returned yet: a heap with the best on top.
        var hits: ContiguousArray<nexa_bm25_hit> = []
        var last: nexa_bm25_hit?
        var subset: DocumentSubset?
    }

    /// The BM25 score of the last candidate.
    package private(set) var score: Double = 0
    /// Postings that were scored or probed.
    package private(set) var scoredCount: Int = 0

    private let plan: TextPlan
    private let scoreMin: Int64
    private var parts: [Part] = []
    private var roundCount: Int
    private var returnedCount: Int = 0
    /// The hits for which memory is reserved.
    private var reservedCount: Int = 0
    /// The segments that the round has searched, and the search of the next.
    private var searchedCount: Int = 0
    private var search: SegmentSearch?
    /// The best scores of the round so far, descending.
    private var best: [Int64] = []
    private var subset: KeySubset?

    package init(_ plan: TextPlan, expectedCount: Int, scoreMin: Double? = nil) {
        self.plan = plan
        roundCount = max(1, min(expectedCount, Self.roundCountMax))
        let units: Double = ((scoreMin ?? 0) * NEXA_SCORE_UNITS).rounded(.up)
        self.scoreMin = units > 0 ? Int64(min(units, 0x1p62)) : 0
    }

    /// Whether the next candidate costs another search.
    package var isAtEndOfRound: Bool { returnedCount == roundCount }

    /// From now on, yields only candidates with these keys, and searches only their postings. It
    /// begins a round of `expectedCount`. Call it at most once.
    package func confine(to keys: KeySubset, expectedCount: Int) throws(DocumentError) {
        precondition(subset == nil)
        (subset, search, roundCount) = (keys, nil, max(1, min(expectedCount, Self.roundCountMax)))
        (returnedCount, searchedCount, best) = (0, 0, [])
        try reserveRound()
    }

    package func next() throws(DocumentError) -> KeyStep {
        guard let view: TextView = plan.view else {
            _ = try plan.prepare()
            return .working
        }
        if parts.isEmpty {
            plan.noteUse()
            parts = view.segments.map { Part(keys: KeyCursor($0.segment)) }
            try reserveRound()
        }
        if returnedCount == roundCount {
            (roundCount, returnedCount, searchedCount, best) = (min(8 * roundCount, Self.roundCountMax), 0, 0, [])
            try reserveRound()
        }
        while searchedCount < parts.count, plan.lists[searchedCount].isEmpty { searchedCount += 1 }
        guard searchedCount == parts.count else {
            try searchSegment(view)
            return .working
        }
        guard let place: Int = try bestPart() else { return .done }
        let hit: nexa_bm25_hit = parts[place].hits.popTop { Self.isBefore($0, $1) }!
        parts[place].last = hit
        returnedCount += 1
        score = Double(hit.score) / NEXA_SCORE_UNITS
        return .key(try parts[place].keys.document(Int(hit.document), plan.source).key)
    }

    private func reserveRound() throws(DocumentError) {
        let count: Int = min(plan.matchCountMax, roundCount * parts.count) + 2 * min(plan.matchCountMax, roundCount)
        try plan.reserve(MemoryLayout<nexa_bm25_hit>.stride * (count - reservedCount))
        reservedCount = count
    }

    private func searchSegment(_ view: TextView) throws(DocumentError) {
        // A tie with the last of the best may still win by its key.
        if search == nil {
            if let subset, parts[searchedCount].subset == nil {
                let documents: DocumentSubset = try subset.documents(&parts[searchedCount].keys, plan.source)
                try plan.reserve(8 * (documents.numbers?.count ?? 0))
                parts[searchedCount].subset = documents
            }
            search = try SegmentSearch(
                plan, view, segment: searchedCount, rankedCount: roundCount,
                threshold: best.count == roundCount ? best[roundCount - 1] : scoreMin, after: parts[searchedCount].last,
                subset: parts[searchedCount].subset)
        }
        guard let search, try search.run(plan.source.index) else { return }
        self.search = nil
        scoredCount += search.scoredCount
        var hits = ContiguousArray(search.hits)
        hits.makeHeap { Self.isBefore($0, $1) }
        parts[searchedCount].hits = hits
        searchedCount += 1
        guard searchedCount < parts.count, !hits.isEmpty else { return }
        best += hits.lazy.map(\.score)
        best.sort(by: >)
        best.removeLast(max(0, best.count - roundCount))
    }

    private static func isBefore(_ left: nexa_bm25_hit, _ right: nexa_bm25_hit) -> Bool {
        left.score != right.score ? left.score > right.score : left.document < right.document
    }

    /// The part whose next hit ranks first. Keys are read only to break ties.
    private func bestPart() throws(DocumentError) -> Int? {
        var found: (place: Int, hit: nexa_bm25_hit)?
        for place: Int in parts.indices {
            guard let hit: nexa_bm25_hit = parts[place].hits.first, hit.score >= found?.hit.score ?? 0 else { continue }
            if let found, found.hit.score == hit.score {
                let other = try parts[found.place].keys.document(Int(found.hit.document), plan.source).key
                if isBelow(other, try parts[place].keys.document(Int(hit.document), plan.source).key) { continue }
            }
            found = (place, hit)
        }
        return found?.place
    }
}
