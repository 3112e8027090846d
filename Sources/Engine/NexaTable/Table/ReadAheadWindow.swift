import NexaSystem
import Synchronization

/// Decides which part of a table the kernel reads ahead of an iterator. The kernel's own read-ahead
/// is off for tables, because it takes random reads in a partly cached file for sequential ones.
///
/// The window opens at the third miss in a row, is twice the distance read so far, and is refilled
/// when half of it is used. So a short range wastes little, and a long scan never waits.
package struct ReadAheadWindow {
    /// Misses count as sequential across cached or skipped blocks of this many bytes.
    private static let gapByteCountMax: UInt64 = 16 << 10
    private static let byteCountMin: UInt64 = 32 << 10
    private static let byteCountMax: UInt64 = 1 << 20
    private static let missCountMin: Int = 3

    private var context: UInt64 = 0
    /// The end of the last missed block, and that of the window.
    private var position: UInt64 = 0
    private var end: UInt64 = 0
    /// Of the current sequential run.
    private var missCount: Int = 0
    private var runByteCount: UInt64 = 0

    package init() {}

    /// Notes a miss of `block` in the file with this context, and returns the range to read ahead.
    package mutating func advance(to block: Range<UInt64>, context: UInt64, dataEnd: UInt64) -> Range<UInt64>? {
        // A run continues at the start of the next table.
        if context != self.context { (self.context, position, end) = (context, 0, 0) }
        if block.lowerBound < position || block.lowerBound > max(position, end) + Self.gapByteCountMax {
            (end, missCount, runByteCount) = (0, 0, 0)
        }
        position = block.upperBound
        missCount += 1
        runByteCount += UInt64(block.count)
        let byteCount: UInt64 = min(max(2 * runByteCount, Self.byteCountMin), Self.byteCountMax)
        guard missCount >= Self.missCountMin, end < min(position + byteCount / 2, dataEnd) else { return nil }
        let start: UInt64 = max(end, block.lowerBound)
        end = min(position + byteCount, dataEnd)
        return start..<end
    }

    /// Called before an iterator that may wait for the disk reads a block that is not cached. In
    /// reverse, offsets count from the end of the data.
    package mutating func willRead(_ ordinal: Int, of index: TableIndex, in table: TableReader, isReverse: Bool = false) {
        let dataEnd: UInt64 = index.offset(index.count)
        func oriented(_ range: Range<UInt64>) -> Range<UInt64> {
            isReverse ? dataEnd - range.upperBound..<dataEnd - range.lowerBound : range
        }
        let block: Range<UInt64> = oriented(index.offset(ordinal)..<index.offset(ordinal + 1))
        guard let range = advance(to: block, context: table.footer.fileContext, dataEnd: dataEnd) else { return }
        table.file.readAhead(oriented(range))
        table.cache.reads.readAheadByteCount.add(UInt64(range.count), ordering: .relaxed)
    }
}
