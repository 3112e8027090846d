import CSupport
import NexaSystem

/// The file that a table writer writes: stores blocks behind each other, remembers what the digest needs, writes in large chunks.
final class TableOutput {
    static let chunkByteCount = 1 << 20
    private static let bufferByteCount: Int = chunkByteCount + (64 << 10)

    let file: any File
    let path: String
    let fileContext: UInt64
    /// Where the next block goes.
    private(set) var offset: UInt64 = 0
    private var written: UInt64 = 0
    private var buffer: UnsafeMutableRawBufferPointer
    private let compressionState: UnsafeMutableRawPointer?
    /// (offset, checksum) of every block so far.
    private var digestInput: [UInt64] = []

    init(file: any File, path: String, fileContext: UInt64, compresses: Bool) {
        self.file = file
        self.path = path
        self.fileContext = fileContext
        buffer = .allocate(byteCount: TableOutput.bufferByteCount, alignment: 64)
        compressionState = compresses ? .allocate(byteCount: nexa_codec_state_size(), alignment: 16) : nil
    }

    deinit {
        buffer.deallocate()
        compressionState?.deallocate()
    }

    enum Codec {
        case raw
        case fast
        /// With the dictionary that the compressor has at present.
        case strong(StrongCompressor)
    }

    /// Stores a raw block behind what is there.
    func append(_ type: BlockType, _ raw: UnsafeRawBufferPointer, codec: Codec) throws(StorageError) -> BlockHandle {
        let storedMax = nexa_codec_stored_max(raw.count)
        try makeRoom(storedMax)
        let pending = Int(offset - written)
        let target = buffer.baseAddress!.assumingMemoryBound(to: UInt8.self) + pending
        var stored = 0
        let status: nexa_status
        switch codec {
        case .raw:
            status = nexa_block_store(
                nil, type.rawValue, raw.bytePointer, raw.count, fileContext, offset, target, storedMax, &stored)
        case .fast:
            status = nexa_block_store(
                compressionState, type.rawValue, raw.bytePointer, raw.count, fileContext, offset, target, storedMax, &stored)
        case .strong(let compressor):
            status = nexa_block_store_strong(
                compressor.state, compressor.dictionaryNumber, type.rawValue, raw.bytePointer, raw.count, fileContext, offset,
                target, storedMax, &stored)
        }
        guard status == NEXA_OK, stored <= UInt32.max else {
            throw .tooLarge(what: "block of \(path)", byteCount: raw.count, limit: Int(NEXA_BLOCK_BYTE_COUNT_MAX))
        }
        let handle = BlockHandle(offset: offset, byteCount: UInt32(stored))
        digestInput.append(offset)
        digestInput.append(ByteOrder.loadLE(target, at: stored - 8))
        offset += UInt64(stored)
        if Int(offset - written) >= TableOutput.chunkByteCount { try flush() }
        return handle
    }

    /// Stores a data block in pieces, with the trailer of `nexa_block_store`.
    func append(_ block: LargeBlock, compresses: Bool) throws(StorageError) -> BlockHandle {
        let start: UInt64 = offset
        guard let hash = nexa_xxh3_create(fileContext ^ start) else {
            throw .overloaded(reason: "out of memory for a block of \(path)")
        }
        defer { nexa_xxh3_destroy(hash) }
        let isCompressed: Bool = try block.encode(state: compresses ? compressionState : nil) { piece throws(StorageError) in
            nexa_xxh3_update(hash, piece.baseAddress, piece.count)
            try write(piece)
        }
        let codec = UInt64(isCompressed ? NEXA_CODEC_LZ4 : NEXA_CODEC_RAW)
        var fields: UInt64 = (UInt64(BlockType.data.rawValue) | codec << 8 | UInt64(block.byteCount) << 32).littleEndian
        nexa_xxh3_update(hash, &fields, 8)
        let checksum: UInt64 = nexa_xxh3_digest(hash)
        try withUnsafeBytes(of: (fields, checksum.littleEndian), write)
        digestInput += [start, checksum]
        return BlockHandle(offset: start, byteCount: UInt32(offset - start))
    }

    /// XXH3-64 over the offsets and checksums of all blocks so far.
    var digest: UInt64 { TableOutput.digest(digestInput) }

    static func digest(_ offsetsAndChecksums: [UInt64]) -> UInt64 {
        offsetsAndChecksums.withUnsafeBytes { nexa_xxh3($0.baseAddress, $0.count, 0) }
    }

    /// Writes the footer and everything that still waits, and syncs the file.
    func finish(_ footer: [UInt8]) throws(StorageError) {
        try footer.withUnsafeBytes { bytes in Result { () throws(StorageError) in try write(bytes) } }.get()
        try flush()
        try file.sync()
    }

    /// Appends any number of bytes through the buffer.
    private func write(_ bytes: UnsafeRawBufferPointer) throws(StorageError) {
        var rest = bytes[...]
        while !rest.isEmpty {
            let pending = Int(offset - written)
            let piece = UnsafeRawBufferPointer(rebasing: rest.prefix(TableOutput.chunkByteCount - pending))
            UnsafeMutableRawBufferPointer(rebasing: buffer[pending...]).copyMemory(from: piece)
            offset += UInt64(piece.count)
            rest = rest.dropFirst(piece.count)
            if Int(offset - written) >= TableOutput.chunkByteCount { try flush() }
        }
    }

    private func makeRoom(_ byteCount: Int) throws(StorageError) {
        if Int(offset - written) + byteCount <= buffer.count { return }
        try flush()
        guard byteCount > buffer.count else { return }
        buffer.deallocate()
        buffer = .allocate(byteCount: byteCount, alignment: 64)
    }

    private func flush() throws(StorageError) {
        let pending = Int(offset - written)
        guard pending > 0 else { return }
        try file.write(UnsafeRawBufferPointer(rebasing: buffer[..<pending]), at: written)
        try file.writeBack(written..<offset)
        written = offset
        guard buffer.count > TableOutput.bufferByteCount else { return }
        buffer.deallocate()
        buffer = .allocate(byteCount: TableOutput.bufferByteCount, alignment: 64)
    }
}
