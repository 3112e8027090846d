// Streaming decoders of gzip and zstd, for import files and HTTP bodies. They do no I/O.

import CZlib
import CZstd

package struct DecompressionStep {
    package var consumed: Int
    package var produced: Int
    package var fault: String?

    package init(consumed: Int = 0, produced: Int = 0, fault: String? = nil) {
        (self.consumed, self.produced, self.fault) = (consumed, produced, fault)
    }
}

package protocol DecompressionCodec: AnyObject {
    var name: String { get }
    /// Whether the input so far ends with a complete member or frame.
    var isAtBoundary: Bool { get }
    /// The memory that it has allocated for the input so far.
    var windowByteCount: Int { get }
    func decompress(_ input: UnsafeRawBufferPointer, into room: UnsafeMutableRawBufferPointer) -> DecompressionStep
}

package final class GzipDecoder: DecompressionCodec {
    package let name = "gzip"
    package let windowByteCount = 32 << 10
    package private(set) var isAtBoundary = false
    /// zlib keeps a pointer to the stream, so it must not move.
    private let stream = UnsafeMutablePointer<z_stream>.allocate(capacity: 1)

    package init() {
        stream.initialize(to: z_stream())
        // 16 selects the gzip container.
        let status = inflateInit2_(stream, 16 + MAX_WBITS, ZLIB_VERSION, Int32(MemoryLayout<z_stream>.size))
        precondition(status == Z_OK, "out of memory")
    }

    deinit {
        inflateEnd(stream)
        stream.deallocate()
    }

    package func decompress(_ input: UnsafeRawBufferPointer, into room: UnsafeMutableRawBufferPointer) -> DecompressionStep {
        if isAtBoundary {
            // Like gzip, this ignores zeros that pad a file.
            guard let first = input.first, first != 0 else { return DecompressionStep(consumed: input.prefix { $0 == 0 }.count) }
            guard first == 0x1F else { return DecompressionStep(fault: "other data follows the compressed data") }
            inflateReset(stream)
        }
        stream.pointee.next_in = UnsafeMutablePointer(mutating: input.baseAddress?.assumingMemoryBound(to: UInt8.self))
        stream.pointee.avail_in = UInt32(input.count)
        stream.pointee.next_out = room.baseAddress?.assumingMemoryBound(to: UInt8.self)
        stream.pointee.avail_out = UInt32(room.count)
        let status = inflate(stream, Z_NO_FLUSH)
        guard status == Z_OK || status == Z_STREAM_END || status == Z_BUF_ERROR else {
            return DecompressionStep(fault: stream.pointee.msg.map { String(cString: $0) } ?? "error \(status) of zlib")
        }
        isAtBoundary = status == Z_STREAM_END
        return DecompressionStep(
            consumed: input.count - Int(stream.pointee.avail_in), produced: room.count - Int(stream.pointee.avail_out))
    }
}

package final class ZstdDecoder: DecompressionCodec {
    package let name = "zstd"
    package private(set) var isAtBoundary = false
    private let stream: OpaquePointer = ZSTD_createDStream()
    private let windowFault: String

    /// `advice` ends the fault of a frame whose window exceeds 2^`windowLogMax` bytes.
    package init(windowLogMax: Int, advice: String) {
        windowFault = "its window is larger than \(1 << (windowLogMax - 20)) MiB; \(advice)"
        let result = ZSTD_DCtx_setParameter(stream, ZSTD_d_windowLogMax, Int32(windowLogMax))
        precondition(ZSTD_isError(result) == 0, "the limit is within zstd's bounds")
    }

    package var windowByteCount: Int { ZSTD_sizeof_DStream(stream) }

    deinit { ZSTD_freeDStream(stream) }

    package func decompress(_ input: UnsafeRawBufferPointer, into room: UnsafeMutableRawBufferPointer) -> DecompressionStep {
        if isAtBoundary && input.isEmpty { return DecompressionStep() }
        var source = ZSTD_inBuffer(src: input.baseAddress, size: input.count, pos: 0)
        var target = ZSTD_outBuffer(dst: room.baseAddress, size: room.count, pos: 0)
        let result = ZSTD_decompressStream(stream, &target, &source)
        if ZSTD_getErrorCode(result) == ZSTD_error_frameParameter_windowTooLarge {
            return DecompressionStep(fault: windowFault)
        }
        guard ZSTD_isError(result) == 0 else { return DecompressionStep(fault: String(cString: ZSTD_getErrorName(result))) }
        isAtBoundary = result == 0
        return DecompressionStep(consumed: source.pos, produced: target.pos)
    }
}
