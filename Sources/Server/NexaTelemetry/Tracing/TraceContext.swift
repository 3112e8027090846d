// The caller's position in a trace, as the `traceparent` of W3C Trace Context carries it:
//
//     00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01
//     0  3                                36               53
//     version, trace id                   parent span id   flags

import NexaSystem

package struct TraceContext: Sendable, Equatable {
    /// The first and last eight bytes of the trace id, big-endian. Not both zero.
    package var traceIDHigh: UInt64
    package var traceIDLow: UInt64
    /// Zero stands for no span: the trace starts at this node.
    package var spanID: UInt64
    package var flags: UInt8

    /// Sampled (bit 0) and random trace id (bit 1). Other flags must not be passed on.
    static let knownFlags: UInt8 = 0x03
    private static let byteCount: Int = 55

    package init(traceIDHigh: UInt64, traceIDLow: UInt64, spanID: UInt64, flags: UInt8) {
        self.traceIDHigh = traceIDHigh
        self.traceIDLow = traceIDLow
        self.spanID = spanID
        self.flags = flags
    }

    /// Nil if the value is malformed; the specification then has the receiver ignore it. A later
    /// version may append fields after a dash. Does not allocate.
    package init?(traceparent text: UnsafeRawBufferPointer) {
        let dash = UInt8(ascii: "-")
        guard text.count >= Self.byteCount, text[2] == dash, text[35] == dash, text[52] == dash,
            let version = Self.hex(text, 0..<2), version != 0xFF,
            text.count == Self.byteCount || (version > 0 && text[Self.byteCount] == dash),
            let high = Self.hex(text, 3..<19), let low = Self.hex(text, 19..<35), high | low != 0,
            let spanID = Self.hex(text, 36..<52), spanID != 0, let flags = Self.hex(text, 53..<55)
        else { return nil }
        self.init(traceIDHigh: high, traceIDLow: low, spanID: spanID, flags: UInt8(flags))
    }

    /// Whether the caller records this trace.
    package var isSampled: Bool { flags & 1 != 0 }

    /// 32 lower-case hexadecimal digits.
    package var traceIDText: String { Hex.string(traceIDHigh) + Hex.string(traceIDLow) }

    /// Only lower-case digits are valid.
    private static func hex(_ text: UnsafeRawBufferPointer, _ range: Range<Int>) -> UInt64? {
        var value: UInt64 = 0
        for index in range {
            let byte: UInt8 = text[index]
            switch byte {
            case UInt8(ascii: "0")...UInt8(ascii: "9"): value = value << 4 | UInt64(byte &- UInt8(ascii: "0"))
            case UInt8(ascii: "a")...UInt8(ascii: "f"): value = value << 4 | UInt64(byte &- UInt8(ascii: "a") &+ 10)
            default: return nil
            }
        }
        return value
    }
}
