/// The answer to a streamed query while it arrives. It uses a connection alone until the last frame was read; then the
/// connection returns to its pool.

import NIOCore
import NexaServer
import NexaWire
import Synchronization

final class NodeStream: Sendable {
    /// STREAM_START, or the whole answer if the node does not stream it.
    let first: LocalFrame
    private let access: NodeAccess
    private let pooled: ConnectionPool.Connection
    private let connection: NodeConnection
    private let number: UInt64?
    private let isDone: Atomic<Bool>

    fileprivate init(
        first: LocalFrame, _ access: NodeAccess, _ pooled: ConnectionPool.Connection, _ connection: NodeConnection
    ) throws(Problem) {
        self.first = first
        self.access = access
        self.pooled = pooled
        self.connection = connection
        number = first.type == .streamStart ? try first.payload.number("stream") : nil
        isDone = Atomic(number == nil)
        if number == nil { access.giveBack(pooled) }
    }

    /// If the reader stops early, the connection is closed, and so the node ends the stream.
    deinit {
        if !isDone.load(ordering: .relaxed) { connection.client.close() }
    }

    /// The frame after `frame`; nil after the last one. For each chunk that was read the node may send another one.
    func next(after frame: LocalFrame) async throws(Problem) -> LocalFrame? {
        guard let number else { return nil }
        if frame.type == .streamEnd {
            isDone.store(true, ordering: .relaxed)
            access.giveBack(pooled)
            return nil
        }
        if frame.type == .streamChunk { connection.client.addCredit(stream: number) }
        let step: Int = access.departure.begin(connection.client)
        defer { access.departure.end(step) }
        return try await connection.next()
    }
}

extension NodeAccess {
    /// Sends a request for a stream and waits for the first frame.
    func openStream(
        _ frame: OutputBytes, _ state: ExchangeState, traceparent: String?
    ) async throws(Problem) -> NodeStream {
        let pooled = try await connect(state, traceparent: traceparent)
        let connection = NodeConnection(client: pooled.client, state: state, traceparent: traceparent)
        let step: Int = departure.begin(pooled.client)
        defer { departure.end(step) }
        do throws(Problem) {
            return try NodeStream(first: try await connection.ask(frame), self, pooled, connection)
        } catch {
            giveBack(pooled, after: error)
            throw error
        }
    }
}

extension ByteBuffer {
    /// The number in the field `field` of a payload that is a map.
    func number(_ field: StaticString) throws(Problem) -> UInt64? {
        try withMessagePack { (reader: inout MessagePackReader) throws(MessagePackError) in
            for _ in 0..<(try reader.readMapHeader()) {
                if try reader.readStringBytes().equals(field) { return try reader.readUInt64() }
                try reader.skipValue()
            }
            return nil
        }
    }
}
