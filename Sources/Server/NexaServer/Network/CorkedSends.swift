import NIOCore
import NexaCommands
import NexaSystem

/// Collects the small responses of several connections of one loop, and sends them with one system
/// call. Each stays in its connection's `unsent` until then, so a socket that takes only a part is
/// treated like any other full socket.
///
/// Invariant: a connection is corked only between `open` and `close`.
final class CorkedSends {
    /// For more bytes, the copy costs more than the batch saves.
    private static let byteCountMax: Int = 4 << 10

    private let batch: SocketBatch
    private var isOpen: Bool = false
    private var corked: [SocketConnection] = []
    /// Empty buffers, so that a send allocates nothing.
    private var spares: [ByteBuffer] = []

    init(_ batch: SocketBatch) { self.batch = batch }

    /// Begins to cork if `count` connections are enough. Returns whether the caller must `close`.
    @inline(__always)
    func open(count: Int) -> Bool {
        guard count >= SocketBatch.countMin, !isOpen, batch.usesIOUring else { return false }
        isOpen = true
        return true
    }

    func close() {
        isOpen = false
        flush()
    }

    func accepts(byteCount: Int) -> Bool { isOpen && byteCount <= Self.byteCountMax }

    func copy(of bytes: UnsafeRawBufferPointer) -> ByteBuffer {
        var buffer: ByteBuffer = spares.popLast() ?? ByteBuffer()
        buffer.writeBytes(bytes)
        return buffer
    }

    /// Call before the connection is corked, because this may send the earlier ones.
    func add(_ connection: SocketConnection) {
        if corked.count == SocketBatch.countMax { flush() }
        corked.append(connection)
    }

    func recycle(_ buffer: consuming ByteBuffer) {
        guard spares.count < SocketBatch.countMax else { return }
        buffer.clear()
        spares.append(buffer)
    }

    func flush() {
        guard !corked.isEmpty else { return }
        // A connection that has sent more since is no longer corked, or is listed twice.
        corked.removeAll { !exchange(&$0.isCorked, with: false) }
        // The storage of `unsent` does not move until it is changed.
        for connection: SocketConnection in corked {
            connection.unsent.withUnsafeReadableBytes { batch.add(connection.descriptor, $0) }
        }
        if batch.run(.send) { corked[0].handler.loop.metrics.add(to: .socketBatches) }
        for place: Int in corked.indices { corked[place].sentCorked(batch.result(at: place)) }
        corked.removeAll(keepingCapacity: true)
    }
}
