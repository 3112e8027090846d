/// The interface to a `LocalConnection` for tasks, from any thread. On the connection's own event loop there is no thread switch,
/// and a read that is answered from memory does not suspend.

import NIOCore
import NexaTLS
import NexaWire

/// The connection has ended: the node stops, or the task was cancelled. What became of the request is unknown.
package struct LocalConnectionClosed: Error {}

/// `@unchecked Sendable`: it uses the connection only on its loop.
package struct LocalClient: @unchecked Sendable {
    private let connection: LocalConnection

    init(_ connection: LocalConnection) { self.connection = connection }

    private var eventLoop: any EventLoop { connection.eventLoop }

    /// Sends a request, one whole frame, and waits for the first frame of its response. Cancelling
    /// the task ends the connection.
    nonisolated(nonsending) package func request(_ frame: OutputBytes) async throws(LocalConnectionClosed) -> LocalFrame {
        if eventLoop.inEventLoop {
            connection.begin(frame.bytes)
            if let answer = connection.nextIfThere() { return answer }
        } else {
            let bytes = Array(frame.bytes)
            onLoop { connection in bytes.withUnsafeBytes(connection.begin) }
        }
        return try await next()
    }

    /// Waits for the next frame of a response that is a stream.
    nonisolated(nonsending) package func next() async throws(LocalConnectionClosed) -> LocalFrame {
        let frame = await withTaskCancellationHandler {
            await withUnsafeContinuation { continuation in
                onLoop { $0.next { continuation.resume(returning: $0) } }
            }
        } onCancel: {
            onLoop { $0.close() }
        }
        guard let frame else { throw LocalConnectionClosed() }
        return frame
    }

    /// Waits for the next frame, and returns it with all others that have arrived.
    package func nextBatch() async throws(LocalConnectionClosed) -> [LocalFrame] {
        let first: LocalFrame = try await next()
        return [first] + (await read { $0.takeAll() })
    }

    package func account() async -> LocalAccount { await read { $0.account } }

    private func read<Value: Sendable>(_ body: @escaping @Sendable (LocalConnection) -> Value) async -> Value {
        await withCheckedContinuation { continuation in onLoop { continuation.resume(returning: body($0)) } }
    }

    /// Lets the stream that is the response continue by `count` chunks.
    package func addCredit(stream: UInt64, count: Int = 1) {
        let frame = OutputBytes(capacity: 64)
        let mark = frame.beginFrame(.cursorCredit)
        frame.writeMapHeader(2)
        frame.writeString("stream")
        frame.writeUInt(stream)
        frame.writeString("credit")
        frame.writeInt(count)
        frame.endFrame(mark)
        let bytes = Array(frame.bytes)
        onLoop { connection in bytes.withUnsafeBytes { connection.add($0) } }
    }

    package func close() { onLoop { $0.close() } }

    /// On its loop only.
    package var isClosed: Bool { connection.isClosed }

    /// A pooled connection is idle, and so counts against no limit. On its loop only.
    package func rest() { connection.rest() }

    /// A pooled connection now serves the client at `address`. On its loop only.
    package func reassign(to address: SocketAddress?) { connection.address = address }

    private func onLoop(_ body: @escaping @Sendable (LocalConnection) -> Void) {
        if eventLoop.inEventLoop { return body(connection) }
        eventLoop.execute { body(self.connection) }
    }
}

/// Where local connections are opened: one of a node's event loops.
package struct LocalPort: Sendable {
    package let eventLoop: any EventLoop
    private let loop: NIOLoopBound<LoopContext>

    init(_ loop: NIOLoopBound<LoopContext>) {
        self.loop = loop
        eventLoop = loop.eventLoop
    }

    /// On the loop only.
    package func open(address: SocketAddress?, certifiedUser: CertifiedUser? = nil) -> LocalClient {
        LocalClient(LocalConnection(loop: loop.value, on: eventLoop, address: address, certifiedUser: certifiedUser))
    }
}
