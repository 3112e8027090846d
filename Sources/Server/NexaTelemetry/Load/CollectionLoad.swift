import NexaSystem

/// The counters of one collection since the node started.
package struct LoadCounts: Equatable, Sendable {
    var cells: SIMD8<UInt64> = .zero

    package subscript(cell: LoadCell) -> UInt64 { cells[cell.rawValue] }

    /// The sums of the counts that have the same key, the busiest first.
    package static func sums<Key: Hashable & Comparable>(_ counts: [(Key, LoadCounts)]) -> [(key: Key, value: LoadCounts)] {
        Dictionary(counts) { LoadCounts(cells: $0.cells &+ $1.cells) }
            .sorted { ($0.value[.busyNanoseconds], $1.key) > ($1.value[.busyNanoseconds], $0.key) }
    }
}

/// The node's request counters by collection: the sum of each thread's `LoadMeter` and of what the
/// meters have evicted. Memory is proportional to the number of existing collections.
package final class CollectionLoad: Sendable {
    private let exists: @Sendable (UInt32) -> Bool
    private let lock = NexaLock()
    // Guarded by `lock`.
    nonisolated(unsafe) private var meters: [LoadMeter] = []
    nonisolated(unsafe) private var evicted: [UInt32: LoadCounts] = [:]
    /// Dropped collections are forgotten when `evicted` reaches this size, which then doubles.
    nonisolated(unsafe) private var sweepCount: Int = 1_024

    /// `exists` tells whether a collection id is still in use.
    package init(exists: @escaping @Sendable (UInt32) -> Bool) { self.exists = exists }

    /// `slotCount` is a power of two. The meter must not outlive this object.
    package func makeMeter(slotCount: Int) -> LoadMeter {
        let meter = LoadMeter(self, slotCount: slotCount)
        lock.withLock { meters.append(meter) }
        return meter
    }

    /// By collection id; may include dropped collections.
    package var counts: [UInt32: LoadCounts] {
        lock.withLock { meters.reduce(into: evicted) { $1.add(to: &$0) } }
    }

    func update(_ change: (inout [UInt32: LoadCounts]) -> Void) {
        lock.withLock {
            change(&evicted)
            guard evicted.count >= sweepCount else { return }
            evicted = evicted.filter { exists($0.key) }
            sweepCount = max(1_024, 2 * evicted.count)
        }
    }
}
