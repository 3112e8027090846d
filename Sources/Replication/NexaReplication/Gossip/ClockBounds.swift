// The wall-clock times that the other voters allow a node to use.
//
// Each voter's clock is known as an interval, by Cristian's algorithm, and as an offset from the
// local monotonic clock. So a jump of the local wall clock is contradicted at once, before any new
// measurement. Clamping the local clock to the bounds yields the median of all clocks, which one
// wrong clock cannot move outside the range of the others.
//
// An even number of clocks has two medians. The time on which the clocks last agreed then counts as
// one more. If there is none, data is stamped by the later median and expires by the earlier one,
// so that it outlives its TTL whichever is right.

/// Offsets of wall-clock time from the local monotonic clock, in microseconds.
package struct ClockBounds: Equatable, Sendable {
    /// The lower and upper limits of the local clock, for timestamps and for expiry.
    package var earliest = Int64.min
    package var latest = Int64.max
    package var earliestForExpiry = Int64.min
    package var latestForExpiry = Int64.max

    /// How much the limits allow beyond the other clocks.
    package var tolerance: Int64 = 0

    package init() {}

    /// `peers` are the clocks of the other voters, as far as they are known.
    package init(peers: [ClosedRange<Int64>], lastAgreed: Int64? = nil, tolerance: Microseconds) {
        self.tolerance = Int64(tolerance)
        var others = peers
        if others.count % 2 == 1, let lastAgreed { others.append(lastAgreed...lastAgreed) }
        // The local clock is the median of rank k while it lies between the others of rank k - 1 and k.
        let lower = [.min] + others.map { $0.lowerBound - Int64(tolerance) }.sorted()
        let upper = others.map { $0.upperBound + Int64(tolerance) }.sorted() + [.max]
        let (earlier, later) = (others.count / 2, (others.count + 1) / 2)
        (earliest, latest) = (lower[later], upper[later])
        (earliestForExpiry, latestForExpiry) = (lower[earlier], upper[earlier])
    }

    /// The offset for timestamps, given that of the local wall clock.
    package func offset(own: Int64) -> Int64 { offset(own, earliest, latest) }

    /// The offset by which documents and backups expire.
    package func expiryOffset(own: Int64) -> Int64 { offset(own, earliestForExpiry, latestForExpiry) }

    /// A clock beyond a limit is replaced by the median, so the tolerance is not added to its
    /// error.
    private func offset(_ own: Int64, _ earliest: Int64, _ latest: Int64) -> Int64 {
        own < earliest ? earliest + tolerance : own > latest ? latest - tolerance : own
    }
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
        return ClockBounds(peers: peerClocks.map(\.clock), lastAgreed: lastAgreedClock, tolerance: setup.options.clockTolerance)
    }

    mutating func noteClockIfAgreed() {
        if !clockOffsets.isEmpty, clockSkew == nil { lastAgreedClock = host.wallClockOffset }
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
