import CSupport
import NexaDocumentModel
import NexaDocuments
import NexaQuery
import NexaStorage
import NexaWire

/// Approximate nearest neighbour search in an IVF index, one query vector at a time:
///
///     rank partitions ──► scan partitions ──► rescore ──► `StoppingRule` ──► done
///                               ▲                            │      │
///                               └──────── next round ────────┘      └─ too few matches ─► exact search
///
/// Distances are estimated as in RaBitQ (Gao and Long, 2024), from quantised residuals of randomly
/// rotated vectors, with an error bound. Candidates are then rescored from their documents, nearest
/// first and at one snapshot. Without a filter the estimates tell the distance of the k-th result,
/// and one round is usually enough. With a filter only rescoring tells it, so rounds grow
/// geometrically.
///
/// Invariant: the partitions read and the matches fetched depend only on the matches. They are the
/// same whether documents or `FilterKeys` exclude the others, a choice that may differ between
/// nodes. Confined to one thread at a time.
final class VectorIndexSearch {
    enum Outcome {
        case done, paused
        /// An exact search of `unfinished` is cheaper, or the only option.
        case leftToScan(VectorSearchChoice.Reason)
    }

    private enum Phase { case start, partitions, documents }

    /// The work done for the current target.
    private struct Progress {
        /// `documents.matchedCount` at its start.
        var matchedStart: Int = 0
        /// The partitions read so far, and the most to read before rescoring.
        var depth: Int = 0
        var roundEnd: Int = 0
        var hasReadOutside: Bool = false
    }

    /// The factor by which the depth grows in a round with a filter.
    private static let roundGrowth: Int = 3
    /// With a filter, rescoring runs after about this many vectors, which bounds the candidates'
    /// memory.
    private static let roundVectorCount: Int = 200_000

    private let table: CentroidTable
    private let metric: VectorMetric
    private let choice: VectorSearchChoice
    private let targets: [VectorTarget]
    private let isWhole: Bool
    private let keys: FilterKeys?
    private let partitions: PartitionReader
    let documents: CandidateDocuments
    /// The number of candidates to keep if all of them match.
    private let candidateCount: Int
    /// The calibrated fixed depth, and the depth below which the rule is not consulted.
    private let depthExpected: Int
    private let depthMin: Int
    /// Nil: the search stops at `depthMin` if it has enough results.
    private let rule: StoppingRule?

    private var phase: Phase = .start
    private var target: Int = 0
    /// Vectors for which the partitions cannot be ranked.
    private var odd: [VectorTarget] = []
    private let query = PreparedVector()
    private var ranking = PartitionRanking()
    private var own = Progress()

    var entryCount: Int { keys?.entryCount ?? 0 }
    var isFilterSummarised: Bool { choice.summarisedCount != nil }
    var partitionCount: Int { partitions.partitionCount }
    var vectorCount: Int { partitions.scanner.vectorCount }
    /// The number of partitions in the index.
    var partitionsTotal: Int { table.partitionCount }

    init(
        _ source: VectorSource, _ plan: VectorSearchPlan, _ found: VectorSearchPlan.FoundIndex, _ keys: FilterKeys?,
        _ targets: [VectorTarget], _ effort: SearchEffort
    ) {
        self.keys = keys
        self.targets = targets
        choice = plan.choice
        isWhole = source.isWhole
        table = found.table
        metric = found.index.definition.metric
        candidateCount = found.index.definition.precision == .binary ? 10 * choice.wantedCount + 100 : 2 * choice.wantedCount + 20
        // Deletions move the nearest vectors farther away.
        let thinning: Double = max(1, Double(table.trainedCount) / Double(max(1, choice.documentCount)))
        depthExpected = table.header.depths.depth(
            effort, wanted: Double(choice.wantedCount) * thinning, vectorCount: table.trainedCount,
            partitionCount: table.partitionCount)
        if case .percentage = effort {
            (depthMin, rule) = (depthExpected, nil)
        } else if let rules: StoppingRules = table.header.rules {
            (depthMin, rule) = (effort.depthMin(expecting: depthExpected), rules.rules[effort.level])
        } else {
            // Uncalibrated until the index is retrained: a reach that errs towards reading more.
            (depthMin, rule) = (depthExpected, StoppingRule(exponent: 6, reach: 4 * Float(depthExpected)))
        }
        let keyShare: Double =
            Double(choice.summarisedCount ?? choice.filteredCount ?? choice.documentCount) / Double(max(1, choice.documentCount))
        partitions = PartitionReader(
            found, source.reader, at: source.snapshot.lsn, plan.caches?.partitions,
            PartitionScanner(table, keys, keyShare: keyShare, effort))
        documents = CandidateDocuments(source, plan.caches?.rows)
    }

    /// The vectors whose results are not complete.
    var unfinished: [VectorTarget] { odd + targets[target...] }

    /// The estimated bytes scanned and documents read per query vector; nil if the filter's
    /// selectivity is unknown.
    var expectedWork: (codeByteCount: Int, documentCount: Int)? {
        let byteCount: Int = vectorCount(in: depthExpected) * table.codeByteCount / (table.hasSketches ? 3 : 1)
        if isWhole { return (byteCount, candidateCount) }
        return choice.filterCost.map { (2 * byteCount, $0) }
    }

