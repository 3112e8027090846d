// Passes the header `traceparent` on to the node, in every request that an HTTP request causes.

import NexaTelemetry
import NexaWire

extension Request {
    /// Nil if the header is absent or malformed.
    var traceparent: String? {
        guard var text = headers[.traceParent] else { return nil }
        return text.withUTF8 { TraceContext(traceparent: UnsafeRawBufferPointer($0)) } == nil ? nil : text
    }
}

extension NodeRequest {
    /// Adds the field to a completed frame.
    static func append(traceparent: String, to frame: OutputBytes) {
        frame.writeString("traceparent")
        frame.writeString(traceparent)
        updateHeaders(of: frame, addedFieldCount: 1)
    }

    /// Undoes `append`, because a frame may be sent again.
    static func removeLastField(of frame: OutputBytes, from offset: Int) {
        frame.truncate(to: offset)
        updateHeaders(of: frame, addedFieldCount: -1)
    }

    /// The frame header ends with the payload's length; the map's tag and two-byte count follow.
    private static func updateHeaders(of frame: OutputBytes, addedFieldCount: Int) {
        let start: Int = FrameHeader.byteCount
        precondition(frame.bytes[start] == 0xDE, "the frame of a NodeRequest")
        let count: UInt16 = frame.bytes.loadUnaligned(fromByteOffset: start + 1, as: UInt16.self).bigEndian
        frame.storeBE(UInt16(Int(count) + addedFieldCount), at: start + 1)
        frame.storeBE(UInt32(frame.byteCount - start), at: start - 4)
    }
}
