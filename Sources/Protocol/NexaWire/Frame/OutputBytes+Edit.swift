// Changes the last frame of a buffer after it was written.

extension OutputBytes {
    /// The mark of the frame at `offset`, with which it can be ended again; nil if no frame of
    /// `type` is there. It must be the last frame, and not compressed.
    package func reopenFrame(_ type: MessageType, at offset: Int) -> FrameMark? {
        let frame = UnsafeRawBufferPointer(rebasing: bytes[offset...])
        guard frame.count >= FrameHeader.byteCount, let header = FrameHeader(frame), header.type == type.rawValue else {
            return nil
        }
        precondition(
            FrameHeader.byteCount + Int(header.payloadByteCount) == frame.count && !header.flags.contains(.compressed),
            "only the last frame can grow, and only before it is compressed")
        let prefixByteCount: Int =
            (header.flags.contains(.requestID) ? 4 : 0) + (header.flags.contains(.token) ? PositionToken.byteCount : 0)
        return FrameMark(offset: offset, payloadOffset: offset + FrameHeader.byteCount + prefixByteCount)
    }

    /// Replaces `range` by what `write` appends, which must not be shorter. Moves the bytes behind
    /// it once, and needs no second buffer.
    package func replace(_ range: Range<Int>, with write: () -> Void) {
        let end: Int = byteCount
        write()
        let count: Int = byteCount - end
        let growth: Int = count - range.count
        precondition(growth >= 0 && range.lowerBound >= 0 && range.upperBound <= end, "a replacement only grows the buffer")
        insertGap(growth, at: range.upperBound)
        (base + head + range.lowerBound).copyMemory(from: base + head + end + growth, byteCount: count)
        truncate(to: end + growth)
    }
}
