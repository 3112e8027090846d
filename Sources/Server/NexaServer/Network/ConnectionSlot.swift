import Glibc
import NIOCore
import NexaSettings

/// One connection's place in `ConnectionSlots`.
///
/// `@unchecked Sendable`: used only on the event loop that has the connection.
package final class ConnectionSlot: @unchecked Sendable {
    /// How long a connection may stay in an overflow pool, and how long it may be silent there.
    /// The shortest time still covers a round trip between continents.
    private static let overflowTime = TimeAmount.seconds(3)
    private static let silentMilliseconds: UInt32 = 1_000
    private static let contendedSilentMilliseconds: UInt32 = 250
    private static let checkInterval = TimeAmount.milliseconds(50)

    private let slots: ConnectionSlots
    private var timer: Scheduled<Void>?
    /// Nil once it is released.
    private(set) var pool: ConnectionSlots.Pool?
    /// Why it is not a client's slot; nil if it is one, and on the admin port.
    package private(set) var limit: ConnectionSlots.Limit?

    init(_ slots: ConnectionSlots, _ pool: ConnectionSlots.Pool, limit: ConnectionSlots.Limit?) {
        self.slots = slots
        self.pool = pool
        self.limit = limit
    }

    deinit { release() }

    func release() {
        timer.take()?.cancel()
        if let pool = pool.take() { slots.release(pool) }
    }

    /// Exchanges the slot for one of `target`. Returns false if there is none.
    func move(to target: ConnectionSlots.Pool) -> Bool {
        guard pool != nil else { return false }
        if target.isClient {
            limit = slots.takeClientSlot(target)
            guard limit == nil else { return false }
        } else {
            guard slots.take(target) else { return false }
        }
        release()
        pool = target
        return true
    }

    var isContended: Bool { pool.map(slots.isContended) ?? false }

    /// The reason why this client has to give its descriptor back to the engine, if it has to.
    package func takeExcess() -> ConnectionSlots.Limit? { pool?.isClient == true ? slots.takeExcess() : nil }

    // MARK: Silent connections

    /// Calls `evict` if the connection is silent for too long while it has its present slot. On the
    /// admin port that matters only while others wait.
    ///
    /// The kernel measures the silence, including the time in the backlog. A connection that has
    /// waited there without sending is thus evicted at once, so the waits of the connections ahead
    /// of a member do not add up. While `isServed`, the client waits for the node and is not
    /// silent.
    func watch(
        _ descriptor: Int32, on eventLoop: any EventLoop, isServed: @escaping () -> Bool = { false }, evict: @escaping () -> Void
    ) {
        let end = NIODeadline.now() + Self.overflowTime
        func check() {
            timer = nil
            guard pool != nil else { return }
            let silence = isServed() ? 0 : Self.silence(of: descriptor)
            let isLate = pool != .admin && (silence >= Self.silentMilliseconds || .now() >= end)
            if isLate || (silence >= Self.contendedSilentMilliseconds && isContended) { return evict() }
            let next = NIOLoopBound(check, eventLoop: eventLoop)
            timer = eventLoop.scheduleTask(in: Self.checkInterval) { next.value() }
        }
        check()
    }

    /// The same for a channel, which need not be active yet.
    package func watch(_ channel: any Channel, evict: @escaping () -> Void) {
        watch((channel as? SocketChannel)?.descriptor ?? -1, on: channel.eventLoop, evict: evict)
    }

    /// Milliseconds since data was last sent or received; 0 while there is unread input.
    private static func silence(of descriptor: Int32) -> UInt32 {
        var request = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
        var (info, size) = (tcp_info(), socklen_t(MemoryLayout<tcp_info>.size))
        guard poll(&request, 1, 0) == 0, getsockopt(descriptor, Int32(IPPROTO_TCP), TCP_INFO, &info, &size) == 0 else { return 0 }
        return min(info.tcpi_last_data_recv, info.tcpi_last_data_sent)
    }
}
