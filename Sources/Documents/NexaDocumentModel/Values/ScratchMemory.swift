import NexaWire

/// Memory for the values that are computed for one row. What was allocated stays valid until `reset`.
final class ScratchMemory {
    private static let chunkByteCount = 64 << 10
    /// The largest value. It bounds the time of one copy, and lets lengths have 32 bits.
    static let valueByteCountMax: Int = 64 << 20

    /// Not allocated while `capacity` is 0: many pipelines compute no value.
    private var base = UnsafeMutableRawPointer(bitPattern: 16)!
    private var capacity = 0
    private var used = 0
    /// Chunks that are full, with the bytes that they have together.
    private var full: [UnsafeMutableRawBufferPointer] = []
    private var fullByteCount = 0
    private var memory: MemoryReservation

    init(_ context: WorkContext) { memory = MemoryReservation(context, for: "An expression") }

    deinit {
        reset()
        if capacity > 0 { base.deallocate() }
    }

    @inline(__always)
    func reset() {
        used = 0
        if !full.isEmpty { freeChunks() }
    }

    /// Whether it has more than its first chunk.
    var hasGrown: Bool { !full.isEmpty }

    private func freeChunks() {
        for chunk in full { chunk.deallocate() }
        full.removeAll()
        fullByteCount = 0
        defer { memory.shrink() }
        guard capacity > Self.chunkByteCount else { return }
        base.deallocate()
        capacity = Self.chunkByteCount
        base = .allocate(byteCount: capacity, alignment: 16)
    }

    /// `count` bytes that the caller writes.
    @inline(__always)
    func allocate(_ count: Int) throws(DocumentError) -> UnsafeMutableRawPointer {
        if capacity - used < count { try grow(count) }
        let start = base + used
        used += count
        return start
    }

    /// A position in the sequence of allocations.
    struct Mark {
        fileprivate let chunkCount: Int
        fileprivate let used: Int
        /// Of the chunks up to and including the current one.
        fileprivate let byteCount: Int
    }

    var mark: Mark { Mark(chunkCount: full.count, used: used, byteCount: fullByteCount + max(capacity, Self.chunkByteCount)) }

    /// Reuses what was allocated since `mark`, if that lies in one chunk.
    func rewind(to mark: Mark) { if full.count == mark.chunkCount { used = mark.used } }

    /// Declares that of all that was allocated since `mark`, only `value` is still needed, and returns it or a copy. The rest is
    /// freed once it is twice as large, so a loop needs memory for a few of its values and copies less than it has allocated.
    func keep(only value: ValueBytes, since mark: Mark) throws(DocumentError) -> ValueBytes {
        let byteCount: Int = value.count + Self.chunkByteCount
        guard fullByteCount + capacity - mark.byteCount > 2 * byteCount else { return value }
        try memory.grow(to: fullByteCount + capacity + byteCount)
        let chunk = UnsafeMutableRawPointer.allocate(byteCount: byteCount, alignment: 16)
        if let source = value.baseAddress { chunk.copyMemory(from: source, byteCount: value.count) }
        base.deallocate()
        while full.count > mark.chunkCount + 1 { full.removeLast().deallocate() }
        (base, capacity, used, fullByteCount) = (chunk, byteCount, value.count, mark.byteCount)
        memory.shrink(to: fullByteCount + capacity)
        return ValueBytes(start: chunk, count: value.count)
    }

    static func check(valueByteCount: Int) throws(DocumentError) {
        guard valueByteCount > valueByteCountMax else { return }
        throw DocumentError(
            .resultTooLarge, "An expression produces a value of more than \(valueByteCountMax >> 20) MiB",
            details: [.init("limit", .int(Int64(valueByteCountMax)))])
    }

    private func grow(_ count: Int) throws(DocumentError) {
        if capacity == 0 {
            (base, capacity) = (.allocate(byteCount: Self.chunkByteCount, alignment: 16), Self.chunkByteCount)
            if count <= capacity { return }
        }
        try Self.check(valueByteCount: count)
        let next = max(count, min(capacity * 2, 1 << 20))
        try memory.grow(to: fullByteCount + capacity + next)
        full.append(UnsafeMutableRawBufferPointer(start: base, count: capacity))
        fullByteCount += capacity
        capacity = next
        base = .allocate(byteCount: capacity, alignment: 16)
        used = 0
    }
}
