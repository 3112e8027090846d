import CSupport
import NexaSystem

/// The raw block of one large value, which is not copied. It is encoded in constant memory: the
/// value is compressed in chunks, and the literals where two chunks meet are merged into one run,
/// so that the result is a single LZ4 block.
struct LargeBlock {
    typealias Sink = (UnsafeRawBufferPointer) throws(StorageError) -> Void

    private static var chunkByteCount: Int { 256 << 10 }

    private let keys: UnsafeRawBufferPointer
    private let value: UnsafeRawBufferPointer
    /// The only restart, and the tail.
    private let suffix: UnsafeRawBufferPointer

    /// `frame`: the block as its builder finished it, without the value.
    init(_ value: UnsafeRawBufferPointer, within frame: UnsafeRawBufferPointer) {
        let valueOffset: Int = frame.count - 8 - Int(NEXA_BLOCK_TAIL_BYTE_COUNT)
        keys = UnsafeRawBufferPointer(rebasing: frame[..<valueOffset])
        self.value = value
        suffix = UnsafeRawBufferPointer(rebasing: frame[valueOffset...])
    }

    var byteCount: Int { keys.count + value.count + suffix.count }

    /// Passes the payload to `sink` in pieces, and returns whether it is compressed. `state` is the
    /// scratch memory of LZ4; without it the payload is raw.
    func encode(state: UnsafeMutableRawPointer?, to sink: Sink) throws(StorageError) -> Bool {
        let scratch = UnsafeMutablePointer<UInt8>.allocate(capacity: nexa_lz4_bound(Self.chunkByteCount))
        defer { scratch.deallocate() }
        guard let state, shrinksEnough(state, scratch) else {
            try copy(0..<byteCount, to: sink)
            return false
        }
        var literalsStart: Int = 0
        for start in stride(from: 0, to: value.count, by: Self.chunkByteCount) {
            let (chunk, range) = compress(from: start, state, scratch)
            guard chunk.body_len > 0 else { continue }
            try beginSequence(literalsStart..<range.lowerBound + chunk.leading_literal_count, chunk.match_code, to: sink)
            try sink(UnsafeRawBufferPointer(start: chunk.body, count: chunk.body_len))
            literalsStart = range.upperBound - chunk.trailing_literal_count
        }
        try beginSequence(literalsStart..<byteCount, 0, to: sink)
        return true
    }

    /// Whether compression saves the 12 % that `nexa_block_store` demands. Stops as soon as it has.
    private func shrinksEnough(_ state: UnsafeMutableRawPointer, _ scratch: UnsafeMutablePointer<UInt8>) -> Bool {
        var saved: Int = 0
        return stride(from: 0, to: value.count, by: Self.chunkByteCount).contains { start in
            let (chunk, range) = compress(from: start, state, scratch)
            saved += range.count - chunk.leading_literal_count - chunk.body_len - chunk.trailing_literal_count
            // A run of literals costs a byte for every 255.
            return saved >= byteCount * 3 / 25 + byteCount / 255
        }
    }

    /// The chunk at `start` of the value, and its range in the block.
    private func compress(
        from start: Int, _ state: UnsafeMutableRawPointer, _ scratch: UnsafeMutablePointer<UInt8>
    ) -> (chunk: nexa_lz4_chunk, range: Range<Int>) {
        let count: Int = min(Self.chunkByteCount, value.count - start)
        let chunk = nexa_lz4_compress_chunk(state, value.bytePointer, start, count, scratch)
        return (chunk, keys.count + start..<keys.count + start + count)
    }

    /// Writes the token and the literals of an LZ4 sequence.
    private func beginSequence(_ literals: Range<Int>, _ matchCode: UInt8, to sink: Sink) throws(StorageError) {
        var header: [UInt8] = [UInt8(min(literals.count, 15)) << 4 | matchCode]
        if literals.count >= 15 {
            header += repeatElement(255, count: (literals.count - 15) / 255)
            header.append(UInt8((literals.count - 15) % 255))
        }
        try header.withUnsafeBytes { bytes in Result { () throws(StorageError) in try sink(bytes) } }.get()
        try copy(literals, to: sink)
    }

    private func copy(_ range: Range<Int>, to sink: Sink) throws(StorageError) {
        for (part, start) in [(keys, 0), (value, keys.count), (suffix, keys.count + value.count)] {
            let overlap: Range<Int> = (range.lowerBound - start..<range.upperBound - start).clamped(to: part.indices)
            try sink(UnsafeRawBufferPointer(rebasing: part[overlap]))
        }
    }
}
