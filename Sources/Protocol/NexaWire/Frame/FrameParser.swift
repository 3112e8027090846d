// From bytes of a stream to frames, without I/O and without copying. The caller owns the bytes: it hands in all that it has from
// the beginning of a frame on, and drops what a step says was used.
//
//     bytes so far ──▶ step ──▶ needMoreBytes(n)   fewer than n bytes are there: read on
//                            ├▶ frame(f)           one whole frame; drop f.byteCount, go on
//                            ├▶ rejected(r)        one whole frame that must not be served; answer, drop r.byteCount, go on
//                            └▶ failed(error)      the stream is lost: answer once, close
//
// Everything that the header tells is checked as soon as the header is complete: a length above the limit fails before any byte
// of the payload has come, and no memory is ever reserved for it.

/// One whole frame, borrowed from the caller's bytes.
public struct Frame {
    public var header: FrameHeader
    /// The id that the answer has to carry, when the frame has one.
    public var requestID: UInt32?
    /// The position in an answer with TOKEN.
    public var token: PositionToken?
    /// Byte count of the payload after decompression, when COMPRESSED is set: `payload` is then an LZ4 block (`FrameInflater`).
    public var inflatedByteCount: Int?
    /// What follows header and prefixes. Empty counts as an empty map.
    public var payload: UnsafeRawBufferPointer
    /// Header, prefixes and payload: what to drop from the input.
    public var byteCount: Int

    @inlinable
    public init(header: FrameHeader, requestID: UInt32? = nil, payload: UnsafeRawBufferPointer, byteCount: Int) {
        self.header = header
        self.requestID = requestID
        self.payload = payload
        self.byteCount = byteCount
    }

    package var type: MessageType? { MessageType(rawValue: header.type) }
}

/// A frame that is whole but not served: the connection stays usable.
package struct FrameRejection {
    public var header: FrameHeader
    public var requestID: UInt32?
    package var error: WireError
    public var byteCount: Int
}

/// The result of `FrameParser.step`.
package enum FrameStep {
    case needMoreBytes(Int)
    case frame(Frame)
    case rejected(FrameRejection)
    case failed(WireError)
}

/// Splits a byte stream into frames.
public struct FrameParser: Sendable {
    /// Largest announced length (everything after the header).
    public var payloadByteCountMax: Int
    /// Flag bits that this peer may use; others are answered UNSUPPORTED.
    public var acceptedFlags: FrameFlags

    package init(payloadByteCountMax: Int = 16 << 20, acceptedFlags: FrameFlags = .request) {
        self.payloadByteCountMax = payloadByteCountMax
        self.acceptedFlags = acceptedFlags
    }

    /// The frame at the front of `bytes` if it is whole and has no prefix but an id, as nearly all requests are. Nil in all other
    /// cases, which `step` tells apart.
    @inlinable @inline(__always)
    public func plainFrame(_ bytes: UnsafeRawBufferPointer) -> Frame? {
        guard bytes.count >= FrameHeader.byteCount, let base = bytes.baseAddress else { return nil }
        let head = UInt64(bigEndian: base.loadUnaligned(as: UInt64.self))
        let length = Int(UInt32(bigEndian: base.loadUnaligned(fromByteOffset: 8, as: UInt32.self)))
        // Everything but type and flags.
        let wanted = UInt64(FrameHeader.magic) << 32 | UInt64(FrameHeader.currentVersion) << 24
        guard head & 0xFFFF_FFFF_FF00_0000 == wanted, length <= payloadByteCountMax, bytes.count - FrameHeader.byteCount >= length
        else { return nil }
        let flags = FrameFlags(rawValue: UInt16(truncatingIfNeeded: head))
        let header = FrameHeader(
            type: UInt8(truncatingIfNeeded: head >> 16), flags: flags, payloadByteCount: UInt32(truncatingIfNeeded: length))
        let body = base + FrameHeader.byteCount
        let byteCount = FrameHeader.byteCount + length
        if flags.isEmpty {
            return Frame(header: header, payload: UnsafeRawBufferPointer(start: body, count: length), byteCount: byteCount)
        }
        // In a request TOKEN asks for a token in the answer; in an answer it announces a prefix.
        guard flags.rawValue & ~(FrameFlags.requestID.rawValue | FrameFlags.token.rawValue) == 0, acceptedFlags.contains(flags),
            !flags.contains(.token) || header.type < 0x80
        else { return nil }
        guard flags.contains(.requestID) else {
            return Frame(header: header, payload: UnsafeRawBufferPointer(start: body, count: length), byteCount: byteCount)
        }
        guard length >= 4 else { return nil }
        return Frame(
            header: header, requestID: UInt32(bigEndian: body.loadUnaligned(as: UInt32.self)),
            payload: UnsafeRawBufferPointer(start: body + 4, count: length - 4), byteCount: byteCount)
    }

