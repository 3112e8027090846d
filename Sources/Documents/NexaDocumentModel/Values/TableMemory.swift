import NexaWire

/// The memory of a hash table: chunks that never move, and the reservation for them and for the table's slots.
///
/// A table that can spill stays `headroomByteCount` ahead with spillable memory. When that is refused it is full, and the rest of
/// the current row still fits in most cases.
package final class TableMemory {
    private static let firstChunkByteCount: Int = 4 << 10
    private static let chunkByteCountMax: Int = 64 << 10
    private static let headroomByteCount: Int = 256 << 10

    private var reservation: MemoryReservation
    private var chunks: [UnsafeMutableRawPointer] = []
    private var position: UnsafeMutableRawPointer?
    private var freeByteCount: Int = 0
    private var byteCount: Int = 0
    private var chunkedByteCount: Int = 0
    /// The size at which the table is full even if memory is plentiful; nil: it cannot spill, and all its memory is required.
    package var spillByteCount: Int?
    /// The owner has to spill.
    package private(set) var isFull: Bool = false

    package init(_ context: WorkContext, for subject: StaticString, spillByteCount: Int?) {
        reservation = MemoryReservation(context, for: subject)
        self.spillByteCount = spillByteCount
    }

    deinit { for chunk in chunks { chunk.deallocate() } }

    /// Call before allocating `count` bytes outside of the chunks.
    package func charge(_ count: Int) throws(DocumentError) {
        let total = byteCount + count
        if let spillByteCount, total > Self.chunkByteCountMax || total > spillByteCount {
            let hasRoom = reservation.tryGrow(to: total + Self.headroomByteCount)
            if total > spillByteCount || (!hasRoom && total > MemoryReservation.spillFloorByteCount) { isFull = true }
        }
        try reservation.grow(to: total)
        byteCount = total
    }

    /// Whether `count` more bytes can be allocated without requiring much memory.
    package func mayAllocate(_ count: Int) -> Bool {
        count <= Self.headroomByteCount || reservation.tryGrow(to: byteCount + count)
    }

    package func refund(_ count: Int) { byteCount -= count }

    /// `count` bytes, aligned to 8, that are valid until `removeAll`.
    @inline(__always)
    package func allocate(_ count: Int) throws(DocumentError) -> UnsafeMutableRawPointer {
        let count = (count + 7) & ~7
        guard count <= freeByteCount, let start = position else { return try allocateChunk(for: count) }
        position = start + count
        freeByteCount -= count
        return start
    }

    @inline(never)
    private func allocateChunk(for count: Int) throws(DocumentError) -> UnsafeMutableRawPointer {
        if chunks.isEmpty {
            (position, freeByteCount) = (try addChunk(Self.firstChunkByteCount), Self.firstChunkByteCount)
            return try allocate(count)
        }
        let size = min(chunkedByteCount, Self.chunkByteCountMax)
        // A large value gets a chunk of its own, so at most a quarter of a chunk is wasted.
        if count > size / 4 { return try addChunk(count) }
        (position, freeByteCount) = (try addChunk(size), size)
        return try allocate(count)
    }

    private func addChunk(_ count: Int) throws(DocumentError) -> UnsafeMutableRawPointer {
        try charge(count)
        chunkedByteCount += count
        let chunk = UnsafeMutableRawPointer.allocate(byteCount: count, alignment: 8)
        chunks.append(chunk)
        return chunk
    }

    /// Frees all but the first chunk.
    package func removeAll() {
        isFull = false
        guard let first = chunks.first else { return }
        while chunks.count > 1 { chunks.removeLast().deallocate() }
        (position, freeByteCount) = (first, Self.firstChunkByteCount)
        byteCount -= chunkedByteCount - Self.firstChunkByteCount
        chunkedByteCount = Self.firstChunkByteCount
        if reservation.byteCount > Self.chunkByteCountMax { reservation.shrink(to: byteCount) }
    }
}
