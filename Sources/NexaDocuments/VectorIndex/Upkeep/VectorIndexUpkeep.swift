import NexaStorage
import NexaWire

/// All background work on one vector index, in small steps: training, building, counting and folding. Only the node that leads does it.
/// Confined to one thread.
///
///     enough vectors ──► training ──► `next` ──► build ──► count ──► `current` ──► folding ──► training again after many changes
///
/// Everything that a later run needs is in the store. So after an error, which may mean that the node leads no longer, a new object goes
/// on with the work.
package final class VectorIndexUpkeep {
    package enum Activity: Sendable {
        case none, training, folding
        /// Documents that this build has passed.
        case building(documentCount: Int)
    }

    /// After a search for vectors that found too few, the next one waits for this, and for a hundred times as long as the search took,
    /// unless enough documents come before that.
    private static let retryNanoseconds: UInt64 = 60_000_000_000

    package private(set) var activity = Activity.none
    package let index: VectorIndex
    private let store: DocumentStore
    private let collection: Collection
    private var training: (work: ClusterTraining, begin: UInt64)?
    private var build: ClusterBuild?
    private var survey: (work: ClusterSurvey, clusters: VectorClusters)?
    private var fold: ClusterFold?
    private var rebuild = RebuildPolicy()
    private var folded: VectorClusters?
    /// The clusters whose `ClusterSizes` are right: those of an earlier leadership of this node are not.
    private var countedID: UInt32 = 0

    package init(_ store: DocumentStore, _ collection: Collection, _ index: VectorIndex) {
        self.store = store
        self.collection = collection
        self.index = index
    }

    /// Does the next piece of work; true when there is none at the moment. `mayTrain`: a training may begin.
    package func step(mayTrain: Bool = true) throws(DocumentError) -> Bool {
        activity = .none
        guard !collection.isDropped, collection.vectorIndexes.contains(where: { $0 === index }) else { return true }
        if let survey {
            if try survey.work.step() {
                self.survey = nil
                rebuild = RebuildPolicy()
                countedID = survey.clusters.id
                if survey.clusters === index.next { try store.catalog.finishClusters(survey.clusters, of: index) }
            }
            return false
        }
        if let current = index.current {
            guard countedID == current.id, let sizes = current.sizes else {
                survey = (try ClusterSurvey(store, current), current)
                return false
            }
            if let place = sizes.takeDue() {
                activity = .folding
                try foldCluster(at: place, of: current, sizes)
                return false
            }
        }
        if let next = index.next {
            try buildClusters(next)
            return false
        }
        if let training {
            activity = .training
            if try training.work.step() { try finish(training.work, since: training.begin) }
            return false
        }
        guard mayTrain, let documentCount = wantedTraining() else { return true }
        training = (
            ClusterTraining(
                store, collection, index.definition, documentCount: documentCount,
                seed: store.vectorOptions.seed ?? .random(in: 0 ... .max)), MonotonicClock.nanoseconds()
        )
        return false
    }

    private func foldCluster(at place: Int, of clusters: VectorClusters, _ sizes: ClusterSizes) throws(DocumentError) {
        if fold == nil || folded !== clusters {
            fold = try ClusterFold(store, collection, index, clusters)
            folded = clusters
        }
        let table = try clusters.centroids(store.engine.makeReader())
        let cluster = place == table.clusterCount ? CentroidTable.outside : table.cluster(at: place)
        sizes.folded(at: place, leaving: try fold!.fold(cluster))
    }

    private func buildClusters(_ next: VectorClusters) throws(DocumentError) {
        let build: ClusterBuild
        if let known = self.build, known.clusters === next {
            build = known
        } else {
            build = try ClusterBuild(store, collection, index, next)
            self.build = build
        }
        activity = .building(documentCount: build.documentCount)
        guard try build.step() else { return }
        self.build = nil
        survey = (try ClusterSurvey(store, next), next)
    }

    private func finish(_ work: ClusterTraining, since begin: UInt64) throws(DocumentError) {
        training = nil
        guard work.hasEnoughVectors else {
            let now = MonotonicClock.nanoseconds()
            let missingCount = max(0, store.vectorOptions.vectorCountMin - work.vectorCount)
            index.postpone(
                until: now + max(Self.retryNanoseconds, 100 * (now - begin)),
                documentCount: work.documentCount + max(missingCount, work.documentCount / 10))
            return
        }
        let (header, pages) = work.result()
        _ = try store.catalog.beginClusters(of: index, header, pages: pages, vectorCount: work.vectorCount)
    }

    /// The documents of the collection if it needs (other) clusters; nil: it does not.
    private func wantedTraining() -> Int? {
        guard let documentCount = index.documentsForClusters(store, collection) else { return nil }
        guard let current = index.current, let sizes = current.sizes else { return documentCount }
        // Writes that were refused are counted, too.
        let hasGrown = min(sizes.vectorCount, documentCount) > 2 * current.vectorCount
        // Very many equal vectors stay in one cluster, whatever the centroids are.
        let isCrowded = sizes.crowdedShare > current.crowdedShare + 100
        let hasChanged = rebuild.isDue(
            changeCount: sizes.changeCount, vectorCount: current.vectorCount, now: MonotonicClock.nanoseconds())
        return hasGrown || isCrowded || hasChanged ? documentCount : nil
    }
}
