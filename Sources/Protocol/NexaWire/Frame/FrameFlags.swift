// The flag bits of a frame header. Bits 0 to 2 announce a prefix that stands between the header and the payload, in bit order:
//
//     0x0001 REQUEST_ID   u32   the answer carries the same id
//     0x0002 TOKEN        request: nothing; answer: u64 epoch, u64 LSN
//     0x0004 COMPRESSED   u32   raw length; an LZ4 block stands in place of the payload
//     0x0008 MORE         -     another fragment of this message follows
//     0x0010 SLOW_DOWN    -     answers only: the client should send writes more slowly
//     0x0020 SEALED       -     between nodes only: the last 8 bytes of what follows the header are a checksum

/// The 16 flag bits of a frame header.
public struct FrameFlags: OptionSet, Sendable, Hashable {
    public let rawValue: UInt16
    @inlinable public init(rawValue: UInt16) { self.rawValue = rawValue }

    /// No flag. Not the literal `[]`: other modules would build that through generic code, which takes 900 instructions for each
    /// answer.
    @inlinable public static var none: FrameFlags { FrameFlags(rawValue: 0) }
    @inlinable public static var requestID: FrameFlags { FrameFlags(rawValue: 0x0001) }
    @inlinable public static var token: FrameFlags { FrameFlags(rawValue: 0x0002) }
    @inlinable public static var compressed: FrameFlags { FrameFlags(rawValue: 0x0004) }
    @inlinable public static var more: FrameFlags { FrameFlags(rawValue: 0x0008) }
    @inlinable public static var slowDown: FrameFlags { FrameFlags(rawValue: 0x0010) }
    /// Accepted only on connections between nodes that negotiated it.
    @inlinable public static var sealed: FrameFlags { FrameFlags(rawValue: 0x0020) }

    /// These replace the generic functions of `OptionSet`, which other modules would call for each flag.
    @inlinable public var isEmpty: Bool { rawValue == 0 }
    @inlinable public func contains(_ other: FrameFlags) -> Bool { rawValue & other.rawValue == other.rawValue }

    /// Every bit that version 1 of the protocol gives a meaning to.
    public static let known: FrameFlags = [.requestID, .token, .compressed, .more, .slowDown]
    /// The bits that a request may carry on an ordinary connection; compression additionally has to be negotiated.
    public static let request: FrameFlags = [.requestID, .token, .compressed]
}
