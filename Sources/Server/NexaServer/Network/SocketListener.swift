/// Accepts TCP connections on a `SocketLoop`.
///
/// It stops accepting while `ConnectionSlots` has no slot, and for a while when the process has no
/// descriptor.

import CSupport
import Glibc
import NIOCore
import NexaSettings
import Synchronization

final class SocketListener: PolledDescriptor, @unchecked Sendable {
    /// How many clients are accepted before other sockets are served.
    private static let acceptCountMax = 64
    /// The system lowers it to `net.core.somaxconn`.
    private static let backlog: Int32 = 4_096
    /// Accepted sockets inherit these. The first keep-alive probe follows a minute of silence, and
    /// a peer that vanished is dropped after two. Linux's default is two hours, during which the
    /// connection would count against `max-connections`.
    private static let options: [(level: Int32, name: Int32, value: Int32)] = [
        (SOL_SOCKET, SO_REUSEADDR, 1), (Int32(IPPROTO_TCP), TCP_NODELAY, 1), (SOL_SOCKET, SO_KEEPALIVE, 1),
        (Int32(IPPROTO_TCP), TCP_KEEPIDLE, 60), (Int32(IPPROTO_TCP), TCP_KEEPINTVL, 10), (Int32(IPPROTO_TCP), TCP_KEEPCNT, 6),
    ]

    /// A bound socket that does not listen, for each kind of closed listener. It keeps the kernel
    /// from handing out the port as an ephemeral one while the node restarts within this process.
    private static let reservations = Mutex<[ConnectionSlots.Port: Int32]>([:])

    let port: ConnectionSlots.Port
    let address: SocketAddress
    private let descriptor: Int32
    private let loop: SocketLoop
    private let accept: (Int32, ConnectionSlot) -> Void
    private let slots: ConnectionSlots
    private var token: UInt32 = 0
    private var shortage: DescriptorShortage
    private var isClosed = false
    /// Time until the next attempt after a shortage of descriptors. Short at first: connections that have just been closed free
    /// their descriptors as soon as the loop has noticed.
    private var pauseTime = SocketListener.pauseTimeMin
    private static let pauseTimeMin = TimeAmount.milliseconds(10)

    /// `accept` takes over each connection's descriptor and slot, on `loop`. Throws an `IOError` or
    /// `SocketAddressError`.
    init(
        _ port: ConnectionSlots.Port, at address: (host: String, port: Int), slots: ConnectionSlots, loop: SocketLoop,
        accept: @escaping (Int32, ConnectionSlot) -> Void
    ) throws {
        let wanted = try SocketAddress.makeAddressResolvingHost(address.host, port: address.port)
        descriptor = try Self.open(at: wanted, listens: true)
        self.address = SocketAddress(of: descriptor) ?? wanted
        (self.port, self.slots, self.loop, self.accept) = (port, slots, loop, accept)
        shortage = DescriptorShortage(listener: port.rawValue, logger: slots.logger)
        loop.post {
            guard let token = loop.watch(self.descriptor, self) else { fatalError("the listener cannot be watched") }
            self.token = token
        }
    }

    private static func open(at address: SocketAddress, listens: Bool) throws -> Int32 {
        let family = address.protocol == .inet6 ? AF_INET6 : AF_INET
        let descriptor = socket(family, Int32(SOCK_STREAM.rawValue | SOCK_NONBLOCK.rawValue | SOCK_CLOEXEC.rawValue), 0)
        guard descriptor >= 0 else { throw IOError(errnoCode: errno, reason: "socket") }
        for option in options {
            var value: Int32 = option.value
            setsockopt(descriptor, option.level, option.name, &value, socklen_t(MemoryLayout<Int32>.size))
        }
        let status = address.withSockAddr { address, length in bind(descriptor, address, socklen_t(length)) }
        guard status == 0, !listens || listen(descriptor, backlog) == 0 else {
            let code = errno
            Glibc.close(descriptor)
            throw IOError(errnoCode: code, reason: "bind")
        }
        return descriptor
    }

    /// Accepts no more.
    func close() {
        loop.post {
            guard !self.isClosed else { return }
            self.isClosed = true
            self.loop.forget(self.token)
            Glibc.close(self.descriptor)
            guard let reserved = try? Self.open(at: self.address, listens: false) else { return }
            if let previous = Self.reservations.withLock({ $0.updateValue(reserved, forKey: self.port) }) {
                Glibc.close(previous)
            }
        }
    }

    // MARK: On the loop

    func becameReady(_ ready: UInt32) {
        for _ in 0..<Self.acceptCountMax {
            if slots.mustPause(port, resume: { self.loop.post { self.resume() } }) {
                return loop.change(descriptor, token, interests: 0)
            }
            let accepted = nexa_os_accept(descriptor)
            if accepted >= 0 {
                pauseTime = Self.pauseTimeMin
                accept(accepted, slots.admit(on: port))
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
        loop.scheduleTask(in: pauseTime) { self.resume() }
    }

    private func resume() {
        if !isClosed { loop.change(descriptor, token, interests: NEXA_POLL_READABLE) }
    }
}
