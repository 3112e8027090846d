import NexaDocumentModel
import NexaWire

/// The rows of the uncorrelated prefix of a `$lookup`'s pipeline that pass the correlated `$match`
/// behind it. Once an outer row has needed the whole prefix, its rows are materialized for a hash
/// join. Until then each outer row runs it, because a `$limit` may need little of it.
final class PrefixJoin: RowSource {
    private let prefix: Subpipeline
    private let scan: InnerScan
    private let match: MatchStage
    private var hash: HashJoin?
    private let maySpill: Bool
    /// It outlives `finish`, because an enclosing `$lookup` will restart the stage.
    private let isRepeated: Bool
    private var hasCompleted = false
    /// Nil: undecided for this outer row.
    private var isProbing: Bool?

    /// `scan` is the input of `prefix`, which is the build side of `hash`.
    init(_ prefix: Subpipeline, _ scan: InnerScan, _ match: MatchStage, _ hash: HashJoin, maySpill: Bool, isRepeated: Bool) {
        (self.prefix, self.scan, self.match, self.hash) = (prefix, scan, match, hash)
        (self.maySpill, self.isRepeated) = (maySpill, isRepeated)
    }

    func feed(to sink: Stage) throws(DocumentError) -> Flow {
        if isProbing == nil {
            if hash?.isBuilt == false, hasCompleted || scan.hasCompleted, try !build() { return .pause }
            isProbing = try hash?.beginProbe() ?? false
        }
        if isProbing == true { return try hash!.feed(to: sink) }
        match.next = sink
        let flow = try prefix.feed(to: match)
        if flow == .more { hasCompleted = true }
        return flow
    }

    /// False: the step's time is up.
    private func build() throws(DocumentError) -> Bool {
        do {
            guard try hash!.build(maySpill: maySpill) else { return false }
        } catch {
            // No outer row may need the row on which the prefix fails.
            guard error.isExpressionFailure else { throw error }
            prefix.restart()
        }
        if !hash!.isBuilt { hash = nil }
        return true
    }

    func restart() {
        if isProbing == true { hash?.restart() } else if isProbing == false { prefix.restart() }
        isProbing = nil
    }

    func park() { prefix.park() }

    func finish() { if !isRepeated { hash = nil } }
}
