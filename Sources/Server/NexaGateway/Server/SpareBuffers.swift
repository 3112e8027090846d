/// The reusable buffers of one event loop, so that a small request allocates none. A buffer is free
/// again when its last reference is gone; if none is free, a new one is allocated.
///
/// `@unchecked Sendable`: the buffers are confined to the loop.

import NIOCore
import NexaWire

final class SpareBuffers: @unchecked Sendable {
    /// Larger contents get a buffer of their own.
    static let byteCountMax: Int = 16 << 10

    private let eventLoop: any EventLoop
    /// A request uses three at most: for the node, for the JSON text and for the socket.
    private var outputs: [4 of OutputBytes] = .init { _ in OutputBytes() }
    private var bytes = ByteBuffer()

    init(_ eventLoop: any EventLoop) { self.eventLoop = eventLoop }

    /// An empty buffer, on any thread.
    func output(capacity: Int) -> OutputBytes {
        guard capacity <= Self.byteCountMax, eventLoop.inEventLoop else { return OutputBytes(capacity: capacity) }
        for index in outputs.indices where isKnownUniquelyReferenced(&outputs[index]) {
            let output: OutputBytes = outputs[index]
            output.removeAll(keepingCapacity: output.capacityByteCount <= 4 * Self.byteCountMax)
            return output
        }
        return OutputBytes(capacity: capacity)
    }

    /// On the loop only.
    func copy(of source: UnsafeRawBufferPointer) -> ByteBuffer {
        guard source.count <= Self.byteCountMax else { return ByteBuffer(bytes: source) }
        bytes.clear(minimumCapacity: source.count)
        bytes.writeBytes(source)
        return bytes
    }
}
