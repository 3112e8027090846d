import CSupport
import NexaDocuments

/// A vector rotated and quantised for a `CentroidTable`, with scratch memory. Reusable for any
/// vector and table. Confined to one thread.
package final class PreparedVector {
    /// The rotated vector: `codeDimensions` floats, 64-aligned.
    package var rotated: UnsafeMutablePointer<Float> { memory.start.assumingMemoryBound(to: Float.self) }
    /// `rotated` quantised to int8, in units of `scale`.
    package var quantised: UnsafeMutablePointer<Int8> { (memory.start + 4 * dimensions).assumingMemoryBound(to: Int8.self) }
    package var scale: Float = 0
    /// The factor by which the vector was scaled: 1 except in `dot` searches.
    package var factor = 1.0
    /// Scratch space for as many comparisons as the table makes at once.
    var dots: UnsafeMutablePointer<Int32> { (memory.start + 5 * dimensions).assumingMemoryBound(to: Int32.self) }
    var orders: UnsafeMutablePointer<Float> { UnsafeMutableRawPointer(dots + rowCount).assumingMemoryBound(to: Float.self) }
    private var memory = AlignedBytes(count: 0)
    private var dimensions = 0
    private var rowCount = 0

    package init() {}

    deinit { memory.deallocate() }

    /// Discards the vector if it needs more memory.
    func reserve(dimensions: Int, rowCount: Int) {
        guard dimensions > self.dimensions || rowCount > self.rowCount else { return }
        (self.dimensions, self.rowCount) = (max(dimensions, self.dimensions), max(rowCount, self.rowCount))
        memory.deallocate()
        memory = AlignedBytes(count: 5 * self.dimensions + 8 * self.rowCount)
    }
}

/// Uninitialised memory that starts on a cache line. It is aligned within a plain allocation, since
/// glibc's aligned ones bypass the thread's cache and take several times as long. Its owner must
/// free it.
struct AlignedBytes {
    let start: UnsafeMutableRawPointer
    private let allocation: UnsafeMutableRawPointer

    init(count: Int) {
        allocation = .allocate(byteCount: count + 48, alignment: 16)
        start = allocation + (-Int(bitPattern: allocation) & 63)
    }

    func deallocate() { allocation.deallocate() }
}
