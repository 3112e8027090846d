import NIOConcurrencyHelpers
import NIOCore
import NIOPosix
import NexaWire

/// A mock node that responds with MOVED for the database `shop`, with generation 0 and no position.
final class RedirectingNode: Sendable {
    private let state: NIOLockedValueBox<(port: Int, count: Int)> = NIOLockedValueBox((0, 0))
    private let absent: String?

    /// With `absent`, it has a directory, and redirects only the requests that name that database.
    init(absent: String? = nil) { self.absent = absent }

    /// The number of MOVED responses so far.
    var redirectCount: Int { state.withLockedValue { $0.count } }

    func redirect(to port: Int) { state.withLockedValue { $0.port = port } }

    /// Returns the listening channel.
    func listen() async throws -> any Channel {
        try await ServerBootstrap(group: .singletonMultiThreadedEventLoopGroup).childChannelInitializer { channel in
            channel.eventLoop.makeCompletedFuture { try channel.pipeline.syncOperations.addHandler(Responder(self)) }
        }.bind(host: "127.0.0.1", port: 0).get()
    }

    private func response(to type: MessageType?, _ request: MessagePackValue?) -> (MessageType, MessagePackValue) {
        let features: MessagePackValue = ["request_id", "transactions"]
        if type == .connect {
            return (.success, ["features": features, "role_in_cluster": "single", "directory": .bool(absent != nil)])
        }
        if let absent, request?["database"]?.stringValue != absent, request?["to_database"]?.stringValue != absent {
            return (.success, ["count": 0])
        }
        if [.ping, .begin, .abort].contains(type) { return (.success, [:]) }
        let port: Int = state.withLockedValue { state in
            state.count += 1
            return state.port
        }
        let cluster: MessagePackValue = [.string("127.0.0.1:\(port)")]
        let database: MessagePackValue = .string(absent ?? "shop")
        return (.error, ["code": "MOVED", "error": "elsewhere", "database": database, "cluster": cluster, "generation": 0])
    }

    private final class Responder: ChannelInboundHandler {
        typealias InboundIn = ByteBuffer
        private let node: RedirectingNode
        private var input: ByteBuffer = ByteBuffer()

        init(_ node: RedirectingNode) { self.node = node }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            input.writeImmutableBuffer(unwrapInboundIn(data))
            while let length = input.getInteger(at: input.readerIndex + 8, as: UInt32.self),
                let frame = input.readBytes(length: FrameHeader.byteCount + Int(length))
            {
                let requestIDFlag: UInt8 = frame[7] & 1
                let fields: [UInt8] = Array(frame.dropFirst(FrameHeader.byteCount + 4 * Int(requestIDFlag)))
                let request: MessagePackValue? = try? MessagePackValue(decoding: fields)
                let (type, payload): (MessageType, MessagePackValue) = node.response(to: MessageType(rawValue: frame[5]), request)
                let body: [UInt8] = frame.dropFirst(FrameHeader.byteCount).prefix(4 * Int(requestIDFlag)) + payload.encoded()
                var output: ByteBuffer = ByteBuffer(bytes: frame.prefix(5))
                output.writeBytes([type.rawValue, 0, requestIDFlag])
                output.writeInteger(UInt32(body.count))
                output.writeBytes(body)
                context.channel.writeAndFlush(output, promise: nil)
            }
        }
    }
}
