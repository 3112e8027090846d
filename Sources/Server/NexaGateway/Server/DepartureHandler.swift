/// Detects that the client of an HTTP connection has disconnected during its request, and ends the work for it.
///
/// A client that closes only its sending side looks the same as one that has disconnected, until something is written to it. So
/// it gets one more second for its answer, or for each part of a streamed answer; then the work ends. Used only on its event
/// loop.

import NIOCore
import NexaServer

final class DepartureHandler: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = Never

    private static let patience = TimeAmount.seconds(1)

    private var client: LocalClient?
    /// Counts the requests and stream steps, to identify the current one.
    private var number = 0
    private var inputHasEnded = false

    /// Records that `client` works on the current request. Answers the number of this step.
    func begin(_ client: LocalClient, on eventLoop: any EventLoop) -> Int {
        number += 1
        self.client = client
        if inputHasEnded { loseHope(eventLoop) }
        return number
    }

    func end(_ number: Int) {
        if self.number == number { client = nil }
    }

    private func loseHope(_ eventLoop: any EventLoop) {
        let bound = NIOLoopBound(self, eventLoop: eventLoop)
        eventLoop.scheduleTask(in: Self.patience) { [number] in
            if bound.value.number == number { bound.value.client?.close() }
        }
    }

    func channelInactive(context: ChannelHandlerContext) {
        client?.close()
        client = nil
        context.fireChannelInactive()
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if case .some(ChannelEvent.inputClosed) = event as? ChannelEvent {
            inputHasEnded = true
            if client != nil { loseHope(context.eventLoop) }
        }
        context.fireUserInboundEventTriggered(event)
    }
}

/// Watches the client's connection during one request to the node, or one step of a stream.
struct Departure: Sendable {
    private let handler: NIOLoopBound<DepartureHandler>?
    private let number: Int

    init(_ channel: any Channel, _ client: LocalClient) async {
        let eventLoop = channel.eventLoop
        if eventLoop.inEventLoop {
            self.init(onLoopOf: channel, client)
        } else {
            self = await withCheckedContinuation { continuation in
                eventLoop.execute { continuation.resume(returning: Departure(onLoopOf: channel, client)) }
            }
        }
    }

    private init(onLoopOf channel: any Channel, _ client: LocalClient) {
        // A closed channel has no handlers any more.
        guard let found = try? channel.pipeline.syncOperations.handler(type: DepartureHandler.self) else {
            client.close()
            (handler, number) = (nil, 0)
            return
        }
        number = found.begin(client, on: channel.eventLoop)
        handler = NIOLoopBound(found, eventLoop: channel.eventLoop)
    }

    func end() {
        guard let handler else { return }
        if handler.eventLoop.inEventLoop { return handler.value.end(number) }
        handler.eventLoop.execute { [number] in handler.value.end(number) }
    }
}