    func step(_ clock: inout StepClock, _ context: WorkContext) throws(DocumentError) -> Outcome {
        defer {
            partitions.park()
            documents.park()
        }
        if let keys {
            guard try keys.read(&clock, context) else { return .paused }
            if !isFilterSummarised, keys.entryCount <= choice.narrowCountMax { return .leftToScan(.narrowFilter) }
        }
        while target < targets.count {
            switch phase {
            case .start: begin(targets[target])
            case .partitions:
                guard try readPartitions(&clock, context) else { return .paused }
                documents.order()
                phase = .documents
            case .documents:
                guard try lookUp(targets[target], &clock, context) else { return .paused }
                guard try goOn(targets[target]) else { return .leftToScan(.rareMatches) }
            }
        }
        return odd.isEmpty ? .done : .leftToScan(.oddVector)
    }

    private func begin(_ target: VectorTarget) {
        guard table.prepareQuery(target.query.floats, into: query) else {
            odd.append(target)
            self.target += 1
            return
        }
        ranking.rank(table, query)
        partitions.scanner.begin(query: query.rotated)
        own = Progress(matchedStart: documents.matchedCount)
        beginRound(target)
    }

    // MARK: Partitions

    /// The mean number of vectors in `depth` partitions.
    private func vectorCount(in depth: Int) -> Int {
        depth * min(table.trainedCount, choice.documentCount) / table.partitionCount
    }

    /// Starts a round: scanning partitions, then rescoring.
    private func beginRound(_ target: VectorTarget) {
        phase = .partitions
        guard !isWhole else {
            own.roundEnd = .max
            let nearestCount: Int? = own.depth == 0 ? target.offerCountMax : nil
            return documents.candidates.begin(limit: limit(of: target), countMax: candidateCount, nearestCount: nearestCount)
        }
        let wanted: Int = max(Self.roundGrowth * own.depth, rule == nil ? min(depthMin, 16) : depthMin)
        own.roundEnd = min(wanted, own.depth + max(1, Self.roundVectorCount * table.partitionCount / max(1, table.trainedCount)))
        documents.candidates.begin(limit: limit(of: target))
    }

    /// Whether the next partition may hold a vector within the squared distance of the k-th result.
    @inline(__always)
    private func needsPartition(within distance: Float) -> Bool {
        guard let next = ranking.partition(at: own.depth) else { return false }
        if own.depth < depthMin || distance == .infinity { return true }
        return rule?.reads(rank: own.depth + 1, centroidDistance: next.distance, resultDistance: distance) ?? false
    }

    /// Returns false if the step's time budget is spent.
    private func readPartitions(_ clock: inout StepClock, _ context: WorkContext) throws(DocumentError) -> Bool {
        while own.depth < own.roundEnd, needsPartition(within: documents.candidates.resultDistance),
            let place: Int = ranking.partition(at: own.depth)?.place
        {
            own.depth += 1
            if let later = ranking.partition(at: own.depth + 1) { partitions.expect(later.place) }
            let byteCount: Int = try partitions.read(place, next: ranking.partition(at: own.depth)?.place, &documents.candidates)
            if try clock.isTimeUp(after: byteCount, context) { return false }
        }
        return true
    }

    /// Decides what follows a round of rescoring. Returns false if an exact search is cheaper than
    /// continuing.
    private func goOn(_ target: VectorTarget) throws(DocumentError) -> Bool {
        let limit: Float = limit(of: target)
        if !own.hasReadOutside, needsPartition(within: limit) {
            // Without a limit every match in the partitions was looked up.
            let matchedCount: Int = documents.matchedCount - own.matchedStart
            if !isWhole, limit == .infinity, choice.isRare(matchedCount: matchedCount, among: vectorCount(in: own.depth)) {
                return false
            }
            beginRound(target)
        } else if !own.hasReadOutside, metric != .cosine || target.scoreNeeded <= 0 {
            // Zero vectors have cosine 0 with every vector.
            own.hasReadOutside = true
            documents.candidates.begin(limit: .infinity)
            _ = try partitions.read(table.partitionCount, next: nil, &documents.candidates)
            documents.order()
        } else {
            self.target += 1
            phase = .start
        }
        return true
    }

    // MARK: Documents

    /// The squared distance beyond which no document can be a result.
    private func limit(of target: VectorTarget) -> Float {
        let score = target.scoreNeeded
        guard score > -.infinity else { return .infinity }
        switch metric {
        case .cosine: return Float(2 - 2 * score)
        case .l2: return Float(score * score)
        case .dot:
            let (norm, factor) = (Double(table.header.norm), query.factor)
            return Float(norm * norm + factor * factor * target.query.squaredLength - 2 * factor * score)
        }
    }

    /// Rescores candidates, nearest first, until the remaining bounds exceed the limit. Returns
    /// false if the step's time budget is spent.
    private func lookUp(_ target: VectorTarget, _ clock: inout StepClock, _ context: WorkContext) throws(DocumentError)
        -> Bool
    {
        var limit = limit(of: target)
        while let key = documents.first(upTo: limit) {
            switch try documents.judge(key, &clock, context) {
            case .paused: return false
            case .noMatch: break
            case .match(let document, let vector):
                try target.offer(document, vector)
                limit = self.limit(of: target)
            }
            documents.pass()
            if try clock.isTimeUp(after: documents.lastByteCount, context) { return false }
        }
        return true
    }
}
