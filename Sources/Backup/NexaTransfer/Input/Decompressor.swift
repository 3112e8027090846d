import NexaCompression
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
        if magic == [0x28, 0xB5, 0x2F, 0xFD] || isSkippableFrame {
            return Decompressor(file, ZstdDecoder(windowLogMax: 27, advice: "pipe it through zstd -dc --long=31"))
        }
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
