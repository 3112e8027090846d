import CSupport
import NexaStorage
import NexaWire

/// A search by the clusters of a vector index, for one vector after the other:
///
///     rank clusters ──► read clusters ──► look up documents, nearest first ──► done
///                            ▲                        │
///                            └── too few matches ─────┴─► the filter matches too few: all documents are scored instead
///
/// Distances are estimated from codes; scores come from the documents, all at one snapshot. The filter runs on each document that is
/// looked up. Confined to one thread at a time.
final class VectorIndexSearch {
    enum Outcome {
        case done, paused
        /// For `unfinished` a scan of all documents is cheaper, or the only way.
        case leftToScan(VectorSearchChoice.Reason)
    }

    private enum Phase { case start, clusters, documents }

    private struct RankedCluster {
        var cluster: UInt32
        /// The squared distance of its centroid, less a number that is the same for all clusters of a query.
        var distance: Float
    }

    private let filter: CompiledFilter
    private let keys: FilterKeys?
    private let presence: Presence?
    private let snapshot: Snapshot
    private let reader: Reader
    private let table: CentroidTable
    private let metric: VectorMetric
    private let clusters: ClusterReader
    private let vectorReader: VectorReader
    private let choice: VectorSearchChoice
    private let effort: SearchEffort
    private let targets: [VectorTarget]

    private var phase = Phase.start
    private var target = 0
    /// Vectors for which the clusters cannot be ranked.
    private var odd: [VectorTarget] = []
    private let query = PreparedVector()
    private var ranked: ContiguousArray<RankedCluster> = []
    /// The clusters that are read next.
    private var near: ContiguousArray<UInt32> = []
    private var nearPlace = 0
    private var candidates: ClusterCandidates
    /// Clusters that are read before documents are looked up.
    private var depthWanted = 0

    /// The candidates that are looked up next, whose documents were loaded into the processor's cache.
    private var group: ContiguousArray<ClusterCandidates.Candidate> = []
    private var place = 0
    private var progress = FilterProgress()

    /// What was done for the current target.
    private struct Progress {
        /// `clusters.vectorCount` at its start.
        var vectorStart = 0
        /// Clusters that were read.
        var depth = 0
        /// Documents that were looked up, and those of them that match.
        var examined = 0
        var matched = 0
        var hasReadOutside = false
    }

    /// Clusters that are read in the order of their distances.
    private static let orderedClusterCount = 4
    /// If a filter needs more candidates than this, it costs less to keep all than to pick the nearest.
    private static let boundedCountMax = 3_000
    /// Where all are kept, documents are looked up after so many.
    private static let candidateCountMax = 100_000
    /// A document is not looked up if it is too far away even where its estimate is wrong by so many deviations.
    private let deviationFactor: Float
    /// Candidates that are kept where all documents match.
    private let candidateCount: Int

    /// The share of the candidates that is expected to match the filter.
    private var expectedShare: Double
    private var own = Progress()
    /// Documents that were looked up, and matches among them.
    private(set) var scannedCount = 0
    private(set) var matchedCount = 0
    var entryCount: Int { keys?.count ?? 0 }
    var clusterCount: Int { clusters.clusterCount }
    var vectorCount: Int { clusters.vectorCount }

    /// The clusters of the index.
    var clustersThere: Int { table.clusterCount }

    init(
        _ engine: Engine, _ collection: Collection, _ filter: CompiledFilter, _ presence: Presence?, _ snapshot: Snapshot,
        _ vectorReader: VectorReader, _ choice: VectorSearchChoice, _ found: VectorSearchPlan.FoundIndex,
        _ keys: FilterKeys?, _ targets: [VectorTarget], _ effort: SearchEffort, mayBlock: Bool
    ) {
        self.filter = filter
        self.keys = keys
        self.presence = presence
        self.snapshot = snapshot
        self.vectorReader = vectorReader
        self.choice = choice
        self.targets = targets
        self.effort = effort
        let isCoarse = found.index.definition.precision == .binary
        deviationFactor = isCoarse || effort == .thorough ? 2 : 1.5
        candidateCount = isCoarse ? 10 * choice.wantedCount + 100 : 2 * choice.wantedCount + 20
        let estimated = choice.filteredCount.map { Double($0) / Double(choice.documentCount) } ?? 0.25
        expectedShare = keys != nil || filter.matchesEverything ? 1 : min(1, max(estimated, 0.001))
        reader = engine.makeReader(mayBlock: mayBlock)
        table = found.table
        metric = found.index.definition.metric
        clusters = ClusterReader(
            found.table, found.clusters.id, engine.makeReader(mayBlock: mayBlock), at: snapshot.lsn, among: keys)
        candidates = ClusterCandidates(collectionID: collection.id)
    }

