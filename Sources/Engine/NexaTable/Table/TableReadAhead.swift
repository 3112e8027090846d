import CSupport
import NexaSystem

/// Reads the blocks that one iterator takes past the cache. While it moves on in either direction,
/// each read fetches more blocks than the last.
package struct TableReadAhead: ~Copyable {
    /// Reads count as sequential across cached blocks of this many bytes.
    private static let gapByteCountMax: UInt64 = 16 << 10

    package var window = ReadAheadWindow()
    private let chunkByteCountMax: UInt64
    private var buffer = UnsafeMutableRawBufferPointer(start: nil, count: 0)
    /// The buffer begins with these bytes of the file with this context.
    private var context: UInt64 = 0
    private var filled: Range<UInt64> = 0..<0

    package init(chunkByteCountMax: UInt64 = 256 << 10) { self.chunkByteCountMax = chunkByteCountMax }

    deinit { buffer.deallocate() }

    /// The block, which the pin then holds.
    package mutating func block(
        _ ordinal: Int, of index: TableIndex, in table: TableReader, isReverse: Bool, pin: inout BlockPin
    ) throws(StorageError) -> UnsafePointer<nexa_block> {
        let handle = index.handle(ordinal)
        if Int(handle.byteCount) >= LoadedBlock.largeByteCount {
            window.willRead(ordinal, of: index, in: table, isReverse: isReverse)
            let loaded = try table.readDataBlock(ordinal, of: index)
            return pin.hold(loaded, in: nil, context: table.footer.fileContext, offset: handle.offset)
        }
        let stored = try stored(ordinal, of: index, in: table, isReverse: isReverse)
        return try table.decode(stored, ordinal, offset: handle.offset, pin: &pin)
    }

    /// The block as it is on disk; valid until the next call.
    mutating func stored(
        _ ordinal: Int, of index: TableIndex, in table: TableReader, isReverse: Bool = false
    ) throws(StorageError) -> UnsafeRawBufferPointer {
        let handle = index.handle(ordinal)
        window.willRead(ordinal, of: index, in: table, isReverse: isReverse)
        if context != table.footer.fileContext || handle.offset < filled.lowerBound || handle.end > filled.upperBound {
            try fill(around: handle, dataEnd: index.offset(index.count), in: table, isReverse: isReverse)
        }
        let position = Int(handle.offset - filled.lowerBound)
        return UnsafeRawBufferPointer(rebasing: buffer[position..<(position + Int(handle.byteCount))])
    }

    private mutating func fill(around block: BlockHandle, dataEnd: UInt64, in table: TableReader, isReverse: Bool)
        throws(StorageError)
    {
        let isSequential =
            context == table.footer.fileContext && block.offset <= filled.upperBound + Self.gapByteCountMax
            && filled.lowerBound <= block.end + Self.gapByteCountMax
        // A whole number of blocks like this one, so that a large block is seldom read twice.
        let size = UInt64(block.byteCount)
        let byteCount = isSequential ? max(min(4 * UInt64(filled.count), chunkByteCountMax) / size, 1) * size : size
        let range =
            isReverse ? block.end - min(byteCount, block.end)..<block.end : block.offset..<min(block.offset + byteCount, dataEnd)
        filled = 0..<0
        if range.count > buffer.count {
            buffer.deallocate()
            buffer = .allocate(byteCount: range.count + range.count / 8, alignment: 16)
        }
        try table.readDataBlocks(into: UnsafeMutableRawBufferPointer(rebasing: buffer[..<range.count]), at: range.lowerBound)
        (context, filled) = (table.footer.fileContext, range)
    }
}
