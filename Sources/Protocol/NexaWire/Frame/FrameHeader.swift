// The 12 bytes in front of every message, big-endian:
//
//     offset  0        4         5      6       8                12
//            | "NEXA" | version | type | flags | payload length |
//            | 4      | u8 = 1  | u8   | u16   | u32            |
//
// The length counts everything after the header: flag prefixes and payload.

/// The fixed head of a NEXA frame.
public struct FrameHeader: Sendable, Equatable {
    @inlinable public static var byteCount: Int { 12 }
    @inlinable public static var magic: UInt32 { 0x4E45_5841 }
    @inlinable public static var currentVersion: UInt8 { 1 }

    public var version: UInt8
    public var type: UInt8
    public var flags: FrameFlags
    public var payloadByteCount: UInt32

    @inlinable
    public init(
        version: UInt8 = FrameHeader.currentVersion, type: UInt8, flags: FrameFlags = [], payloadByteCount: UInt32
    ) {
        self.version = version
        self.type = type
        self.flags = flags
        self.payloadByteCount = payloadByteCount
    }

    /// Reads the header fields from at least 12 bytes; nil when the magic is not "NEXA". Says nothing about version, flags or
    /// length: `FrameParser` judges those.
    public init?(_ bytes: UnsafeRawBufferPointer) {
        precondition(bytes.count >= FrameHeader.byteCount, "a frame header is 12 bytes")
        guard UInt32(bigEndian: bytes.loadUnaligned(fromByteOffset: 0, as: UInt32.self)) == FrameHeader.magic else { return nil }
        version = bytes[4]
        type = bytes[5]
        flags = FrameFlags(rawValue: UInt16(bigEndian: bytes.loadUnaligned(fromByteOffset: 6, as: UInt16.self)))
        payloadByteCount = UInt32(bigEndian: bytes.loadUnaligned(fromByteOffset: 8, as: UInt32.self))
    }

    /// Writes the 12 bytes to `bytes`.
    public func encode(into bytes: UnsafeMutableRawBufferPointer) {
        precondition(bytes.count >= FrameHeader.byteCount, "a frame header is 12 bytes")
        encode(to: bytes.baseAddress!)
    }

    /// Writes the 12 bytes to memory in which the caller guarantees room for them.
    @inlinable @inline(__always)
    public func encode(to bytes: UnsafeMutableRawPointer) {
        let head = UInt64(FrameHeader.magic) << 32 | UInt64(version) << 24 | UInt64(type) << 16 | UInt64(flags.rawValue)
        bytes.storeBytes(of: head.bigEndian, as: UInt64.self)
        bytes.storeBytes(of: payloadByteCount.bigEndian, toByteOffset: 8, as: UInt32.self)
    }
}

/// A position in the history of a store, as the TOKEN flag carries it.
public struct PositionToken: Sendable, Hashable {
    @inlinable public static var byteCount: Int { 16 }
    public var epoch: UInt64
    public var lsn: UInt64

    @inlinable
    public init(epoch: UInt64, lsn: UInt64) {
        self.epoch = epoch
        self.lsn = lsn
    }
}
