import CZlib
import CZstd
import NexaWire

/// Decompresses gzip or zstd as a stream: all members or frames, with their checksums. Input that ends within one of them is an
/// error. Memory is that of the format's window: 32 KiB for gzip, at most 128 MiB for zstd.
final class Decompressor: ByteSource {
    private static let blockByteCount = 128 << 10

    private let file: InputFile
    private let codec: any DecompressionCodec
    private let input = OutputBytes()

    private init(_ file: InputFile, _ codec: any DecompressionCodec) {
        self.file = file
        self.codec = codec
    }

    /// A decompressor if the file begins with the magic number of gzip or zstd. `mayBeBSON`: a BSON document begins with its
    /// length, which may equal the magic number of gzip.
    static func detect(_ file: InputFile, mayBeBSON: Bool) throws(TransferError) -> Decompressor? {
        let magic = try file.peek(4)
        guard magic.count == 4 else { return nil }
        let isSkippableFrame = magic[0] & 0xF0 == 0x50 && magic.dropFirst().elementsEqual([0x2A, 0x4D, 0x18])
        if magic == [0x28, 0xB5, 0x2F, 0xFD] || isSkippableFrame { return Decompressor(file, ZstdDecoder()) }
        guard magic.starts(with: [0x1F, 0x8B, 0x08]) else { return nil }
        if mayBeBSON, let length = magic.withUnsafeBytes(BSONRecord.length) {
            if try file.peek(length).withUnsafeBytes(BSONRecord.isValid) { return nil }
        }
        return Decompressor(file, GzipDecoder())
    }

    func read(into target: OutputBytes, wanted: Int, while goesOn: () -> Bool) throws(TransferError) {
        while true {
            var step = DecompressionStep()
            target.append(atMost: wanted) { room in
                step = codec.decompress(input.bytes, into: UnsafeMutableRawBufferPointer(start: room, count: wanted))
                return room + step.produced
            }
            if let fault = step.fault { throw .unusable("\(file.name) cannot be decompressed as \(codec.name): \(fault)") }
            input.removeFirst(step.consumed)
            if step.produced > 0 { return }
            if step.consumed > 0 { continue }
            let before = input.byteCount
            try file.read(into: input, wanted: Self.blockByteCount, while: goesOn)
            if input.byteCount > before { continue }
            guard codec.isAtBoundary else { throw .unusable("\(file.name) is truncated: its \(codec.name) stream does not end") }
            return
        }
    }
}

private struct DecompressionStep {
    var consumed = 0
    var produced = 0
    var fault: String?
}

private protocol DecompressionCodec: AnyObject {
    var name: String { get }
    /// Whether the input so far ends with a complete member or frame.
    var isAtBoundary: Bool { get }
    func decompress(_ input: UnsafeRawBufferPointer, into room: UnsafeMutableRawBufferPointer) -> DecompressionStep
}

private final class GzipDecoder: DecompressionCodec {
    let name = "gzip"
    private(set) var isAtBoundary = false
    /// zlib keeps a pointer to the stream, so it must not move.
    private let stream = UnsafeMutablePointer<z_stream>.allocate(capacity: 1)

    init() {
        stream.initialize(to: z_stream())
        // 16 selects the gzip container.
        let status = inflateInit2_(stream, 16 + MAX_WBITS, ZLIB_VERSION, Int32(MemoryLayout<z_stream>.size))
        precondition(status == Z_OK, "out of memory")
    }

    deinit {
        inflateEnd(stream)
        stream.deallocate()
    }

    func decompress(_ input: UnsafeRawBufferPointer, into room: UnsafeMutableRawBufferPointer) -> DecompressionStep {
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

private final class ZstdDecoder: DecompressionCodec {
    let name = "zstd"
    private(set) var isAtBoundary = false
    private let stream: OpaquePointer = ZSTD_createDStream()

    deinit { ZSTD_freeDStream(stream) }

    func decompress(_ input: UnsafeRawBufferPointer, into room: UnsafeMutableRawBufferPointer) -> DecompressionStep {
        if isAtBoundary && input.isEmpty { return DecompressionStep() }
        var source = ZSTD_inBuffer(src: input.baseAddress, size: input.count, pos: 0)
        var target = ZSTD_outBuffer(dst: room.baseAddress, size: room.count, pos: 0)
        let result = ZSTD_decompressStream(stream, &target, &source)
        if ZSTD_getErrorCode(result) == ZSTD_error_frameParameter_windowTooLarge {
            return DecompressionStep(fault: "its window is larger than 128 MiB; pipe it through zstd -dc --long=31")
        }
        guard ZSTD_isError(result) == 0 else { return DecompressionStep(fault: String(cString: ZSTD_getErrorName(result))) }
        isAtBoundary = result == 0
        return DecompressionStep(consumed: source.pos, produced: target.pos)
    }
}
