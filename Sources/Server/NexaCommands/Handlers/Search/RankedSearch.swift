import NexaDocumentModel
import NexaQuery
import NexaStorage
import NexaSystem
import NexaTextIndex
import NexaVectorIndex

/// A stepwise search at one snapshot. Its results, best first, exist once a step has returned
/// `done` and live as long as the search. Confined to one thread at a time.
package protocol RankedSearch: AnyObject {
    var lsn: LSN { get }
    /// Documents read so far.
    var examinedCount: Int { get }
    var resultCount: Int { get }
    func step(budget: StepBudget) throws(DocumentError) -> StepOutcome
    func score(at index: Int) -> Double
    func document(at index: Int) -> DocumentView
}

extension TextSearch: RankedSearch {
    package var examinedCount: Int { report.documentsRead }
}

extension VectorSearch: RankedSearch {
    package var examinedCount: Int { scoredCount }
    package func score(at index: Int) -> Double { score(at: index, of: 0) }
    package func document(at index: Int) -> DocumentView { document(at: index, of: 0) }
}

/// A text search and a vector search of the same snapshot, and one page of their fused ranking.
package final class HybridSearch: RankedSearch {
    let text: TextSearch
    let vector: VectorSearch
    private let fusion: RankFusion
    private let page: Range<Int>
    private let fieldCheck: VectorFieldCheck?
    private var isTextDone: Bool = false
    private var isVectorDone: Bool = false
    private(set) var results: [RankFusion.Result] = []
    /// Documents in the fused ranking.
    private(set) var fusedCount: Int = 0

    init(text: TextSearch, vector: VectorSearch, _ fusion: RankFusion, page: Range<Int>, fieldCheck: VectorFieldCheck?) {
        precondition(text.lsn == vector.lsn)
        self.text = text
        self.vector = vector
        self.fusion = fusion
        self.page = page
        self.fieldCheck = fieldCheck
    }

    package var lsn: LSN { text.lsn }
    package var examinedCount: Int { text.examinedCount + vector.examinedCount }
    package var resultCount: Int { results.count }

    package func step(budget: StepBudget) throws(DocumentError) -> StepOutcome {
        let start: UInt64 = MonotonicClock.nanoseconds()
        var rest: StepBudget = budget
        if !isTextDone {
            isTextDone = try text.step(budget: budget) == .done
            let elapsed: UInt64 = MonotonicClock.nanoseconds() - start
            guard isTextDone, elapsed < budget.nanoseconds else { return .paused }
            rest.nanoseconds -= elapsed
        }
        let checksField: Bool = fieldCheck != nil && text.resultCount > 0
        if !isVectorDone {
            isVectorDone = try vector.step(budget: rest) == .done
            // The check gets a time slice of its own.
            guard isVectorDone, !checksField || vector.scoredCount > 0 else { return .paused }
        } else if try fieldCheck?.step(budget: budget) == .paused {
            return .paused
        }
        let fused: [RankFusion.Result] = fusion.fuse(text: Self.keys(of: text), vector: Self.keys(of: vector))
        fusedCount = fused.count
        results = Array(fused[page.clamped(to: fused.indices)])
        return .done
    }

    package func score(at index: Int) -> Double { results[index].score }

    package func document(at index: Int) -> DocumentView {
        results[index].textIndex.map(text.document(at:)) ?? vector.document(at: results[index].vectorIndex!)
    }

    private static func keys(of search: some RankedSearch) -> [[UInt8]] {
        (0..<search.resultCount).map { Array(search.document(at: $0).key) }
    }
}
