import NexaDocumentModel
import NexaQuery
import NexaWire

/// One query vector and its best results so far. Confined to one thread.
final class VectorTarget {
    let query: VectorQuery
    private var results: VectorResults
    private let scoreMin: Double
    /// Nil: results are held as stored.
    var reduction: ResultReduction?
    /// Keys that are no results: that of `like`, and those of earlier `PageTiers`.
    private var excluded: Set<[UInt8]> = []
    /// The part of the page from earlier tiers.
    private var carried: VectorResults?
    /// The indexes of the page in `results`, once the last tier has ended.
    private(set) var page: Range<Int> = 0..<0
    /// Documents that were scored.
    private(set) var scoredCount = 0

    init(_ query: VectorQuery, _ results: consuming VectorResults, scoreMin: Double?, ownKey: [UInt8]? = nil) {
        self.query = query
        self.results = results
        self.scoreMin = scoreMin ?? -.infinity
        if let ownKey { excluded = [ownKey] }
    }

    /// Scores a document and keeps it if it is in the top k. Throws RESULT_TOO_LARGE at the memory
    /// limit.
    @inline(__always)
    func offer(_ document: DocumentView, _ vector: UnsafePointer<Float>) throws(DocumentError) {
        if !excluded.isEmpty, isExcluded(document.key) { return }
        scoredCount += 1
        let score = query.score(vector)
        if score >= scoreNeeded { try results.offer(reduction?.apply(to: document) ?? document, score: score) }
    }

    @inline(never)
    private func isExcluded(_ key: UnsafeRawBufferPointer) -> Bool {
        excluded.count == 1 ? key.elementsEqual(excluded.first!) : excluded.contains(Array(key))
    }

    /// The minimum score of a new result: that of the worst one, once there are k.
    var scoreNeeded: Double { max(scoreMin, results.scoreNeeded) }

    /// The maximum number of documents that can become results if offered best first.
    var offerCountMax: Int { results.capacity + excluded.count }

    /// By index in the page.
    func score(at index: Int) -> Double { results.score(at: page.lowerBound + index) }
    func document(at index: Int) -> DocumentView { results.document(at: page.lowerBound + index) }

    /// Forgets the results of the current tier.
    func restart(capacity: Int) {
        if results.count > 0 { results.removeAll() }
        results.capacity = capacity
        scoredCount = 0
    }

    /// Ends a tier. After the last one, `page` is valid and best first.
    func finish(_ tiers: PageTiers, limit: Int) throws(DocumentError) {
        results.finish()
        page = tiers.shown.clamped(to: 0..<results.count)
        if tiers.isLast, carried == nil { return }
        if carried == nil, !page.isEmpty { carried = VectorResults(capacity: limit, results.memory) }
        for index in page { try carried?.offer(results.document(at: index), score: results.score(at: index)) }
        if tiers.isLast, let all = carried.take() {
            results.removeAll()
            results = all
            results.finish()
            page = 0..<results.count
            return
        }
        for index in 0..<results.count {
            let key: UnsafeRawBufferPointer = results.document(at: index).key
            try results.memory.reserve(byteCount: key.count + 64)
            excluded.insert(Array(key))
        }
    }
}

/// Projects a document before it is held as a result, so that the fields which the response leaves
/// out, usually the vector, are never copied. Confined to one thread.
final class ResultReduction {
    private let projection: Projection
    private let shape: DocumentShape
    private let output = OutputBytes(capacity: 256)

    /// Nil if the projection can fail, which only the final results may cause.
    init?(_ projection: Projection?, _ shape: DocumentShape) {
        guard let projection, !projection.hasOperators else { return nil }
        (self.projection, self.shape) = (projection, shape)
    }

    /// The document with the bytes of its response; valid until the next call.
    func apply(to document: DocumentView) throws(DocumentError) -> DocumentView {
        output.removeAll(keepingCapacity: true)
        try projection.append(document, to: output, shape: shape)
        return DocumentView(key: document.key, bytes: output.bytes, flags: document.flags, revision: document.revision)
    }
}
