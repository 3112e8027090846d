import NexaSystem

/// How long committed records have waited for the archive. Pure: the caller reads the clock.
package struct ArchiveLag: Sendable {
    /// Beyond this, every other sample is dropped.
    private static let sampleCountMax: Int = 1_024

    /// When the commit point was first seen at each LSN, oldest first.
    private var samples: [(lsn: LSN, nanoseconds: UInt64)] = []

    package init() {}

    package mutating func observe(committed: LSN, at nanoseconds: UInt64) {
        guard committed > samples.last?.lsn ?? 0 else { return }
        if samples.count == Self.sampleCountMax {
            // A merged sample keeps the earlier time, so the lag is never understated.
            samples = stride(from: 0, to: samples.count, by: 2).map { (samples[$0 + 1].lsn, samples[$0].nanoseconds) }
        }
        samples.append((committed, nanoseconds))
    }

    /// Forgets the records before `next`, except for the newest sample.
    package mutating func advance(to next: LSN) {
        samples.removeFirst(samples.dropLast().prefix { $0.lsn < next }.count)
    }

    /// The age of the record `next`; 0 if it is not committed.
    package func nanoseconds(of next: LSN, now: UInt64) -> UInt64 {
        samples.first { $0.lsn >= next }.map { now - min(now, $0.nanoseconds) } ?? 0
    }
}
