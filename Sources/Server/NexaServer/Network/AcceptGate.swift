import Glibc
import NIOCore
import NexaSettings

/// The handler of a SwiftNIO listener that gives each accepted channel its `ConnectionSlot`. It
/// stops accepting while there is no slot, and for a while when the process has no descriptor.
package final class AcceptGate: ChannelDuplexHandler {
    package typealias InboundIn = any Channel
    package typealias OutboundIn = Never

    /// The system lowers it to `net.core.somaxconn`.
    package static let backlog: Int32 = 4_096

    private let slots: ConnectionSlots
    private let port: ConnectionSlots.Port
    private var shortage: DescriptorShortage
    private var lacksDescriptors = false

    package init(_ slots: ConnectionSlots, _ port: ConnectionSlots.Port) {
        self.slots = slots
        self.port = port
        shortage = DescriptorShortage(listener: port.rawValue, logger: slots.logger)
    }

    package func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        // This reaches the channel's event loop before the initializer does.
        unwrapInboundIn(data).pipeline.addHandler(slots.admit(on: port)).whenFailure { _ in }
        context.fireChannelRead(data)
    }

    package func read(context: ChannelHandlerContext) {
        let gate = NIOLoopBound((handler: self, context: context), eventLoop: context.eventLoop)
        let resume: @Sendable () -> Void = { gate.eventLoop.execute { gate.value.handler.resume(gate.value.context) } }
        if lacksDescriptors || slots.mustPause(port, resume: resume) { pause(context) } else { context.read() }
    }

    package func errorCaught(context: ChannelHandlerContext, error: any Error) {
        switch (error as? IOError)?.errnoCode {
        case .some(let code) where DescriptorShortage.isMeant(by: code):
            pause(context)
            guard !exchange(&lacksDescriptors, with: true) else { return }
            shortage.note()
            context.eventLoop.assumeIsolated().scheduleTask(in: .milliseconds(250)) {
                self.lacksDescriptors = false
                self.resume(context)
            }
        case ECONNABORTED: break  // a client that did not wait
        default: context.fireErrorCaught(error)
        }
    }

    /// Takes the socket out of the event loop's set: it stays readable, and would wake the loop
    /// again and again.
    private func pause(_ context: ChannelHandlerContext) { try? context.channel.syncOptions?.setOption(.autoRead, value: false) }

    private func resume(_ context: ChannelHandlerContext) {
        if context.channel.isActive { try? context.channel.syncOptions?.setOption(.autoRead, value: true) }
    }
}