    /// The vectors whose results are not complete.
    var unfinished: [VectorTarget] { odd + targets[target...] }

    /// About how many bytes of codes and how many documents are read for one vector; nil: that depends on the filter.
    var expectedWork: (codeByteCount: Int, documentCount: Int)? {
        guard takesAll else { return nil }
        let vectorCount = depth(forNearest: Double(choice.wantedCount)) * table.trainedCount / table.clusterCount
        return (vectorCount * table.codeByteCount, candidateCount)
    }

    /// Every document that is looked up is a match.
    private var takesAll: Bool { filter.matchesEverything && presence == nil }

    func step(_ clock: inout StepClock, _ cancellation: Cancellation) throws(DocumentError) -> Outcome {
        if let keys {
            guard try keys.read(&clock, cancellation) else { return .paused }
            // The estimate that chose this way counts deleted entries, too.
            if choice.isCheaper(keys.count) { return .leftToScan(.narrowFilter) }
        }
        while target < targets.count {
            switch phase {
            case .start:
                if begin(targets[target]) {
                    phase = .clusters
                } else {
                    odd.append(targets[target])
                    target += 1
                }
            case .clusters:
                guard try readClusters(&clock, cancellation) else { return park() }
                candidates.order()
                phase = .documents
            case .documents:
                switch try lookUp(targets[target], &clock, cancellation) {
                case .paused: return park()
                case .leftToScan(let reason): return .leftToScan(reason)
                case .done: break
                }
                if !takesAll, let cut = candidates.cutDistance, cut <= limit(of: targets[target]) {
                    // Fewer documents match than expected, and candidates were left out that may be results.
                    expectedShare = min(expectedShare / 4, Double(own.matched + 1) / Double(own.examined + 1))
                    targets[target].restart()
                    phase = .start
                } else if try wantsMore(targets[target]) {
                    phase = .clusters
                } else {
                    target += 1
                    phase = .start
                }
            }
        }
        _ = park()
        return odd.isEmpty ? .done : .leftToScan(.oddVector)
    }

    private func park() -> Outcome {
        clusters.park()
        reader.release()
        return .paused
    }

    // MARK: Clusters

    /// False: the clusters cannot be ranked for this vector.
    private func begin(_ target: VectorTarget) -> Bool {
        guard table.prepareQuery(target.query.floats, into: query) else { return false }
        ranked.removeAll(keepingCapacity: true)
        table.forEachDistance(query) { ranked.append(RankedCluster(cluster: $0, distance: $1)) }
        ranked.makeHeap { $0.distance < $1.distance }
        near.removeAll(keepingCapacity: true)
        nearPlace = 0
        own = Progress(vectorStart: clusters.vectorCount)
        candidates.removeAll()
        let count = Double(candidateCount) / expectedShare
        candidates.countMax = takesAll || count < Double(Self.boundedCountMax) ? Int(count) : nil
        depthWanted = depth(forNearest: Double(choice.wantedCount))
        return true
    }

    /// How many clusters have to be read to find the nearest `wanted` candidates. The more vectors are deleted or not among
    /// `keys`, the farther away these are.
    private func depth(forNearest wanted: Double) -> Int {
        let thinning = max(1, Double(table.trainedCount) / Double(max(1, min(keys?.count ?? .max, choice.documentCount))))
        return table.header.depths.depth(
            effort, wanted: wanted * thinning, vectorCount: table.trainedCount, clusterCount: table.clusterCount)
    }

    /// The clusters that were read have lost most of their vectors, so the nearest ones may lie far beyond them.
    private var areClustersEmptied: Bool {
        let sizeMean = min(table.trainedCount, choice.documentCount) / table.clusterCount
        return clusters.vectorCount - own.vectorStart < depth(forNearest: Double(choice.wantedCount)) * sizeMean / 2
    }

    /// False: the step's time is up.
    private func readClusters(_ clock: inout StepClock, _ cancellation: Cancellation) throws(DocumentError) -> Bool {
        while own.depth < depthWanted, candidates.countMax != nil || candidates.count < Self.candidateCountMax {
            if nearPlace == near.count { takeNearest() }
            guard nearPlace < near.count else { break }
            let byteCount = try clusters.read(near[nearPlace], query.rotated, &candidates)
            nearPlace += 1
            own.depth += 1
            if try clock.isTimeUp(after: byteCount, cancellation) { return false }
        }
        return true
    }

