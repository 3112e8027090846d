import NexaDocumentModel
import NexaQuery
import NexaStorage
import NexaWire

/// Exact (brute-force) search: scores every match of the filter, found by any access path of
/// `MatchScan`.
final class ExactVectorSearch {
    private let matches: MatchScan
    private let reader: VectorReader
    private let targets: [VectorTarget]
    /// The matches that were skipped for an invalid vector, and the id of the first.
    private(set) var invalidCount = 0
    private(set) var firstInvalidID: String?

    init(_ matches: MatchScan, _ reader: VectorReader, _ targets: [VectorTarget]) {
        self.matches = matches
        self.reader = reader
        self.targets = targets
    }

    var plan: QueryPlan { matches.plan }
    var entryCount: Int { matches.entryCount }
    var scannedCount: Int { matches.scannedCount }
    var matchedCount: Int { matches.matchedCount }

    func step(_ clock: inout StepClock, _ context: WorkContext) throws(DocumentError) -> StepOutcome {
        matches.reconsider()
        let outcome = try matches.each(&clock, context) { (document) throws(DocumentError) in
            guard let vector = reader.vector(of: document) else {
                if reader.hasInvalidVector(document) {
                    invalidCount += 1
                    if firstInvalidID == nil { firstInvalidID = document.key.idText }
                }
                return nil
            }
            for target in targets { try target.offer(document, vector) }
            // `clock` counts a document once, however many targets score and copy it.
            if targets.count > 16 { try context.check() }
            return nil
        }
        if outcome == .done { matches.park() }
        return outcome
    }
}
