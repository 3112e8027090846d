import CPostings
import Glibc
import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaText
import NexaWire

/// A query bound to an index at one snapshot: the posting lists of its terms in each segment, and
/// their exact inverse document frequencies. Confined to one thread at a time.
///
/// Each term that a prefix covers scores like a word of the query. No term scores twice.
package final class TextPlan {
    /// The most terms that the prefixes of one query may expand to.
    package static let expansionCountMax: Int = 4_096

    private struct Term {
        let bytes: [UInt8]
        var isRequired: Bool = false
        var phrasePositions: UInt8 = 0
        var isExcluded: Bool = false
        /// A bit for each required prefix that covers the term.
        var clauses: UInt16 = 0
    }

    package let source: TextSource
    package let query: TextQuery
    /// The terms of the query, after the expansion of prefixes.
    package private(set) var termCount: Int = 0
    /// The postings of the terms that score: the work of a search without pruning.
    package private(set) var postingCount: Int = 0
    /// An upper bound of the number of matches.
    package private(set) var matchCountMax: Int = 0
    package var segmentCount: Int { view?.segments.count ?? 0 }

    private(set) var view: TextView?
    /// For each segment the terms that it has; none if it cannot have a match.
    private(set) var lists: [[nexa_bm25_term]] = []
    private(set) var clauses: UInt16 = 0
    /// Keeps the bytes of `lists` alive.
    private var pages: [Page] = []
    private var builder: TextViewBuilder?
    private let cache: TextViewCache
    private var memory: MemoryReservation
    private var byteCount: Int = 0

    /// Throws NO_SUCH_INDEX if the index is not usable at the source's snapshot.
    package init(_ query: TextQuery, _ source: TextSource, _ context: WorkContext) throws(DocumentError) {
        guard source.reader.mayBlock || (query.prefixes.isEmpty && query.excludedPrefixes.isEmpty) else { throw .mustOffload }
        self.source = source
        self.query = query
        memory = MemoryReservation(context, for: "The text search")
        cache = source.index.views(source.store)
        switch try cache.start(source) {
        case .view(let view): try bind(to: view)
        case .builder(let builder): self.builder = builder
        }
    }

    /// Whether the plan is complete.
    package var isPrepared: Bool { view != nil }

    /// Does a few milliseconds of the work that remains. Returns `isPrepared`. Throws TOO_LARGE if
    /// the prefixes expand to too many terms.
    package func prepare() throws(DocumentError) -> Bool {
        guard let view: TextView = try builder?.step(source) else { return isPrepared }
        builder = nil
        cache.add(view)
        try bind(to: view)
        return true
    }

    /// Counts the search, once it has begun to run.
    func noteUse() { source.index.header.noteUse(at: source.store.clock.microseconds()) }

    /// Reserves memory that lives as long as the plan.
    func reserve(_ count: Int) throws(DocumentError) {
        byteCount += count
        // Every request has an allowance for its small objects.
        if byteCount > 16 << 10 { try memory.grow(to: byteCount) }
    }

    private func bind(to view: TextView) throws(DocumentError) {
        let terms: [Term] = try terms(in: view)
        lists = Array(repeating: [], count: view.segments.count)
        var isHopeless = [Bool](repeating: false, count: view.segments.count)
        var rarestRequired: Int = view.documentCount
        for term: Term in terms {
            if terms.count > 16 { try memory.context.check() }
            var frequency: Int = 0
            for (place, live) in view.segments.enumerated() {
                let found = try term.bytes.span.withUnsafeBytes { bytes throws(DocumentError) in
                    try live.segment.list(of: bytes, source)
                }
                guard let list: PostingList = found else {
                    if term.isRequired { isHopeless[place] = true }
                    continue
                }
                var entry = nexa_bm25_term()
                (entry.list, entry.size, entry.clauses) = (list.start, list.bytes.count, term.clauses)
                (entry.is_required, entry.is_excluded) = (term.isRequired, term.isExcluded)
                entry.phrase_positions = term.isRequired ? term.phrasePositions : 0
                if lists[place].isEmpty { lists[place].reserveCapacity(min(terms.count, 8)) }
                lists[place].append(entry)
                pages.append(list.page)
                try reserve(
                    3 * MemoryLayout<nexa_bm25_term>.stride + (live.segment.isTransient(list.page) ? list.page.bytes.count : 0))
                if !term.isExcluded { frequency += try live.liveCount(in: list, source) }
            }
            guard !term.isExcluded else { continue }
            let idf: Double = log1p((Double(max(0, view.documentCount - frequency)) + 0.5) / (Double(frequency) + 0.5))
            // Excluded terms come last, so only this term's lists are without a value yet.
            for place: Int in lists.indices where lists[place].last?.idf == 0 { lists[place][lists[place].count - 1].idf = idf }
            postingCount += frequency
            if term.isRequired { rarestRequired = min(rarestRequired, frequency) }
        }
        for place: Int in lists.indices where isHopeless[place] { lists[place] = [] }
        (termCount, matchCountMax) = (terms.count, min(postingCount, rarestRequired))
        self.view = view
    }

    /// The terms that score, then the excluded ones.
    private func terms(in view: TextView) throws(DocumentError) -> [Term] {
        var terms: [Term] = query.terms.map {
            Term(bytes: $0.bytes, isRequired: $0.isRequired, phrasePositions: $0.phrasePositions)
        }
        var excluded: [[UInt8]] = query.excludedTerms
        if !query.prefixes.isEmpty || !query.excludedPrefixes.isEmpty {
            var room: Int = Self.expansionCountMax
            var places: [[UInt8]: Int] = Dictionary(uniqueKeysWithValues: zip(terms.lazy.map(\.bytes), 0...))
            for (number, prefix) in query.prefixes.enumerated() {
                let clause: UInt16 = prefix.isRequired ? 1 << UInt16(number) : 0
                clauses |= clause
                for bytes: [UInt8] in try expand(prefix, in: view, room: &room) {
                    let place: Int = places[bytes] ?? terms.count
                    if place == terms.count { terms.append(Term(bytes: bytes)) }
                    places[bytes] = place
                    terms[place].clauses |= clause
                }
            }
            for prefix: TextQuery.Prefix in query.excludedPrefixes { excluded += try expand(prefix, in: view, room: &room) }
        }
        for bytes: [UInt8] in excluded { terms.append(Term(bytes: bytes, isExcluded: true)) }
        return terms
    }

    /// Only terms of live documents count, so a refusal does not depend on merges.
    private func expand(_ prefix: TextQuery.Prefix, in view: TextView, room: inout Int) throws(DocumentError) -> Set<[UInt8]> {
        var found: Set<[UInt8]> = []
        for live: LiveSegment in view.segments {
            var cursor = try prefix.bytes.span.withUnsafeBytes { bytes throws(DocumentError) in
                try TermCursor(live.segment, from: bytes, source)
            }
            while let term: UnsafeRawBufferPointer = cursor.term, term.starts(with: prefix.bytes) {
                let isLive: Bool = live.deletions == nil ? true : try live.liveCount(in: cursor.list(source), source) > 0
                if isLive { found.insert(Array(term)) }
                guard found.count <= room else {
                    throw DocumentError(
                        .tooLarge,
                        "The prefixes of a text query may match at most \(Self.expansionCountMax) indexed terms: make "
                            + "'\(String(decoding: prefix.bytes, as: UTF8.self))*' longer",
                        details: [.init("limit", .int(Int64(Self.expansionCountMax)))])
                }
                try memory.context.check()
                try cursor.advance(source)
            }
        }
        room -= found.count
        return found.union(prefix.stems)
    }
}
