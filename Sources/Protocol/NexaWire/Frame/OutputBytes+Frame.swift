// Frames in an output buffer: the header is written with length 0, the payload follows in place, and `endFrame` patches the
// length. Nothing is copied and nothing allocated per frame.

/// Where a frame begins in an `OutputBytes`. Valid while nothing is consumed from the front.
public struct FrameMark: Sendable {
    /// Offset of the header from the front of the buffer.
    public let offset: Int
    /// Offset of the payload (after header and prefixes).
    public let payloadOffset: Int

    @inlinable
    init(offset: Int, payloadOffset: Int) {
        self.offset = offset
        self.payloadOffset = payloadOffset
    }
}

extension OutputBytes {
    /// Begins a frame of `type`. `requestID` and `token`, when given, set their flags and are written as prefixes.
    @inlinable
    public func beginFrame(
        _ type: MessageType, requestID: UInt32? = nil, token: PositionToken? = nil, flags: FrameFlags = []
    ) -> FrameMark {
        let offset = byteCount
        var bits = flags.rawValue
        append(atMost: FrameHeader.byteCount + 4 + PositionToken.byteCount) { start in
            var end = start + FrameHeader.byteCount
            if let requestID {
                bits |= FrameFlags.requestID.rawValue
                end.storeBytes(of: requestID.bigEndian, as: UInt32.self)
                end += 4
            }
            if let token {
                bits |= FrameFlags.token.rawValue
                end.storeBytes(of: token.epoch.bigEndian, as: UInt64.self)
                end.storeBytes(of: token.lsn.bigEndian, toByteOffset: 8, as: UInt64.self)
                end += PositionToken.byteCount
            }
            FrameHeader(type: type.rawValue, flags: FrameFlags(rawValue: bits), payloadByteCount: 0).encode(to: start)
            return end
        }
        return FrameMark(offset: offset, payloadOffset: byteCount)
    }

    /// Ends the frame that began at `mark`: everything written since is its payload.
    @inlinable @inline(__always)
    public func endFrame(_ mark: FrameMark) {
        let length = byteCount - mark.offset - FrameHeader.byteCount
        precondition(mark.offset >= 0 && length >= 0 && length <= Int(UInt32.max), "a frame's length is a u32")
        let place = head + mark.offset + 8
        base.storeBytes(of: UInt32(truncatingIfNeeded: length).bigEndian, toByteOffset: place, as: UInt32.self)
    }

    /// Payload bytes written since `mark`.
    package func payloadByteCount(since mark: FrameMark) -> Int { byteCount - mark.payloadOffset }

    /// Removes the frame that began at `mark`, as if it had never begun.
    package func abandonFrame(_ mark: FrameMark) {
        truncate(to: mark.offset)
    }

    /// A whole ERROR frame: `{code, error, ...details}`.
    package func writeErrorFrame(_ error: WireError, requestID: UInt32? = nil, type: MessageType = .error) {
        let mark = beginFrame(type, requestID: requestID)
        writeError(error)
        endFrame(mark)
    }

    /// The payload of an ERROR frame.
    package func writeError(_ error: WireError) {
        writeMapHeader(2 + error.details.count)
        writeString("code")
        writeString(error.code.rawValue)
        writeString("error")
        writeString(error.message)
        for entry in error.details {
            entry.key.encode(into: self)
            entry.value.encode(into: self)
        }
    }
}
