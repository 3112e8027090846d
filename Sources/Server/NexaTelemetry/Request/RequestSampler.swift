/// Picks the requests of one event loop that are timed or traced. Any other request costs two
/// decrements and a branch. The intervals are random, so periodic workloads do not bias the sample.
package struct RequestSampler {
    package struct Sample: OptionSet, Sendable {
        package let rawValue: UInt8
        package init(rawValue: UInt8) { self.rawValue = rawValue }

        package static var timed: Sample { Sample(rawValue: 1) }
        package static var traced: Sample { Sample(rawValue: 2) }
    }

    /// One request in this many is timed, on average.
    package static var timingWeight: Int { 64 }

    private var untilTimed: Int
    private var untilTraced: Int
    private let traceInterval: () -> Int
    /// Xorshift64 (Marsaglia); the system's generator would cost a system call.
    private var state: UInt64

    /// `traceInterval` returns the number of requests to skip before the next traced one.
    package init(seed: UInt64, traceInterval: @escaping () -> Int) {
        self.traceInterval = traceInterval
        state = seed | 1
        untilTimed = Int(seed % UInt64(Self.timingWeight))
        untilTraced = traceInterval()
    }

    @inline(__always)
    package mutating func next() -> Sample {
        untilTimed &-= 1
        untilTraced &-= 1
        return untilTimed | untilTraced < 0 ? draw() : Sample(rawValue: 0)
    }

    @inline(never)
    package mutating func draw() -> Sample {
        var sample: Sample = []
        if untilTimed < 0 {
            state ^= state << 13
            state ^= state >> 7
            state ^= state << 17
            untilTimed = Int(state % UInt64(2 * Self.timingWeight - 1))
            sample.insert(.timed)
        }
        if untilTraced < 0 {
            untilTraced = traceInterval()
            sample.insert(.traced)
        }
        return sample
    }
}
