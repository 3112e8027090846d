import NexaSystem

/// Random access to the plaintext of an encrypted object. It returns only authenticated bytes, and
/// a short read only after it has authenticated the last chunk.
///
/// `@unchecked Sendable`: the variables are behind `turn`, which is held during a read.
final class EncryptedFile: ReadableFile, @unchecked Sendable {
    private typealias Format = EncryptedFormat
    /// Bounds the memory of a read to about 1 MiB.
    private static let batchChunkCountMax: UInt64 = 32

    private let stored: any ReadableFile
    private let location: String
    private let plaintextByteCount: UInt64
    private let lastIndex: UInt64
    private let turn = NexaLock()
    private let cipher: ChunkCipher
    /// The chunks that were decrypted last, from `firstIndex` on. Sequential reads thus fetch no
    /// stored byte twice, which would defeat the read-ahead of the store below.
    private var chunks: [[UInt8]] = []
    private var firstIndex: UInt64 = 0
    private var isClosed: Bool = false

    init(_ stored: any ReadableFile, objectKey: String, key: EncryptionKey, location: String) throws(StorageError) {
        self.stored = stored
        self.location = location
        let storedByteCount: UInt64 = try stored.byteCount()
        cipher = try Format.open(
            header: try stored.readBytes(Format.headerByteCount, at: 0), objectKey, key: key, location: location)
        plaintextByteCount = Format.plaintextByteCount(stored: storedByteCount)
        lastIndex = Format.chunkCount(plaintextByteCount: plaintextByteCount) - 1
        guard Format.storedByteCount(plaintext: plaintextByteCount) == storedByteCount else {
            throw Format.corruption(location, at: storedByteCount, "it was truncated or extended")
        }
        // Nobody would read an object that claims to be empty.
        if plaintextByteCount == 0 { _ = try chunk(0, readingThrough: 0) }
    }

    func byteCount() throws(StorageError) -> UInt64 {
        guard turn.withLock({ !isClosed }) else { throw .closed }
        return plaintextByteCount
    }

    func read(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(StorageError) -> Int {
        try turn.withLock { () throws(StorageError) in
            guard !isClosed else { throw .closed }
            guard offset < plaintextByteCount else {
                _ = try chunk(lastIndex, readingThrough: lastIndex)
                return 0
            }
            let size = UInt64(Format.chunkByteCount)
            let end: UInt64 = min(offset + UInt64(buffer.count), plaintextByteCount)
            var position: UInt64 = offset
            while position < end {
                let plaintext: [UInt8] = try chunk(position / size, readingThrough: (end - 1) / size)
                let piece: ArraySlice<UInt8> = plaintext[Int(position % size)...].prefix(Int(end - position))
                let target = UnsafeMutableRawBufferPointer(
                    rebasing: buffer[Int(position - offset)...])
                piece.withUnsafeBytes { target.copyMemory(from: $0) }
                position += UInt64(piece.count)
            }
            return Int(end - offset)
        }
    }

    func close() {
        turn.withLock { (isClosed, chunks) = (true, []) }
        stored.closeOrLog()
    }

    private func chunk(_ index: UInt64, readingThrough last: UInt64) throws(StorageError) -> [UInt8] {
        if index >= firstIndex, index - firstIndex < UInt64(chunks.count) { return chunks[Int(index - firstIndex)] }
        let indices: Range<UInt64> = index..<min(last + 1, index + Self.batchChunkCountMax)
        let start: UInt64 = Format.storedOffset(chunk: index)
        let end: UInt64 = min(
            Format.storedOffset(chunk: indices.upperBound), Format.storedByteCount(plaintext: plaintextByteCount))
        var rest: ArraySlice<UInt8> = try stored.readBytes(Int(end - start), at: start)[...]
        guard UInt64(rest.count) == end - start else { throw Format.corruption(location, at: start, "it was truncated") }
        (chunks, firstIndex) = ([], index)
        for next in indices {
            guard let plaintext = cipher.open(rest.prefix(Format.storedChunkByteCount), index: next, isLast: next == lastIndex)
            else {
                throw Format.corruption(
                    location, at: Format.storedOffset(chunk: next),
                    "it fails authentication: it was altered, truncated or renamed")
            }
            chunks.append(plaintext)
            rest = rest.dropFirst(Format.storedChunkByteCount)
        }
        return chunks[0]
    }
}
