import NexaDocumentModel
import NexaWire

/// Drops rows before a run of joins if a later one has no match for them: a semi-join filter, as in
/// lookahead information passing (Zhu et al., VLDB 2017).
///
///     rows ─► filter ─► join ─► join ─► join
///               └─── probes the table of ─┘
///
/// That has the effect of running the most selective join first, but keeps the order of the rows.
/// The choice needs no statistics: from time to time a few rows probe all tables that exist by then.
final class JoinFilterStage: Stage {
    private static var period: Int { 4096 }
    private static var sampleCount: Int { 128 }
    /// Each is probed for a sample, so they bound its cost.
    private static var joinCountMax: Int { 16 }

    /// The inner joins whose key is a field of this stage's rows.
    private let joins: [LookupStage]
    private let first: LookupStage
    /// For each of `joins`, the rows of the current sample that it may keep.
    private var keptCounts: [Int]
    private var rowCount = 0
    /// One of `joins`.
    private var chosen: Unmanaged<LookupStage>?

    /// Nil unless `stages` begin with a join, and an inner join on an unchanged field follows.
    init?(before stages: ArraySlice<Stage>, _ work: WorkClock) {
        guard let first = stages.first as? LookupStage else { return nil }
        var (joins, written) = ([LookupStage](), Set<ArraySlice<UInt8>>())
        for place in stages.indices.prefix(3 * Self.joinCountMax) where joins.count < Self.joinCountMax {
            if let join = stages[place] as? LookupStage {
                let unwind = stages.dropFirst(place + 1 - stages.startIndex).first as? UnwindStage
                if unwind?.options.path == join.target.path, unwind?.options.keepsEmpty == false,
                    !written.contains(join.localName[...])
                {
                    joins.append(join)
                }
                written.insert(join.target.path[0])
            } else if let unwind = stages[place] as? UnwindStage, unwind.options.index == nil {
                written.insert(unwind.options.path[0])
            } else if !(stages[place] is MatchStage) {
                break
            }
        }
        guard joins.contains(where: { $0 !== first }) else { return nil }
        (self.joins, self.first, keptCounts) = (joins, first, joins.map { _ in 0 })
        super.init(work)
    }

    override var isStateless: Bool { true }

    override func take(_ row: ValueBytes) throws(DocumentError) -> Flow {
        rowCount &+= 1
        if rowCount % Self.period >= Self.period - Self.sampleCount { sample(row) }
        return chosen?._withUnsafeGuaranteedRef { $0.mayMatch(row) } ?? true ? try pass(row) : .more
    }

    @inline(never)
    private func sample(_ row: ValueBytes) {
        for place in joins.indices where joins[place].mayMatch(row) { keptCounts[place] += 1 }
        guard rowCount % Self.period == Self.period - 1 else { return }
        // A row that is kept probes the table twice.
        let countMax = (joins[0] === first ? keptCounts[0] : Self.sampleCount) / 2
        let best = joins.indices.min { keptCounts[$0] < keptCounts[$1] }!
        chosen = keptCounts[best] < countMax ? .passUnretained(joins[best]) : nil
        keptCounts = joins.map { _ in 0 }
    }
}
