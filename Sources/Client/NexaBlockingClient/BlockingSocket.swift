import Glibc
import NIOCore
import NexaResolver
import NexaTLS

/// A TCP stream with blocking calls that have time limits.
///
/// Invariant: the descriptor is non-blocking throughout; waiting happens in poll(2) only, so no call outlives its deadline. The
/// socket owns the descriptor until `releaseDescriptor` hands it to the caller. Confined to one thread.
package final class BlockingSocket {
    private var descriptor: Int32
    package let endpoint: Endpoint
    /// Called after each `silenceInterval` of a wait; if it returns true, the wait times out at once.
    var shouldStopWaiting: (() -> Bool)?

    private static let silenceInterval: Duration = .seconds(1)

    private init(descriptor: Int32, endpoint: Endpoint) {
        self.descriptor = descriptor
        self.endpoint = endpoint
    }

    deinit { disconnect() }

    func disconnect() {
        if descriptor >= 0 { close(releaseDescriptor()) }
    }

    /// Connects with TLS. `TLSBridge` gives a descriptor that carries the decrypted bytes, so the rest works as without TLS.
    package static func connect(to endpoint: Endpoint, tls: ClientTLS, timeout: Duration) throws(ClientError) -> BlockingSocket {
        do throws(TLSFailure) {
            let descriptor = try TLSBridge.connect(host: endpoint.host, port: Int(endpoint.port), tls: tls, timeout: timeout)
            return BlockingSocket(descriptor: descriptor, endpoint: endpoint)
        } catch {
            throw .cannotConnect(endpoint, reason: error.description)
        }
    }

    /// Connects to the first address of the host that accepts, with small packets sent at once (TCP_NODELAY).
    package static func connect(to endpoint: Endpoint, timeout: Duration) throws(ClientError) -> BlockingSocket {
        let addresses: [SocketAddress]
        do throws(LookupFailure) {
            addresses = try HostResolver.shared.addresses(of: endpoint.host, port: Int(endpoint.port))
        } catch {
            throw .cannotConnect(endpoint, reason: error.description)
        }
        let deadline = ContinuousClock.now + timeout
        var reason = "no address"
        for (place, address) in addresses.enumerated() {
            // An address that does not answer leaves time for those behind it.
            let share = (deadline - ContinuousClock.now) / (addresses.count - place)
            let descriptor = socket(
                address.protocol.rawValue, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue | SOCK_NONBLOCK.rawValue), 0)
            guard descriptor >= 0 else {
                reason = ClientError.text(of: errno)
                continue
            }
            let candidate = BlockingSocket(descriptor: descriptor, endpoint: endpoint)
            if let failure = candidate.finishConnecting(address, deadline: ContinuousClock.now + share) {
                reason = failure
            } else {
                var yes: Int32 = 1
                setsockopt(descriptor, Int32(IPPROTO_TCP), TCP_NODELAY, &yes, socklen_t(MemoryLayout<Int32>.size))
                return candidate
            }
        }
        throw .cannotConnect(endpoint, reason: reason)
    }

    /// Waits until the socket is connected. Nil on success, otherwise the reason of the failure.
    private func finishConnecting(_ address: SocketAddress, deadline: ContinuousClock.Instant) -> String? {
        let number = address.withSockAddr { Glibc.connect(descriptor, $0, socklen_t($1)) == 0 ? 0 : errno }
        guard number == EINPROGRESS else { return number == 0 ? nil : ClientError.text(of: number) }
        guard wait(for: POLLOUT, until: deadline) == .ready else { return "no response within the time limit" }
        var failure: Int32 = 0
        var length = socklen_t(MemoryLayout<Int32>.size)
        getsockopt(descriptor, SOL_SOCKET, SO_ERROR, &failure, &length)
        return failure == 0 ? nil : ClientError.text(of: failure)
    }

    /// Sends all bytes or throws.
    package func sendAll(_ bytes: UnsafeRawBufferPointer, until deadline: ContinuousClock.Instant) throws(ClientError) {
        var sent = 0
        while sent < bytes.count {
            let count = send(descriptor, bytes.baseAddress! + sent, bytes.count - sent, Int32(MSG_NOSIGNAL))
            if count >= 0 {
                sent += count
            } else if errno == EAGAIN {
                guard wait(for: POLLOUT, until: deadline) == .ready else { throw .timedOut(operation: "sending a request") }
            } else if errno != EINTR {
                throw .disconnected(operation: "sending a request", reason: ClientError.text(of: errno))
            }
        }
    }

    /// Reads the bytes that have arrived into `buffer`, at least one; 0 when the node has closed the connection. Nil when
    /// `interrupt` became readable first.
    package func receive(
        into buffer: UnsafeMutableRawBufferPointer, until deadline: ContinuousClock.Instant, interrupt: Int32? = nil
    ) throws(ClientError) -> Int? {
        while true {
            let count = recv(descriptor, buffer.baseAddress!, buffer.count, 0)
            if count >= 0 { return count }
            if errno == EAGAIN {
                switch wait(for: POLLIN, until: deadline, interrupt: interrupt) {
                case .ready: continue
                case .interrupted: return nil
                case .late: throw .timedOut(operation: "waiting for a response")
                }
            } else if errno != EINTR {
                throw .disconnected(operation: "waiting for a response", reason: ClientError.text(of: errno))
            }
        }
    }

    /// Gives up ownership: the caller closes the (non-blocking) descriptor.
    package func releaseDescriptor() -> Int32 {
        defer { descriptor = -1 }
        return descriptor
    }

    private enum Waited { case ready, interrupted, late }

    private func wait(for events: Int32, until deadline: ContinuousClock.Instant, interrupt: Int32? = nil) -> Waited {
        while true {
            let remaining: Duration = deadline - ContinuousClock.now
            let left: Duration = shouldStopWaiting == nil ? remaining : min(remaining, Self.silenceInterval)
            let milliseconds = left.components.seconds * 1000 + left.components.attoseconds / 1_000_000_000_000_000
            // poll(2) ignores negative descriptors.
            var entries = (
                pollfd(fd: descriptor, events: Int16(events), revents: 0),
                pollfd(fd: interrupt ?? -1, events: Int16(POLLIN), revents: 0)
            )
            let ready = withUnsafeMutablePointer(to: &entries) { pair in
                pair.withMemoryRebound(to: pollfd.self, capacity: 2) { poll($0, 2, Int32(clamping: max(0, milliseconds))) }
            }
            if entries.1.revents != 0 { return .interrupted }
            if ready > 0 { return .ready }
            if ready == 0 && milliseconds <= 0 { return .late }
            if ready == 0 && left < remaining && shouldStopWaiting?() == true { return .late }
        }
    }
}
