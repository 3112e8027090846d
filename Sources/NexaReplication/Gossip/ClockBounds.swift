// The wall-clock times that the other voters allow a node to use.
//
// Each voter's clock is known as an interval, by Cristian's algorithm, and as an offset from the
// local monotonic clock. So a jump of the local wall clock is contradicted at once, before any new
// measurement. Clamping the local clock to the bounds yields the median of all clocks, which one
// wrong clock cannot move outside the range of the others.

/// Offsets of wall-clock time from the local monotonic clock, in microseconds.
package struct ClockBounds: Equatable, Sendable {
    /// Outside this range a majority contradicts the local clock.
    package var earliest = Int64.min
    package var latest = Int64.max
    /// Half of the voters have not reached a later time, so nothing expires by one. It differs from
    /// `latest` for an even number of clocks: of two that disagree, the earlier one counts.
    package var latestForExpiry = Int64.max

    package init() {}

    /// `peers` are the clocks of the other voters, as far as they are known.
    package init(peers: [ClosedRange<Int64>], tolerance: Microseconds) {
        guard !peers.isEmpty else { return }
        let lower = peers.map { $0.lowerBound - Int64(tolerance) }.sorted(by: >)
        let upper = peers.map { $0.upperBound + Int64(tolerance) }.sorted()
        let majority = (peers.count + 1) / 2 + 1
        latestForExpiry = upper[peers.count / 2]
        guard majority <= peers.count else { return }
        (earliest, latest) = (lower[majority - 1], upper[majority - 1])
    }

    /// The offset for timestamps, given that of the local wall clock.
    package func offset(own: Int64) -> Int64 { min(max(own, earliest), latest) }

    /// The offset by which documents and backups expire.
    package func expiryOffset(own: Int64) -> Int64 { min(max(own, earliest), latestForExpiry) }
}

extension ReplicaNode {
    /// The clocks of the other voters. An old reading is dropped, because clocks drift.
    private var peerClocks: [(name: String, clock: ClosedRange<Int64>)] {
        clusterMembers.compactMap { member in
            guard member.isVoter, let entry = directory[member.id], let clock = entry.report.clock,
                entry.age(at: now) < Self.reportAgeMax
            else { return nil }
            return (member.name, clock)
        }
    }

    package var clockBounds: ClockBounds {
        guard setup.rules.contains(.boundsClock) else { return ClockBounds() }
        return ClockBounds(peers: peerClocks.map(\.clock), tolerance: setup.options.clockTolerance)
    }

    /// How far each of the other voters' clocks is ahead of this node's, at least.
    var clockOffsets: [(name: String, offset: Int64)] {
        guard let own = host.wallClockOffset else { return [] }
        return peerClocks.map { ($0.name, min(max(own, $0.clock.lowerBound), $0.clock.upperBound) - own) }
    }

    /// How far this node's clock is ahead of most other voters; nil if it is within the tolerance.
    var clockSkew: Int64? {
        let offsets = clockOffsets.map(\.offset).sorted { $0.magnitude < $1.magnitude }
        guard !offsets.isEmpty, case let median = offsets[(offsets.count - 1) / 2] else { return nil }
        return median.magnitude > setup.options.clockTolerance ? -median : nil
    }
}
