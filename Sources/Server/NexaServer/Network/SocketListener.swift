/// Accepts TCP connections on the first `SocketLoop`, which serves them until `LoopBalancer` gives
/// some to others.
///
/// It stops accepting while `ConnectionSlots` has no slot, and for a while when the process has no
/// descriptor.

import CSupport
import Glibc
import NIOCore
import NexaSettings

final class SocketListener: PolledDescriptor, @unchecked Sendable {
    /// How many clients are accepted before other sockets are served.
    private static let acceptCountMax = 64

    let address: SocketAddress
    private let descriptor: Int32
    private let loop: SocketLoop
    private let context: NIOLoopBound<LoopContext>
    private let slots: ConnectionSlots
    private var token: UInt32 = 0
    private var shortage: DescriptorShortage
    private var isClosed = false
    /// Time until the next attempt after a shortage of descriptors. Short at first: connections that have just been closed free
    /// their descriptors as soon as the loop has noticed.
    private var pauseTime = SocketListener.pauseTimeMin
    private static let pauseTimeMin = TimeAmount.milliseconds(10)

    /// Listens, and accepts as soon as `start` is called. Throws an `IOError` or `SocketAddressError`.
    init(host: String, port: Int, slots: ConnectionSlots, loop: SocketLoop, context: NIOLoopBound<LoopContext>) throws {
        let wanted = try SocketAddress.makeAddressResolvingHost(host, port: port)
        descriptor = try Self.listen(at: wanted)
        address = SocketAddress(of: descriptor) ?? wanted
        self.loop = loop
        self.context = context
        self.slots = slots
        shortage = DescriptorShortage(listener: "port", logger: slots.logger)
    }

    private static func listen(at address: SocketAddress) throws -> Int32 {
        let family = address.protocol == .inet6 ? AF_INET6 : AF_INET
        let descriptor = socket(family, Int32(SOCK_STREAM.rawValue | SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue), 0)
        guard descriptor >= 0 else { throw IOError(errnoCode: errno, reason: "socket") }
        // Accepted sockets inherit the options.
        for option in KeepAlive.options + [(SOL_SOCKET, SO_REUSEADDR, 1), (Int32(IPPROTO_TCP), TCP_NODELAY, 1)] {
            var value: Int32 = option.value
            setsockopt(descriptor, option.level, option.name, &value, socklen_t(MemoryLayout<Int32>.size))
        }
        let status = address.withSockAddr { address, length in bind(descriptor, address, socklen_t(length)) }
        guard status == 0, Glibc.listen(descriptor, AcceptGate.backlog) == 0 else {
            let code = errno
            Glibc.close(descriptor)
            throw IOError(errnoCode: code, reason: "bind")
        }
        return descriptor
    }

    func start() {
        loop.post {
            guard let token = self.loop.watch(self.descriptor, self) else { fatalError("the listener cannot be watched") }
            self.token = token
        }
    }

    /// Accepts no more.
    func close() {
        loop.post {
            guard !self.isClosed else { return }
            self.isClosed = true
            self.loop.forget(self.token)
            Glibc.close(self.descriptor)
        }
    }

    // MARK: On the loop

    func becameReady(_ ready: UInt32) {
        for _ in 0..<Self.acceptCountMax {
            if slots.mustPause(.nexa, resume: { self.loop.post { self.resume() } }) {
                return loop.change(descriptor, token, interests: 0)
            }
            let accepted = nexa_os_accept(descriptor)
            if accepted >= 0 {
                pauseTime = Self.pauseTimeMin
                _ = SocketConnection(descriptor: accepted, slot: slots.admit(on: .nexa), loop: loop, context: context.value)
            } else if DescriptorShortage.isMeant(by: -accepted) {
                return pause()
            } else if accepted != -ECONNABORTED && accepted != -EINTR {
                return
            }
        }
    }

    /// Stops watching the socket for a while: it stays readable during the shortage and would wake the loop again and again.
    private func pause() {
        shortage.note()
        loop.change(descriptor, token, interests: 0)
        defer { pauseTime = min(pauseTime * 2, DescriptorShortage.pause) }
        _ = loop.scheduleTask(in: pauseTime) { self.resume() }
    }

    private func resume() {
        if !isClosed { loop.change(descriptor, token, interests: NEXA_POLL_READABLE) }
    }
}
