/// Chooses the connections that are closed when the buffers are full: those whose clients have stalled, the largest first, and
/// no more than the waiting claims need. Times are milliseconds.
///
/// Connections belong to different event loops, so each one reports itself once a period and is compared with the reports of the
/// previous period. Sizes are compared by their power of two, which makes a decision constant in time.

package struct EvictionPolicy: Sendable {
    package static let periodMilliseconds: UInt64 = 250

    private var period: UInt64 = 0
    /// Bytes held by stalled connections, indexed by the leading zeros of each one's size.
    private var current: [Int] = Array(repeating: 0, count: Int.bitWidth + 1)
    private var previous: [Int] = Array(repeating: 0, count: Int.bitWidth + 1)

    package init() {}

    /// `shortage`: by how many bytes the buffers and the waiting claims exceed the capacity.
    package mutating func evicts(_ byteCount: Int, stalled: UInt64, shortage: Int, waiterCount: Int, now: UInt64) -> Bool {
        let grace: UInt64 = waiterCount > 4 ? 1_000 : 2_000
        guard waiterCount > 0, stalled >= grace / 2 else { return false }
        if now / Self.periodMilliseconds > period {
            period = now / Self.periodMilliseconds
            previous = current
            current = Array(repeating: 0, count: current.count)
        }
        let rank: Int = byteCount.leadingZeroBitCount
        current[rank] += byteCount
        return stalled >= grace && previous[..<rank].reduce(0, +) < shortage
    }
}

/// Measures for how long a client has transferred too little to count as progress.
package struct StallMeter: Sendable {
    private static let progressByteCountMin: Int = 256 << 10
    private var mark: (position: Int, time: UInt64)?

    package init() {}

    /// The connection holds nothing that waits for its client.
    package mutating func reset() { mark = nil }

    /// `position` changes by the bytes that the client sends or receives. Returns the milliseconds since the last progress.
    /// Nothing counts as progress while the connection `isInTheWay` of another database.
    package mutating func measure(_ position: Int, at now: UInt64, isInTheWay: Bool = false) -> UInt64 {
        if let mark, isInTheWay || abs(position - mark.position) < Self.progressByteCountMin { return now &- mark.time }
        mark = (position, now)
        return 0
    }
}
