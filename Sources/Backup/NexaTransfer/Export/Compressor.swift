import CZlib
import CZstd
import NexaWire

/// The compression of an exported file.
package enum ExportCompression: String, CaseIterable, Sendable {
    case gzip = ".gz"
    case zstd = ".zst"

    package init?(fileName: String) {
        guard let found = Self.allCases.first(where: { fileName.lowercased().hasSuffix($0.rawValue) }) else { return nil }
        self = found
    }

    func makeCompressor() throws(TransferError) -> any Compressor {
        switch self {
        case .gzip: return try GzipCompressor()
        case .zstd: return try ZstdCompressor()
        }
    }
}

/// Compresses one stream in constant memory, at the default level and with a checksum.
protocol Compressor: AnyObject {
    /// Consumes all of `input`. `isLast` ends the stream.
    func compress(_ input: UnsafeRawBufferPointer, isLast: Bool, into output: OutputBytes) throws(TransferError)
}

private let stepByteCount: Int = 128 << 10

private final class GzipCompressor: Compressor {
    /// zlib keeps the address of the stream.
    private let stream: UnsafeMutablePointer<z_stream> = .allocate(capacity: 1)

    init() throws(TransferError) {
        stream.initialize(to: z_stream())
        // 16 added to the window size selects the gzip container.
        let status: Int32 = deflateInit2_(
            stream, Z_DEFAULT_COMPRESSION, Z_DEFLATED, 15 + 16, 8, Z_DEFAULT_STRATEGY, ZLIB_VERSION,
            Int32(MemoryLayout<z_stream>.size))
        guard status == Z_OK else { throw .system("cannot compress: zlib error \(status)") }
    }

    deinit {
        deflateEnd(stream)
        stream.deallocate()
    }

    func compress(_ input: UnsafeRawBufferPointer, isLast: Bool, into output: OutputBytes) throws(TransferError) {
        stream.pointee.next_in = UnsafeMutablePointer(mutating: input.baseAddress?.assumingMemoryBound(to: UInt8.self))
        stream.pointee.avail_in = UInt32(input.count)
        repeat {
            var status: Int32 = Z_OK
            output.append(atMost: stepByteCount) { start in
                stream.pointee.next_out = start.assumingMemoryBound(to: UInt8.self)
                stream.pointee.avail_out = UInt32(stepByteCount)
                status = deflate(stream, isLast ? Z_FINISH : Z_NO_FLUSH)
                return start + (stepByteCount - Int(stream.pointee.avail_out))
            }
            guard status != Z_STREAM_ERROR else { throw .system("cannot compress: zlib error \(status)") }
        } while stream.pointee.avail_out == 0
    }
}

private final class ZstdCompressor: Compressor {
    private let context: OpaquePointer

    init() throws(TransferError) {
        guard let context = ZSTD_createCCtx() else { throw .system("cannot compress: out of memory") }
        self.context = context
        ZSTD_CCtx_setParameter(context, ZSTD_c_checksumFlag, 1)
    }

    deinit { ZSTD_freeCCtx(context) }

    func compress(_ input: UnsafeRawBufferPointer, isLast: Bool, into output: OutputBytes) throws(TransferError) {
        var source = ZSTD_inBuffer(src: input.baseAddress, size: input.count, pos: 0)
        var pending: Int = 0
        repeat {
            output.append(atMost: stepByteCount) { start in
                var target = ZSTD_outBuffer(dst: start, size: stepByteCount, pos: 0)
                pending = ZSTD_compressStream2(context, &target, &source, isLast ? ZSTD_e_end : ZSTD_e_continue)
                return start + target.pos
            }
            guard ZSTD_isError(pending) == 0 else {
                throw .system("cannot compress: \(String(cString: ZSTD_getErrorName(pending)))")
            }
        } while isLast ? pending > 0 : source.pos < source.size
    }
}
