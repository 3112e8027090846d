import NexaDocuments
import NexaStorage
import NexaSystem
import Synchronization

/// Approximate in-memory counts of the vectors and delta entries in each partition, which drive
/// index maintenance. `PartitionSurvey` rebuilds them after a restart or on a new leader.
package final class PartitionSizes: Sendable {
    private struct Cell: ~Copyable {
        let vectorCount = Atomic<Int32>(0)
        let entryCount = Atomic<Int32>(0)
    }

    let options: VectorIndexOptions
    /// By partition index, with `CentroidTable.outside` last.
    nonisolated(unsafe) private let cells: UnsafeMutablePointer<Cell>
    private let cellCount: Int
    private let total = Atomic<Int>(0)
    private let changes = Atomic<Int>(0)
    private let lock = NexaLock()
    /// The indexes of the partitions that are due for a fold. Guarded by `lock`.
    nonisolated(unsafe) private var due: Set<Int> = []
    private let hasDue = Atomic<Bool>(false)

    init(partitionCount: Int, options: VectorIndexOptions) {
        self.options = options
        cellCount = partitionCount + 1
        cells = .allocate(capacity: cellCount)
        for place in 0..<cellCount { (cells + place).initialize(to: Cell()) }
    }

    deinit {
        cells.deinitialize(count: cellCount)
        cells.deallocate()
    }

    /// All vectors of the index.
    package var vectorCount: Int { max(0, total.load(ordering: .relaxed)) }

    /// The delta entries counted so far, folded or not.
    package var changeCount: Int { changes.load(ordering: .relaxed) }

    func vectorCount(at place: Int) -> Int { Int(max(0, cells[place].vectorCount.load(ordering: .relaxed))) }

    package func entryCount(at place: Int) -> Int { Int(max(0, cells[place].entryCount.load(ordering: .relaxed))) }

    /// Adjusts a partition's counts of vectors (possibly downwards) and delta entries.
    package func change(at place: Int, vectors: Int, entries: Int) {
        let count = cells[place].vectorCount.wrappingAdd(Int32(truncatingIfNeeded: vectors), ordering: .relaxed).newValue
        total.wrappingAdd(vectors, ordering: .relaxed)
        guard entries > 0 else { return }
        changes.wrappingAdd(entries, ordering: .relaxed)
        let waiting = cells[place].entryCount.wrappingAdd(Int32(truncatingIfNeeded: entries), ordering: .relaxed).newValue
        noteWhetherDue(place, Int(waiting), Int(count))
    }

    /// Records a fold that left `entryCount` delta entries in the partition.
    package func folded(at place: Int, leaving entryCount: Int) {
        cells[place].entryCount.store(Int32(truncatingIfNeeded: entryCount), ordering: .relaxed)
        noteWhetherDue(place, entryCount, vectorCount(at: place))
    }

    private func noteWhetherDue(_ place: Int, _ entryCount: Int, _ vectorCount: Int) {
        guard entryCount >= options.foldedEntryCount, entryCount >= vectorCount / 4 else { return }
        lock.withLock { _ = due.insert(place) }
        hasDue.store(true, ordering: .releasing)
    }

    /// Dequeues the index of a partition that is due for a fold.
    package func takeDue() -> Int? {
        guard hasDue.load(ordering: .acquiring) else { return nil }
        return lock.withLock {
            let place = due.popFirst()
            if due.isEmpty { hasDue.store(false, ordering: .releasing) }
            return place
        }
    }

    /// The imbalance: thousandths of all vectors that are in `outside` or in partitions of more
    /// than 8 times the mean size.
    package var crowdedShare: Int {
        let all = vectorCount
        guard all > 0 else { return 0 }
        let limit = 8 * (all / cellCount + 1)
        let crowded = (0..<cellCount).reduce(0) { $0 + (vectorCount(at: $1) > limit ? vectorCount(at: $1) : 0) }
        return crowded * 1000 / all
    }

    /// Delta entries that are not yet folded.
    var waitingCount: Int {
        (0..<cellCount).reduce(0) { $0 + entryCount(at: $1) }
    }
}

extension IVFPartitions {
    /// Delta entries that are not yet folded; nil on a node that does not maintain the index.
    package var waitingEntryCount: Int? { sizes?.waitingCount }
}
