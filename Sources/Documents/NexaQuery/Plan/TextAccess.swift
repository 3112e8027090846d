import NexaDocumentModel
import NexaDocuments
import NexaStorage
import NexaText
import NexaTextIndex
import NexaWire

/// The access path of a filter that requires `$text`: the documents whose keys the text index
/// returns.
struct TextAccess {
    let plan: TextPlan

    /// Nil if the request must or can only use another path. Those are all correct, because the
    /// filter can evaluate `$text` on the document.
    init?(
        _ store: DocumentStore, _ collection: Collection, _ filter: CompiledFilter, _ request: MatchRequest, _ snapshot: Snapshot
    ) throws(DocumentError) {
        // A text index lacks a transaction's own writes.
        guard snapshot.transaction == nil, let text: TextCondition = filter.text, text.isRequired,
            let context: WorkContext = request.context,
            let index: TextIndex = collection.textIndex, index.definition.schema == text.query.schema,
            request.hint ?? index.definition.name == index.definition.name
        else { return nil }
        do throws(DocumentError) {
            plan = try TextPlan(text.query, TextSource(store, index, at: snapshot, mayBlock: request.mayBlock), context)
            while try !plan.prepare() {
                guard request.mayBlock else { throw .wouldBlock }
                try context.check()
            }
        } catch {
            // The index is being built, or a prefix covers too many terms.
            guard request.hint == nil, error.code == .noSuchIndex || error.code == .tooLarge else { throw error }
            return nil
        }
    }

    var access: QueryPlan.Access { .textIndex(plan.source.index.definition.name) }
    var rejection: QueryPlan.Rejected { .init(access: access, estimate: plan.matchCountMax) }

    /// The text index's keys within `range`.
    func keys(in range: KeyRange) -> TextKeys {
        // No key has this many bytes 0xFF in a row, so none lies between this one and the lower bound.
        var before: [UInt8] = range.lower ?? []
        if let last: UInt8 = before.popLast(), last > 0 {
            before += [last - 1] + [UInt8](repeating: 0xFF, count: DocumentKey.scratchByteCount)
        }
        return TextKeys(matches: TextMatches(plan, after: before), upper: range.upper)
    }
}

/// Ascending keys from a text index, and the key before which they end.
struct TextKeys {
    let matches: TextMatches
    let upper: [UInt8]?
}

extension TextAccess {
    /// How much more a document costs if `$text` has to be evaluated on it after the fetch.
    private static let analysisFactor = 3.0

    /// Whether the text index costs less than the scan of an ordinary index in `other`. `count`:
    /// the matches that are needed; nil: all.
    func isCheaper(than other: QueryPlan, count: Int?) -> Bool {
        let candidateCount = plan.matchCountMax
        // A plan without an estimate finds a single document.
        var examined = Double(other.estimate ?? 1)
        // An index that has the requested order stops early, while the text's matches must all be
        // sorted.
        if other.order == .index, let count { examined *= min(1, Double(count) / max(1, min(examined, Double(candidateCount)))) }
        return Double(candidateCount) <= examined * Self.analysisFactor
    }
}
