import Synchronization

/// SplitMix64 (Steele, Lea and Flood, 2014) with an atomic state, for ids and sampling on any
/// thread. The system's generator would cost a system call per span.
final class RandomBits: Sendable {
    private let state: Atomic<UInt64> = Atomic(UInt64.random(in: .min ... .max))

    /// Never zero, which is not a valid id.
    func next() -> UInt64 {
        var bits: UInt64 = state.wrappingAdd(0x9E37_79B9_7F4A_7C15, ordering: .relaxed).newValue
        bits = (bits ^ bits >> 30) &* 0xBF58_476D_1CE4_E5B9
        bits = (bits ^ bits >> 27) &* 0x94D0_49BB_1331_11EB
        return max(1, bits ^ bits >> 31)
    }

    /// Uniform in (0, 1].
    func fraction() -> Double { Double(next() >> 11 + 1) * 0x1p-53 }

    /// The context of a new, sampled trace, which has no parent span.
    func newTrace() -> TraceContext {
        TraceContext(traceIDHigh: next(), traceIDLow: next(), spanID: 0, flags: TraceContext.knownFlags)
    }
}