    /// Looks for a frame at the front of `bytes`. Constant time; keeps no reference to `bytes` beyond the returned frame.
    package func step(_ bytes: UnsafeRawBufferPointer) -> FrameStep {
        if let frame = plainFrame(bytes) { return .frame(frame) }
        guard bytes.count >= FrameHeader.byteCount else {
            return FrameParser.couldBeMagic(bytes) ? .needMoreBytes(FrameHeader.byteCount) : .failed(FrameParser.badMagic)
        }
        guard let header = FrameHeader(bytes) else { return .failed(FrameParser.badMagic) }
        guard header.version == FrameHeader.currentVersion else {
            return .failed(
                WireError(
                    .badFrame, "Unsupported protocol version: \(header.version) (this server supports version 1)",
                    details: [.init("supported", [1])]))
        }
        let length = Int(header.payloadByteCount)
        guard length <= payloadByteCountMax else {
            return .failed(
                WireError(
                    .tooLarge, "Frame too large: \(length) bytes announced, the limit is \(payloadByteCountMax) (max_frame)",
                    details: [.init("limit", .int(Int64(payloadByteCountMax)))]))
        }
        let byteCount = FrameHeader.byteCount + length
        guard bytes.count >= byteCount else { return .needMoreBytes(byteCount) }
        return whole(header, UnsafeRawBufferPointer(rebasing: bytes[FrameHeader.byteCount..<byteCount]), byteCount)
    }

    /// The inflated length that the incomplete frame at the front of `bytes` announces, within the limit; 0: it is not
    /// compressed.
    package func inflatedByteCount(ofRequest bytes: UnsafeRawBufferPointer) -> Int {
        guard bytes.count >= FrameHeader.byteCount + 8, let flags = FrameHeader(bytes)?.flags, flags.contains(.compressed) else {
            return 0
        }
        let offset = FrameHeader.byteCount + (flags.contains(.requestID) ? 4 : 0)
        return min(Int(UInt32(bigEndian: bytes.loadUnaligned(fromByteOffset: offset, as: UInt32.self))), payloadByteCountMax)
    }

    /// A frame of which all bytes are there: `body` is everything after the header.
    private func whole(_ header: FrameHeader, _ body: UnsafeRawBufferPointer, _ byteCount: Int) -> FrameStep {
        var frame = Frame(header: header, payload: body, byteCount: byteCount)
        var offset = 0
        if header.flags.contains(.requestID) {
            guard body.count >= 4 else { return .failed(FrameParser.shortPrefix) }
            frame.requestID = UInt32(bigEndian: body.loadUnaligned(fromByteOffset: 0, as: UInt32.self))
            offset = 4
        }
        let refused = header.flags.subtracting(acceptedFlags)
        guard refused.isEmpty else {
            let bits = String(refused.rawValue, radix: 16)
            return .rejected(
                FrameRejection(
                    header: header, requestID: frame.requestID,
                    error: WireError(.unsupported, "Flags 0x\(bits) are unknown or were not negotiated"), byteCount: byteCount))
        }
        if header.flags.contains(.token), header.type >= 0x80 {
            guard body.count - offset >= PositionToken.byteCount else { return .failed(FrameParser.shortPrefix) }
            frame.token = PositionToken(
                epoch: UInt64(bigEndian: body.loadUnaligned(fromByteOffset: offset, as: UInt64.self)),
                lsn: UInt64(bigEndian: body.loadUnaligned(fromByteOffset: offset + 8, as: UInt64.self)))
            offset += PositionToken.byteCount
        }
        if header.flags.contains(.compressed) {
            guard body.count - offset >= 4 else { return .failed(FrameParser.shortPrefix) }
            let raw = Int(UInt32(bigEndian: body.loadUnaligned(fromByteOffset: offset, as: UInt32.self)))
            offset += 4
            if let error = refusal(inflated: raw, block: body.count - offset) { return .failed(error) }
            frame.inflatedByteCount = raw
        }
        frame.payload = UnsafeRawBufferPointer(rebasing: body[offset...])
        return .frame(frame)
    }

    /// Why a block of `block` bytes that claims to inflate to `raw` bytes must not be tried. LZ4 cannot expand more than
    /// 255-fold, so a larger claim is refused before memory is allocated.
    private func refusal(inflated raw: Int, block: Int) -> WireError? {
        if raw > payloadByteCountMax {
            return WireError(
                .tooLarge,
                "Compressed payload too large: \(raw) bytes uncompressed, the limit is \(payloadByteCountMax) (max_frame)",
                details: [.init("limit", .int(Int64(payloadByteCountMax)))])
        }
        if raw == 0 || raw > block * 255 {
            return WireError(.badFrame, "Compressed payload: \(block) bytes cannot decompress to \(raw)")
        }
        return nil
    }

    private static func couldBeMagic(_ bytes: UnsafeRawBufferPointer) -> Bool {
        for (index, byte) in bytes.prefix(4).enumerated()
        where byte != UInt8(truncatingIfNeeded: FrameHeader.magic >> (24 - 8 * index)) {
            return false
        }
        return true
    }

    private static let badMagic = WireError(.badFrame, "Invalid protocol magic: a frame begins with 4E 45 58 41 (\"NEXA\")")
    private static let shortPrefix = WireError(.badFrame, "The frame is shorter than the prefixes that its flags announce")
}
