// The record that a witness keeps (`nexadb witness`), over its protocol: CONNECT and SHARED_RECORD in one go.

import NIOCore
import NexaOutbound
import NexaReplication
import NexaSettings
import NexaWire

package struct WitnessRecord: SharedRecord {
    let connection: CoordinatorConnection
    let endpoint: String
    let name: String
    let credentials: CoordinatorCredentials?

    package func read(_ deliver: @escaping @Sendable (Result<SharedValue?, SharedRecordFailure>) -> Void) {
        perform([.init("name", .string(name))]).flatMapThrowing { response -> SharedValue? in
            switch (response["value"], response["version"]?.unsignedValue) {
            case (.null, .some): return nil
            case (.binary(let bytes), .some(let version)): return SharedValue(bytes: bytes, version: version)
            default: throw SharedRecordFailure("not a witness")
            }
        }.deliver(deliver)
    }

    package func write(
        _ bytes: [UInt8], over version: UInt64, _ deliver: @escaping @Sendable (Result<Bool, SharedRecordFailure>) -> Void
    ) {
        perform([.init("name", .string(name)), .init("version", .uint(version)), .init("value", .binary(bytes))])
            .flatMapThrowing { response in
                guard let isWritten = response["written"]?.boolValue else { throw SharedRecordFailure("not a witness") }
                return isWritten
            }.deliver(deliver)
    }

    private func perform(_ fields: [MessagePackValue.Entry]) -> EventLoopFuture<MessagePackValue> {
        let output = OutputBytes(capacity: 512)
        var hello: [MessagePackValue.Entry] = [.init("client", "nexadb-node"), .init("dialect", "plain")]
        if let credentials { hello.append(.init("password", .string(credentials.password))) }
        if let user = credentials?.user { hello.append(.init("username", .string(user))) }
        for (type, payload) in [(MessageType.connect, hello), (.sharedRecord, fields)] {
            let mark = output.beginFrame(type)
            MessagePackValue.map(payload).encode(into: output)
            output.endFrame(mark)
        }
        let request = Array(output.bytes)
        return connection.perform(endpoint) { connector in
            let response = connector.makePromise(of: MessagePackValue.self)
            connector.connect { try $0.addHandler(WitnessExchange(request, response)) }
                .map { channel in response.futureResult.whenComplete { _ in channel.close(promise: nil) } }
                .cascadeFailure(to: response)
            return response.futureResult
        }
    }
}

/// Sends CONNECT and one request, and returns the second response.
private final class WitnessExchange: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    private let request: [UInt8]
    private let response: EventLoopPromise<MessagePackValue>
    private let parser = FrameParser(payloadByteCountMax: 64 << 10, acceptedFlags: [])
    private var input = ByteBuffer()
    private var isConnected = false

    init(_ request: [UInt8], _ response: EventLoopPromise<MessagePackValue>) {
        self.request = request
        self.response = response
    }

    func channelActive(context: ChannelHandlerContext) {
        context.writeAndFlush(wrapOutboundOut(ByteBuffer(bytes: request)), promise: nil)
    }

    func channelInactive(context: ChannelHandlerContext) { response.fail(ExchangeFailure.closed) }
    func errorCaught(context: ChannelHandlerContext, error: any Error) { response.fail(error) }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        var bytes = unwrapInboundIn(data)
        input.writeBuffer(&bytes)
        while let used = input.withUnsafeReadableBytes({ take(parser.step($0)) }) { input.moveReaderIndex(forwardBy: used) }
    }

    /// The bytes that were used; nil when there is nothing more to take.
    private func take(_ step: FrameStep) -> Int? {
        switch step {
        case .needMoreBytes: return nil
        case .frame(let frame):
            let value = (try? MessagePackValue(decoding: frame.payload)) ?? .null
            guard frame.type == .success else {
                response.fail(
                    SharedRecordFailure(value["error"]?.stringValue ?? "unexpected response \(frame.type?.name ?? "nonsense")"))
                return nil
            }
            if isConnected { response.succeed(value) }
            isConnected = true
            return frame.byteCount
        case .rejected, .failed:
            response.fail(SharedRecordFailure("not a witness"))
            return nil
        }
    }
}
