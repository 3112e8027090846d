import NexaAggregation
import NexaDocumentModel
import NexaQuery
import NexaStorage
import NexaSystem
import NexaText
import NexaWire

/// A search, and how its results are encoded: as the elements of a response, which are the same in
/// both dialects, or as the rows of a pipeline.
struct SearchResults {
    let search: any RankedSearch
    /// `search`, if it is hybrid.
    var hybrid: HybridSearch?
    var highlighter: (query: TextQuery, options: TextHighlight.Options)?
    var projection: Projection?
    var shape: DocumentShape = []

    /// Appends `{id, score, text?, vector?, document, highlights?}`.
    func appendResult(at index: Int, to output: OutputBytes) throws(DocumentError) {
        let document: DocumentView = search.document(at: index)
        output.writeMapHeader(3 + (hybrid == nil ? 0 : 2) + (highlighter == nil ? 0 : 1))
        output.writeString("id")
        output.writeID(key: document.key)
        output.writeString("score")
        output.writeDouble(search.score(at: index))
        appendRankings(at: index, to: output)
        output.writeString("document")
        if let projection {
            try projection.append(document, to: output, shape: shape)
        } else {
            document.append(to: output, shape: shape)
        }
        appendHighlights("highlights", of: document, to: output)
    }

    /// Appends the stored fields of a result, then `_score`, `_rankings?` and `_highlights?`, which
    /// replace stored fields of those names.
    func appendRow(at index: Int, to output: OutputBytes) {
        let document: DocumentView = search.document(at: index)
        guard var walk = FieldWalk(document.bytes) else { return output.append(document.bytes) }
        var count: Int = 1 + (hybrid == nil ? 0 : 1) + (highlighter == nil ? 0 : 1)
        let header = MapHeaderMark(output, countMax: walk.fieldCount + count)
        while walk.next() {
            let isReplaced: Bool =
                walk.isNamed("_score") || (hybrid != nil && walk.isNamed("_rankings"))
                || (highlighter != nil && walk.isNamed("_highlights"))
            guard !isReplaced else { continue }
            output.append(walk.entry)
            count += 1
        }
        output.writeString("_score")
        output.writeDouble(search.score(at: index))
        if hybrid != nil {
            output.writeString("_rankings")
            output.writeMapHeader(2)
            appendRankings(at: index, to: output)
        }
        appendHighlights("_highlights", of: document, to: output)
        header.patch(output, count: count)
    }

    private func appendRankings(at index: Int, to output: OutputBytes) {
        guard let hybrid else { return }
        func append(_ name: StaticString, _ place: Int?, in search: some RankedSearch) {
            output.writeString(name)
            guard let place else { return output.writeNil() }
            output.writeMapHeader(2)
            output.writeString("rank")
            output.writeInt(place + 1)
            output.writeString("score")
            output.writeDouble(search.score(at: place))
        }
        append("text", hybrid.results[index].textIndex, in: hybrid.text)
        append("vector", hybrid.results[index].vectorIndex, in: hybrid.vector)
    }

    private func appendHighlights(_ name: StaticString, of document: DocumentView, to output: OutputBytes) {
        guard let (query, options) = highlighter else { return }
        let highlights: [MessagePackValue] = query.highlights(in: document.bytes, options: options).map { highlight in
            let ranges: [MessagePackValue] = highlight.matches.map { [.int(Int64($0.lowerBound)), .int(Int64($0.upperBound))] }
            return ["field": .string(highlight.path), "text": .string(highlight.text), "ranges": .array(ranges)]
        }
        output.writeString(name)
        MessagePackValue.array(highlights).encode(into: output)
    }
}

/// A search in the work pool. It encodes its results in steps too, because highlights analyze every
/// returned document. Confined to one thread at a time.
package final class SearchResponse {
    let results: SearchResults
    /// The elements of the result array.
    let encoded = OutputBytes(capacity: 4 << 10)
    private let byteCountMax: Int
    private let deadline: UInt64?
    private var memory: MemoryReservation
    /// Nil while it searches.
    private var encodedCount: Int?

    init(_ results: SearchResults, byteCountMax: Int, deadline: UInt64?, _ context: WorkContext) {
        self.results = results
        self.byteCountMax = byteCountMax
        self.deadline = deadline
        memory = MemoryReservation(context, for: "The result")
    }

    func step(budget: StepBudget) throws(DocumentError) -> StepOutcome {
        let clock = StepClock(budget, deadline: deadline)
        if encodedCount == nil {
            guard try results.search.checkedStep(budget: budget) == .done else { return .paused }
            encodedCount = 0
        }
        while let index: Int = encodedCount, index < results.search.resultCount {
            try results.appendResult(at: index, to: encoded)
            encodedCount = index + 1
            guard encoded.byteCount <= byteCountMax else { throw DocumentError.resultTooLarge(byteCountMax) }
            // The results exist twice while they are copied to the response.
            try memory.grow(to: 2 * encoded.byteCount)
            if try clock.look(memory.context) { return .paused }
        }
        return .done
    }
}

/// The results of a search as the input of a pipeline.
final class SearchRows: PipelineInput {
    private let results: SearchResults
    private let row = OutputBytes()
    private var nextIndex: Int = 0

    init(_ results: SearchResults) { self.results = results }

    var lsn: LSN { results.search.lsn }
    var examinedCount: Int { results.search.examinedCount }

    func step(budget: StepBudget) throws(DocumentError) -> StepOutcome { try results.search.checkedStep(budget: budget) }

    func nextRow() -> DocumentView? {
        guard nextIndex < results.search.resultCount else { return nil }
        defer { nextIndex += 1 }
        row.removeAll()
        results.appendRow(at: nextIndex, to: row)
        let document: DocumentView = results.search.document(at: nextIndex)
        return DocumentView(key: document.key, bytes: row.bytes, flags: document.flags, revision: document.revision)
    }
}
