/// Stops a listener of SwiftNIO from accepting while the process is short of file descriptors. It checks once a second whether it
/// can go on.
///
/// SwiftNIO's own `AcceptBackoffHandler` does not read, but leaves the socket registered for reading: while a client waits, the
/// event loop would run without a pause.

import Glibc
import Logging
import NIOCore

package final class AcceptPause: ChannelDuplexHandler {
    package typealias InboundIn = any Channel
    package typealias InboundOut = any Channel
    package typealias OutboundIn = Never

    private var shortage: DescriptorShortage
    private var isPaused = false

    /// `listener` is its name in the log.
    package init(listener: String, logger: Logger) {
        shortage = DescriptorShortage(listener: listener, logger: logger)
    }

    package func read(context: ChannelHandlerContext) {
        if isPaused || DescriptorBudget().isExhausted { pause(context) } else { context.read() }
    }

    package func errorCaught(context: ChannelHandlerContext, error: any Error) {
        switch (error as? IOError)?.errnoCode {
        case .some(let code) where DescriptorShortage.isMeant(by: code): pause(context)
        case ECONNABORTED: break  // a client that did not wait
        default: context.fireErrorCaught(error)
        }
    }

    private func pause(_ context: ChannelHandlerContext) {
        // Takes the socket out of the event loop's set, also if another handler has put it back during the pause.
        try? context.channel.syncOptions?.setOption(.autoRead, value: false)
        if isPaused { return }
        isPaused = true
        shortage.note()
        retryLater(context)
    }

    private func retryLater(_ context: ChannelHandlerContext) {
        context.eventLoop.assumeIsolated().scheduleTask(in: DescriptorShortage.pause) {
            guard context.channel.isActive else { return }
            if DescriptorBudget().isExhausted { return self.retryLater(context) }
            self.isPaused = false
            try? context.channel.syncOptions?.setOption(.autoRead, value: true)
        }
    }
}
