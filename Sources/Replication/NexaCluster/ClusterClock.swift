// The wall clock of a node, held within the `ClockBounds` that the replication loop publishes.
// Readers take no lock. A mixture of old and new bounds is harmless, since each is valid by itself.

import NexaDocumentModel
import NexaReplication
import Synchronization

package final class ClusterClock: Sendable {
    private let earliest = Atomic<Int64>(.min)
    private let latest = Atomic<Int64>(.max)
    private let earliestForExpiry = Atomic<Int64>(.min)
    private let latestForExpiry = Atomic<Int64>(.max)
    private let tolerance = Atomic<Int64>(0)

    /// The machine's wall clock minus `BootTime`, in microseconds.
    static func systemOffset() -> Int64 { WallClock.system.microseconds() - Int64(BootTime.microseconds()) }

    package var wallClock: WallClock {
        WallClock(
            microseconds: { [self] in read { $0.offset(own: $1) } },
            expiryMicroseconds: { [self] in read { $0.expiryOffset(own: $1) } })
    }

    func publish(_ bounds: ClockBounds) {
        tolerance.store(bounds.tolerance, ordering: .relaxed)
        earliest.store(bounds.earliest, ordering: .relaxed)
        latest.store(bounds.latest, ordering: .relaxed)
        earliestForExpiry.store(bounds.earliestForExpiry, ordering: .relaxed)
        latestForExpiry.store(bounds.latestForExpiry, ordering: .relaxed)
    }

    @inline(__always)
    private func read(_ clamp: (ClockBounds, Int64) -> Int64) -> Int64 {
        var bounds = ClockBounds()
        bounds.tolerance = tolerance.load(ordering: .relaxed)
        bounds.earliest = earliest.load(ordering: .relaxed)
        bounds.latest = latest.load(ordering: .relaxed)
        bounds.earliestForExpiry = earliestForExpiry.load(ordering: .relaxed)
        bounds.latestForExpiry = latestForExpiry.load(ordering: .relaxed)
        let boot = Int64(BootTime.microseconds())
        return boot + clamp(bounds, WallClock.system.microseconds() - boot)
    }
}
