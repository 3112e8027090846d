/// The round-trip time to a node, as an exponentially weighted moving average: each measurement has a weight of a fifth.
package struct LatencyAverage: Sendable {
    package private(set) var nanoseconds: Double?

    package init() {}

    package mutating func add(nanoseconds measured: UInt64) {
        nanoseconds = nanoseconds.map { $0 * 0.8 + Double(measured) * 0.2 } ?? Double(measured)
    }
}
