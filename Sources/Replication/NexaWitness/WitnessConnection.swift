// One client of a witness: frames in, one answer each, in order.

import NIOCore
import NexaTLS
import NexaWire

final class WitnessConnection: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias OutboundOut = ByteBuffer

    /// A connection over which nothing has come for this long is closed.
    private static let silenceMax: TimeAmount = .seconds(15)
    private static let frameByteCountMax = WitnessRecords.valueByteCountMax + 1_024

    private let service: WitnessService
    private let parser = FrameParser(payloadByteCountMax: frameByteCountMax, acceptedFlags: .requestID)
    private let output = OutputBytes(capacity: 512)
    private var input = ByteBuffer()
    private var address: [UInt8] = []
    private var silence: Scheduled<Void>?
    private var isLoggedIn: Bool
    private var isClosing = false
    private var isCounted = false

    init(service: WitnessService) {
        self.service = service
        isLoggedIn = !service.asksForPassword
    }

    // MARK: Channel events

    func channelActive(context: ChannelHandlerContext) {
        address = Array((context.channel.remoteAddress?.ipAddress ?? "").utf8)
        service.connectionCount += 1
        isCounted = true
        if service.connectionCount > WitnessService.connectionCountMax {
            return refuse(
                WireError(.overloaded, "This witness serves at most \(WitnessService.connectionCountMax) connections"), nil,
                context)
        }
        awaitWord(context)
    }

    func channelInactive(context: ChannelHandlerContext) { forget() }
    func handlerRemoved(context: ChannelHandlerContext) { forget() }
    func errorCaught(context: ChannelHandlerContext, error: any Error) { context.close(promise: nil) }

    /// Closes the connection of a client that does not read its answers.
    func channelWritabilityChanged(context: ChannelHandlerContext) {
        if !context.channel.isWritable { context.close(promise: nil) }
    }

    private func forget() {
        silence?.cancel()
        isClosing = true
        guard isCounted else { return }
        isCounted = false
        service.connectionCount -= 1
    }

    private func awaitWord(_ context: ChannelHandlerContext) {
        silence?.cancel()
        silence = context.eventLoop.assumeIsolated().scheduleTask(in: Self.silenceMax) { context.close(promise: nil) }
    }

    // MARK: Requests

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        var bytes = unwrapInboundIn(data)
        input.writeBuffer(&bytes)
        while !isClosing {
            let step = input.withUnsafeReadableBytes { bytes in take(parser.step(bytes), context) }
            guard let used = step else { break }
            input.moveReaderIndex(forwardBy: used)
            awaitWord(context)
        }
        input.discardReadBytes()
        flush(context)
    }

    /// The bytes that were used; nil when more have to come.
    private func take(_ step: FrameStep, _ context: ChannelHandlerContext) -> Int? {
        switch step {
        case .needMoreBytes: return nil
        case .frame(let frame):
            do throws(WireError) {
                try serve(frame)
            } catch {
                output.writeErrorFrame(error, requestID: frame.requestID)
            }
            return frame.byteCount
        case .rejected(let rejection):
            output.writeErrorFrame(rejection.error, requestID: rejection.requestID)
            return rejection.byteCount
        case .failed(let error):
            refuse(error, nil, context)
            return nil
        }
    }

    private func serve(_ frame: Frame) throws(WireError) {
        guard let type = frame.type, type.isRequest else {
            throw WireError(.unknownType, "Unknown message type: \(frame.header.type)")
        }
        let request: MessagePackValue
        do throws(MessagePackError) {
            request = frame.payload.isEmpty ? .map([]) : try MessagePackValue(decoding: frame.payload)
        } catch {
            throw WireError(.badPayload, "The payload is not valid MessagePack: \(error)")
        }
        switch type {
        case .connect:
            try service.logIn(request, address: address)
            isLoggedIn = true
            answer(.success, service.greeting, frame)
        case .ping: answer(.pong, .map([.init("status", "ok")]), frame)
        case .disconnect:
            answer(.success, .map([.init("status", "goodbye")]), frame)
            isClosing = true
        case .status, .sharedRecord:
            guard isLoggedIn else { throw WireError(.unauthenticated, "Not authenticated: send CONNECT with a password first") }
            answer(.success, type == .status ? service.status : try service.answer(request), frame)
        default: throw WireError(.unsupported, "This is a witness: it stores no documents and does not support \(type.name)")
        }
    }

    // MARK: Answers

    private func answer(_ type: MessageType, _ value: MessagePackValue, _ frame: Frame) {
        let mark = output.beginFrame(type, requestID: frame.requestID)
        value.encode(into: output)
        output.endFrame(mark)
    }

    private func refuse(_ error: WireError, _ requestID: UInt32?, _ context: ChannelHandlerContext) {
        output.writeErrorFrame(error, requestID: requestID)
        isClosing = true
        flush(context)
    }

    private func flush(_ context: ChannelHandlerContext) {
        guard !output.isEmpty else { return }
        let answers = ByteBuffer(bytes: output.bytes)
        output.removeAll(keepingCapacity: true)
        guard isClosing else { return context.writeAndFlush(wrapOutboundOut(answers), promise: nil) }
        let bound = NIOLoopBound(context, eventLoop: context.eventLoop)
        context.writeAndFlush(wrapOutboundOut(answers)).whenComplete { _ in bound.value.close(promise: nil) }
    }
}
