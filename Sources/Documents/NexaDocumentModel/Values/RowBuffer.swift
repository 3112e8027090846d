import NexaWire

/// A growable buffer whose capacity is reserved from the work memory before it is allocated.
package final class RowBuffer {
    /// A stage does not keep a row of this size longer than it needs it.
    package static let largeByteCount: Int = 256 << 10
    /// Free after each `reserve`, for headers and numbers that are written to `output` directly.
    private static let slackByteCount: Int = 64
    private static let initialByteCount: Int = 256

    /// A constant, so that its use counts no reference. `reserve` and `release` move its bytes.
    package let output = OutputBytes(capacity: RowBuffer.initialByteCount)
    private var capacity: Int = RowBuffer.initialByteCount
    private var memory: MemoryReservation

    package init(_ context: WorkContext, for subject: StaticString = "A row of the pipeline") {
        memory = MemoryReservation(context, for: subject)
    }

    package var bytes: ValueBytes { output.bytes }
    package var byteCount: Int { output.byteCount }

    /// Makes room for `count` more bytes and a few headers.
    @inline(__always)
    package func reserve(_ count: Int = 0) throws(DocumentError) {
        let needed = output.byteCount + count + Self.slackByteCount
        if needed > capacity { try grow(to: needed) }
    }

    @inline(never)
    private func grow(to needed: Int) throws(DocumentError) {
        let larger = max(needed + Self.initialByteCount, capacity + capacity / 2)
        try memory.grow(to: capacity + larger)
        output.resize(to: larger)
        capacity = larger
        memory.shrink(to: larger)
    }

    @inline(__always)
    package func append(_ bytes: UnsafeRawBufferPointer) throws(DocumentError) {
        try reserve(bytes.count)
        output.append(bytes)
    }

    @inline(__always)
    package func append(_ bytes: [UInt8]) throws(DocumentError) {
        try reserve(bytes.count)
        output.append(bytes)
    }

    /// Appends a field's name as a MessagePack string.
    @inline(__always)
    package func append(name: UnsafeRawBufferPointer) throws(DocumentError) {
        try reserve(name.count)
        output.writeString(bytes: name)
    }

    package func removeAll() { output.removeAll() }

    /// Removes all bytes, and frees the memory if it is large.
    @inline(__always)
    package func release() {
        if capacity > 2 * Self.largeByteCount { free() } else { output.removeAll() }
    }

    @inline(never)
    package func free() {
        output.removeAll()
        output.resize(to: Self.initialByteCount)
        capacity = Self.initialByteCount
        memory.shrink()
    }
}