    /// Takes the clusters that are read next. The nearest ones come first, because they set a limit for the candidates of all others.
    /// These come in the order of their keys, since many are neighbours in the store.
    private func takeNearest() {
        let count = min(depthWanted - own.depth, own.depth == 0 ? Self.orderedClusterCount : 256)
        near.removeAll(keepingCapacity: true)
        nearPlace = 0
        while near.count < count, let next = ranked.popTop(isAbove: { $0.distance < $1.distance }) { near.append(next.cluster) }
        if own.depth > 0 { near.sort() }
    }

    /// Whether documents have to be looked up that were not candidates yet: prepares that.
    private func wantsMore(_ target: VectorTarget) throws(DocumentError) -> Bool {
        if own.depth < table.clusterCount, !own.hasReadOutside {
            var wanted = depthWanted
            if target.scoreNeeded == -.infinity || (own.matched == 0 && own.examined > 0) || areClustersEmptied {
                // Not enough matches, wherever they are.
                wanted = .max
            } else if !takesAll, own.examined > 0 {
                let share = Double(own.matched) / Double(own.examined)
                wanted = depth(forNearest: Double(choice.wantedCount) / share)
            }
            if own.depth < wanted {
                depthWanted = min(wanted, 2 * own.depth + 1)
                let deviationMax = candidates.deviationMax
                candidates.removeAll()
                candidates.distanceMax = limit(of: target) + deviationFactor * deviationMax
                return true
            }
        }
        // Vectors without a direction have the cosine 0 with all others.
        guard !own.hasReadOutside, metric != .cosine || target.scoreNeeded <= 0 else { return false }
        own.hasReadOutside = true
        candidates.removeAll()
        candidates.countMax = nil
        depthWanted = 0
        _ = try clusters.read(CentroidTable.outside, nil, &candidates)
        return candidates.count > 0
    }

    // MARK: Documents

    /// The squared distance beyond which a document cannot be a result any more.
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

    /// Looks up the documents of candidates, nearest first, until the others are too far away.
    private func lookUp(
        _ target: VectorTarget, _ clock: inout StepClock, _ cancellation: Cancellation
    ) throws(DocumentError) -> Outcome {
        var limit = limit(of: target)
        while true {
            if place == group.count {
                if !takesAll, keys == nil, choice.isRare(matchedCount: own.matched, among: own.examined) {
                    return .leftToScan(.rareMatches)
                }
                guard nextGroup(limit) else { return .done }
            }
            let candidate = group[place]
            if candidate.distance - deviationFactor * candidate.deviation > limit {
                place += 1
                continue
            }
            let key = candidates.key(of: candidate)
            let stored: StoredValue?
            do throws(StorageError) {
                stored = try reader.get(key, hash: DocumentWorker.hash(key), at: snapshot.lsn)
            } catch { throw DocumentError(error) }
            var byteCount = 0
            if let stored {
                byteCount = stored.bytes.count
                let documentKey = DocumentWorker.documentKey(key)
                guard let document = DocumentView(key: documentKey, value: stored.bytes, lsn: stored.lsn) else {
                    throw QueryCursor.damage(documentKey)
                }
                guard let isMatch = try progress.judge(document.bytes, by: filter, &clock, cancellation) else { return .paused }
                own.examined += 1
                scannedCount += 1
                if isMatch, presence?.includes(document.bytes) ?? true, let vector = vectorReader.vector(of: document) {
                    own.matched += 1
                    matchedCount += 1
                    try target.offer(document, vector)
                    limit = self.limit(of: target)
                }
            }
            place += 1
            if try clock.isTimeUp(after: byteCount, cancellation) { return .paused }
        }
    }

    /// Takes the next candidates that are near enough, and loads their documents into the processor's cache. False: there are none.
    private func nextGroup(_ limit: Float) -> Bool {
        group.removeAll(keepingCapacity: true)
        place = 0
        while group.count < DocumentWorker.prefetchCountMax, let candidate = candidates.next() {
            if candidate.distance - deviationFactor * candidates.deviationMax > limit { break }
            group.append(candidate)
        }
        if group.isEmpty { return false }
        reader.prefetch(group.count) { candidates.key(of: group[$0]) }
        return true
    }
}
