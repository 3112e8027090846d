/// The round-trip time to a node. Noise only adds time, so a shorter sample counts in full. A longer
/// one is ignored while requests queue, or one idle node would displace all busy ones.
package struct LatencyAverage: Sendable {
    package private(set) var nanoseconds: Double?
    private var resampleCount = 0

    package init() {}

    package mutating func add(nanoseconds measured: UInt64, inFlight: Int = 0) {
        let sample = Double(measured)
        nanoseconds = nanoseconds.map { min(sample, inFlight > 1 ? $0 : $0 * 0.8 + sample * 0.2) } ?? sample
    }

    /// Whether to measure again soon. The first samples compete with other handshakes, and could
    /// exclude a near node until the next heartbeat.
    package mutating func takeResample(threshold: Duration) -> Bool {
        guard let nanoseconds, nanoseconds > Double(threshold.nanoseconds), resampleCount < 20 else { return false }
        resampleCount += 1
        return true
    }
}
